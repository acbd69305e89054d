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

// Switch makes the cluster authoritative, pausing client commands while it copies the last changed keys. If it cannot,
// the source stays authoritative. It also cancels a rollback that is in progress.
func (m *Migrator) Switch(ctx context.Context) error {
	if err := m.runAtCluster(ctx, func() error { return m.cancelRollback(ctx) }); err != nil {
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

// cancelRollback ends a rollback that is in progress, and leaves the cluster authoritative. It does not contact the
// source, whose loss may be the reason for canceling.
func (m *Migrator) cancelRollback(ctx context.Context) error {
	if m.record.Phase != status.Returning && m.record.Phase != status.HoldingBack {
		return nil
	}
	err := m.claim(ctx, status.Switched)
	if err == nil {
		m.say("The rollback is canceled, and the cluster remains authoritative.")
	}
	return err
}

// staySwitched handles Switch when the cluster is already authoritative. It closes the gate (the source's key that
// admits or stops agents), if an interrupted switch has not done so.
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

// prepare does the part of a switch that runs while the source still serves clients: it takes ownership of the
// migration, compares both sides, runs the checks, and catches up with the changed keys.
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
	// Forget that scripts have run: the comparison of both sides will find any undeclared keys that they have written
	// so far.
	m.copying.scripts = false
	if err := m.checkAll(ctx, m.checkUntracked, m.checkWriters, m.checkAgents, m.checkSources, m.copySettings); err != nil {
		return err
	}
	return m.catchUp(ctx, m.Hold/8, m.drain)
}

// checkUntracked compares both sides, and refuses the switch if a key differs that is not in the set of changed keys.
// An agent adds a key to that set in the transaction that writes it, so such a key was changed by something other than
// an agent. The key is copied again whether or not --force overrides the refusal.
func (m *Migrator) checkUntracked(ctx context.Context) error {
	differing, err := m.copying.compare(ctx)
	if err != nil {
		return err
	}
	members, err := m.untracked(ctx, differing)
	if err != nil || members == nil {
		return err
	}
	reason := "keys have changed without an agent since they were copied: " + m.someKeys(members)
	if err := m.recordRefusal(ctx, &m.notes.RefusedSwitch, reason); err != nil {
		return err
	}
	if err := m.copying.copyMembers(ctx, members); err != nil {
		return err
	}
	return overridable{refuse("%s. Look for clients without an agent, eviction, and scripts with undeclared keys. %s", reason, startAgain)}
}

const startAgain = "Once that is fixed, run holdfast migrate start again"

// checkWriters refuses the switch if clients write to the source without an agent, or if an earlier switch was refused
// for that reason, as recorded in notes.RefusedSwitch.
func (m *Migrator) checkWriters(ctx context.Context) error {
	err := m.checkClients(ctx)
	switch {
	case errors.As(err, new(overridable)):
		if err := m.recordRefusal(ctx, &m.notes.RefusedSwitch, err.Error()); err != nil {
			return err
		}
		return fmt.Errorf("%w. %s", err, startAgain)
	case err == nil && m.notes.RefusedSwitch != "":
		return overridable{refuse("an earlier switch was refused because %s. %s", m.notes.RefusedSwitch, startAgain)}
	}
	return err
}

// hold performs the hold of a switch, a short pause for clients: it stops all agents' commands at the source, copies
// the last changed keys, and records the outcome. The cluster becomes authoritative if that copy succeeds within
// Options.Hold; otherwise the source resumes serving.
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
		m.setGate(ctx, reopened(held, m.record)) // let agents use the source again; if this fails, an agent reopens the gate itself
		return refuse("gave up after %v, and the source is still authoritative: %w", took, cmp.Or(cause, errHoldEnded))
	}
	m.say("Switched: commands were held for %v. The cluster is authoritative.", took)
	if err := m.closeGate(ctx); err != nil {
		m.say("The switch could not be recorded at the source (%v). Agents do not depend on that; run this again so that status can watch the source.", err)
	}
	return nil
}

var errCopiesAll = errors.New("scripts have run, so it covers all keys, unless you pass --declared-keys")

// withinHold runs the final copy of a switch or rollback with the timeout Options.Hold. If the timeout expires, the
// error names the likely cause.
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
	return fmt.Errorf("the last copy takes longer than --hold %v%s", m.Hold, m.copying.largest.explanation(m.nameKey))
}

// copyRest stops the agents' commands at the source by writing the given value to the gate key, and copies the
// remaining changed keys. If a script has run since both sides were compared, it may have written undeclared keys, so
// copyRest copies all keys unless Options.DeclaredKeys is set.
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

// closeGate sets the source's gate key to closed after a switch, so that no agent serves from the source even if the
// cluster loses its record of the migration. It also saves the source's write counters (recordBaseline), so that later
// writers can be detected.
func (m *Migrator) closeGate(ctx context.Context) error {
	if err := m.setGate(ctx, m.ownGate(gateClosed), []string{"UNLINK", changedSetKey, takenSetKey}); err != nil {
		return err
	}
	if m.notes.Databases == nil {
		sizes, err := m.sourceDatabases(ctx)
		if err != nil {
			return err
		}
		m.notes.Databases = slices.Sorted(maps.Keys(sizes))
	}
	return m.recordBaseline(ctx)
}
