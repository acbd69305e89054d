package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"holdfast/cluster/status"
)

// Switch makes the cluster the truth, or leaves everything as it is.
func (m *Migrator) Switch(ctx context.Context) error {
	if err := m.runAtCluster(ctx, func() error { return m.leaveWayBack(ctx) }); err != nil {
		return err
	}
	return m.run(ctx, func() error {
		switch {
		case m.record.Truth() == status.Cluster:
			return m.staySwitched(ctx)
		case !m.record.UnderWay():
			return errNoMigration
		}
		if err := m.checkLoss(ctx); err != nil {
			return err
		}
		switch {
		case m.record.Phase == status.Copying:
			return refuse("the first copy is incomplete: run holdfast migrate start")
		case !m.hasGate():
			return refuse("%s, and with it the set of the keys that agents have changed: run holdfast migrate start", lostGate)
		}
		if err := m.prepare(ctx); err != nil {
			return err
		}
		return m.hold(ctx)
	})
}

// leaveWayBack ends a way back that is under way. It does without the source, whose loss may be the reason.
func (m *Migrator) leaveWayBack(ctx context.Context) error {
	if m.record.Phase != status.Returning && m.record.Phase != status.HoldingBack {
		return nil
	}
	err := m.claim(ctx, status.Switched)
	if err == nil {
		m.say("The rollback is canceled, and the cluster remains authoritative.")
	}
	return err
}

// staySwitched finishes a switch that was interrupted.
func (m *Migrator) staySwitched(ctx context.Context) error {
	if m.record.Phase != status.Switched {
		return refuse("a rollback has just begun")
	}
	m.say("The cluster has already switched.")
	if !m.hasGate() || m.gate.state == gateClosed && m.notes.At != 0 {
		return nil
	}
	return m.closeGate(ctx)
}

// prepare does all that need not wait for the hold.
func (m *Migrator) prepare(ctx context.Context) error {
	if err := m.checkAll(ctx, m.probe, m.checkPolicies); err != nil {
		return err
	}
	if err := m.begin(ctx, status.Copied, 0); err != nil {
		return err
	}
	m.say("Comparing both sides.")
	if err := m.drain(ctx); err != nil {
		return err
	}
	m.copying.scripts = false // the comparison finds what they have done so far
	if err := m.checkAll(ctx, m.checkUnmarked, m.checkWriters, m.checkAgents, m.checkSources, m.copySettings); err != nil {
		return err
	}
	return m.catchUp(ctx, m.Hold/8, m.drain)
}

// checkUnmarked compares both sides. An agent marks a key in the transaction that writes it, so a difference without a mark is
// somebody else's doing. It is repaired either way.
func (m *Migrator) checkUnmarked(ctx context.Context) error {
	differing, err := m.copying.compare(ctx)
	if err != nil {
		return err
	}
	marks, err := m.unmarked(ctx, differing)
	if err != nil || marks == nil {
		return err
	}
	reason := "keys have changed without an agent since they were copied: " + someKeys(marks)
	if err := m.remember(ctx, &m.notes.RefusedSwitch, reason); err != nil {
		return err
	}
	if err := m.copying.marked(ctx, marks); err != nil {
		return err
	}
	return outsiders{refuse("%s. Look for clients without an agent, eviction, and scripts with undeclared keys. %s", reason, startAgain)}
}

const startAgain = "Once that is fixed, run holdfast migrate start again"

// checkWriters refuses clients that write to the source without an agent, whether this switch finds them or an earlier one has.
func (m *Migrator) checkWriters(ctx context.Context) error {
	err := m.checkClients(ctx)
	switch {
	case errors.As(err, new(outsiders)):
		if err := m.remember(ctx, &m.notes.RefusedSwitch, err.Error()); err != nil {
			return err
		}
		return fmt.Errorf("%w. %s", err, startAgain)
	case err == nil && m.notes.RefusedSwitch != "":
		return outsiders{refuse("an earlier switch was refused because %s. %s", m.notes.RefusedSwitch, startAgain)}
	}
	return err
}

// hold stops all agents at the source, copies the rest, and ends the hold either way.
func (m *Migrator) hold(ctx context.Context) error {
	if err := m.setRecord(ctx, inPhase(m.record, status.Holding)); err != nil {
		return err
	}
	held := m.ownGate(gateHeld)
	held.limit = m.Hold
	begun := time.Now()
	cause := m.withinHold(ctx, func(ctx context.Context) error { return m.copyRest(ctx, held) })
	outcome := status.Switched
	if cause != nil {
		outcome = status.Copied
	}
	ctx = context.WithoutCancel(ctx)
	if err := m.endHold(ctx, outcome); err != nil {
		return err
	}
	took := time.Since(begun).Round(time.Millisecond)
	m.gate = held
	if m.record.Phase != status.Switched {
		m.setGate(ctx, reopened(held, m.record)) // or else an agent does
		return refuse("gave up after %v, and the source is still authoritative: %w", took, cmp.Or(cause, errHoldEnded))
	}
	m.say("Switched: commands were held for %v. The cluster is authoritative.", took)
	if err := m.closeGate(ctx); err != nil {
		m.say("The switch could not be recorded at the source (%v). Agents do not depend on that; run this again so that status can watch the source.", err)
	}
	return nil
}

var errCopiesAll = errors.New("scripts have run, so it covers all keys, unless you pass --declared-keys")

// withinHold runs the last copy, and explains why it has taken too long.
func (m *Migrator) withinHold(ctx context.Context, last func(context.Context) error) error {
	deadline := time.Now().Add(m.Hold)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	m.copying.largest = largeKey{}
	err := last(ctx)
	switch {
	case time.Now().Before(deadline):
		return err
	case errors.Is(err, errCopiesAll):
		return fmt.Errorf("the last copy takes longer than --hold %v: %w", m.Hold, errCopiesAll)
	}
	return fmt.Errorf("the last copy takes longer than --hold %v%s", m.Hold, m.copying.largest.blame())
}

func (m *Migrator) copyRest(ctx context.Context, held gate) error {
	if err := m.setGate(ctx, held); err != nil {
		return err
	}
	if err := m.drain(ctx); err != nil || !m.copying.scripts || m.DeclaredKeys {
		return err
	}
	err := m.copying.all(ctx)
	if err == nil {
		_, err = m.guarded(ctx)
	}
	if ctx.Err() != nil {
		return errCopiesAll
	}
	return err
}

// closeGate makes sure that no agent serves from the source even if its cluster loses the record. It also notes what the source is
// like, so that later writers can be found.
func (m *Migrator) closeGate(ctx context.Context) error {
	if err := m.setGate(ctx, m.ownGate(gateClosed), []string{"UNLINK", marksKey, takenKey}); err != nil {
		return err
	}
	if m.notes.Databases == nil {
		sizes, err := m.sourceDatabases(ctx)
		if err != nil {
			return err
		}
		m.notes.Databases = slices.Sorted(maps.Keys(sizes))
	}
	return m.noteSilence(ctx)
}
