package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"

	"holdfast/cluster/status"
	"holdfast/cmd/node/internal/keycopy"
	"holdfast/cmd/node/internal/plural"
	"holdfast/fsm"
	"holdfast/internal/ctxtime"
)

// ErrTooOld means that the cluster's version is too old for a rollback.
var ErrTooOld = refuse("holdfast migrate back needs cluster version %d: "+
	"finish the upgrade, or stop the application and run holdfast import redis --mirror from the cluster to the source", fsm.VersionStaleCopies)

// Back rolls a migration back: it copies the cluster's keys to the source and makes the source authoritative again. If
// it cannot, the cluster stays authoritative.
func (m *Migrator) Back(ctx context.Context) error {
	m.back = true
	err := m.run(ctx, func() error {
		switch {
		case m.record.Phase == status.Returned && !m.gate.isBehind(m.record):
			m.say("The migration has already been rolled back: the source is authoritative.")
			return m.finishBack(ctx)
		case m.record.UnderWay():
			return refuse("there has been no switch, so the source is authoritative, and copying the cluster's stale keys to it would undo " +
				"every write since the copy. To cancel the migration, run holdfast migrate abort")
		case m.record.Truth() == "":
			return refuse("the cluster has no record of a switch, so there is nothing to roll back")
		}
		if err := m.checkBack(ctx); err != nil {
			return err
		}
		if err := m.prepareBack(ctx); err != nil {
			return err
		}
		return m.holdBack(ctx)
	})
	if err != nil && m.owned {
		m.giveUpBack(ctx)
	}
	return err
}

// checkBack runs the checks that precede a rollback. It modifies neither side.
func (m *Migrator) checkBack(ctx context.Context) error {
	if version, err := m.version(ctx); err != nil || version < fsm.VersionStaleCopies {
		return cmp.Or(err, ErrTooOld)
	}
	return m.checkAll(ctx, m.checkSameSource, m.checkLimits, m.checkDirectClients, m.checkDatabasesBack, m.inspectOnce,
		m.checkAgents, m.checkSources, m.checkClients, m.checkOverwriting)
}

func (m *Migrator) checkSameSource(context.Context) error {
	recorded, _ := ParseSource(m.record.Source)
	switch {
	case recorded.URL.DB != m.Source.URL.DB:
		return refuse("the migration was from %s: name the same database, or none, as that URL does", m.record.Source)
	case !m.isRecordedSource():
		return overridable{refuse("the migration was from %s, and this Redis shows no sign of it", m.record.Source)}
	}
	return nil
}

// checkLimits refuses a rollback while the cluster has policies that shorten deadlines. The copied keys would keep the
// short deadlines, and the source, which has no policies, would never extend them.
func (m *Migrator) checkLimits(ctx context.Context) error {
	policies, err := m.policies(ctx)
	var fixes []string
	for _, prefix := range slices.Sorted(maps.Keys(policies)) {
		for pair := range slices.Chunk(policies[prefix], 2) {
			if slices.Contains([]string{"idle", "lifetime", "probation"}, pair[0]) && pair[1] != "off" {
				fixes = append(fixes, fmt.Sprintf("POLICY DEL %q %s", prefix, pair[0]))
			}
		}
	}
	if fixes != nil {
		return overridable{refuse("policies have shortened the sessions' TTLs, and Redis, which has no policies, would not extend them. "+
			"First give the sessions their own TTLs back: %s", strings.Join(fixes, "; "))}
	}
	return err
}

// prepareBack does the part of a rollback that runs while the cluster still serves clients: it takes ownership of the
// migration, waits for the agents, copies all keys to the source, verifies them, and catches up with new writes.
func (m *Migrator) prepareBack(ctx context.Context) error {
	if err := m.claim(ctx, status.Returning); err != nil {
		return err
	}
	m.notes = notes{OneDatabase: m.Source.URL.DB >= 0, Process: m.notes.Process, Databases: m.notes.Databases}
	if err := m.setGate(ctx, m.ownGate(gateClosed), []string{"UNLINK", changedSetKey, takenSetKey}, m.setNotes()); err != nil {
		return err
	}
	if err := m.checkAll(ctx, m.awaitAgents); err != nil { // the agents must be ready before any key at the source is overwritten
		return err
	}
	if err := m.openBackCopier(ctx); err != nil {
		return err
	}
	m.say("Copying the cluster's keys to the source.")
	if err := m.drainCluster(ctx); err != nil {
		return err
	}
	m.say("Copied %s. Comparing both sides.", plural.Of(m.copying.copied, "key"))
	if err := m.checkAll(ctx, m.checkArrived, m.copyScriptsBack, m.compareFunctions, m.compareSettings); err != nil {
		return err
	}
	return m.catchUp(ctx, m.Hold/8, m.drainCluster)
}

const agentTimeout = 15 * time.Second

// awaitAgents waits until every agent has confirmed that it can serve from the source (see Relay.confirm). After
// agentTimeout, it refuses the rollback.
func (m *Migrator) awaitAgents(ctx context.Context) error {
	for since := time.Now(); ctx.Err() == nil; ctxtime.Sleep(ctx, returnInterval) {
		agents, _, err := m.clients(ctx)
		if err != nil {
			return err
		}
		var silent []string
		for _, a := range agents {
			ready, err := redis.Bool(m.atSource(ctx, "SISMEMBER", changedSetKey, readyMemberPrefix+m.record.Owner+" "+a.process))
			if err != nil {
				return err
			}
			if !ready && a.source != "" {
				silent = append(silent, a.name)
			}
		}
		if silent == nil {
			return nil
		}
		if time.Since(since) > agentTimeout {
			return overridable{refuse("these agents do not reach this Redis, are denied a client's subscription there, or are too old "+
				"for a rollback, so their clients would get errors: %s. See their logs", some(silent))}
		}
	}
	return ctx.Err()
}

// changes returns the names of the keys that the cluster has changed since the previous call. If the node that answers
// has not recorded all of those names, all is true, and every key must be treated as changed.
func (m *Migrator) changes(ctx context.Context) (names []string, all bool, err error) {
	names, err = redis.Strings(m.atCluster(ctx, "MIGRATION", "CHANGES"))
	if errors.Is(err, redis.ErrNil) {
		return nil, true, nil
	}
	return names, false, err
}

// drainCluster copies to the source every key that the cluster changed before the call.
func (m *Migrator) drainCluster(ctx context.Context) error {
	names, all, err := m.changes(ctx)
	if err != nil {
		return err
	}
	return m.copyChanges(ctx, names, all)
}

func (m *Migrator) copyChanges(ctx context.Context, names []string, all bool) error {
	if !all {
		return m.copying.eachDatabase(ctx, func(ctx context.Context, db keycopy.DB) error { return m.copying.CopyKeys(ctx, db, names) })
	}
	sizes, err := m.sourceDatabases(ctx)
	if err != nil {
		return err
	}
	m.copying.sizesBeforeCopy = sizes
	defer func() { m.copying.sizesBeforeCopy = nil }()
	return m.copying.all(ctx)
}

// checkArrived compares both sides during a rollback. A key that differs although the cluster has not changed it was
// modified at the source; checkArrived then copies it again and refuses the rollback.
func (m *Migrator) checkArrived(ctx context.Context) error {
	differing, err := m.copying.compare(ctx)
	if err != nil {
		return err
	}
	names, all, err := m.changes(ctx)
	if err != nil {
		return err
	}
	differing = slices.DeleteFunc(differing, func(member string) bool {
		_, key, _ := parseMember(member)
		_, changed := slices.BinarySearch(names, key)
		return changed || all
	})
	if err := m.copyChanges(ctx, names, all); err != nil || len(differing) == 0 {
		return err
	}
	reason := "keys have changed at the source since they were copied: " + m.someKeys(differing)
	if err := m.recordRefusal(ctx, &m.notes.RefusedBack, reason); err != nil {
		return err
	}
	if err := m.copying.copyMembers(ctx, differing); err != nil {
		return err
	}
	return overridable{refuse("%s. Look for its clients, and for eviction. Another attempt needs --discard", reason)}
}

// holdBack performs the hold of a rollback, a short pause for clients: it makes the cluster refuse client commands,
// copies the last changes, and records the outcome. The source becomes authoritative if that copy succeeds within
// Options.Hold; otherwise the cluster resumes serving.
func (m *Migrator) holdBack(ctx context.Context) error {
	next := inPhase(m.record, status.HoldingBack)
	next.Hold = m.Hold
	begun := time.Now()
	if err := m.setRecord(ctx, next); err != nil {
		return err
	}
	cause := m.withinHold(ctx, m.copyRestBack)
	outcome := status.Returned
	if cause != nil {
		outcome = status.Switched
	}
	ctx = context.WithoutCancel(ctx)
	if err := m.endHold(ctx, outcome); err != nil {
		return err
	}
	took := time.Since(begun).Round(time.Millisecond)
	if m.record.Phase != status.Returned {
		return refuse("gave up after %v, and the cluster is still authoritative: %w", took, cmp.Or(cause, errHoldEnded))
	}
	m.say("Rolled back: commands were held for %v. The source is authoritative.", took)
	if err := m.finishBack(ctx); err != nil {
		return refuse("the source is authoritative, but the clean-up has failed; run this again: %w", err)
	}
	return nil
}

// copyRestBack copies the cluster's last changes, functions and scripts to the source while a rollback pauses clients.
// It then sets the source's gate key to the state held, which shows that the source has every key.
func (m *Migrator) copyRestBack(ctx context.Context) error {
	if err := m.drainCluster(ctx); err != nil {
		return err
	}
	if err := m.copying.do(ctx, m.copying.CopyFunctions); err != nil {
		return err
	}
	if err := m.copyScriptsBack(ctx); err != nil {
		return err
	}
	held := m.ownGate(gateHeld)
	held.limit = m.Hold
	m.notes.Process = m.server.process()
	return m.setGate(ctx, held, []string{"UNLINK", changedSetKey}, m.setNotes())
}

// giveUpBack returns to the phase Switched after a failed rollback, so that agents stop their frequent polling and
// status reports no rollback. It ignores errors, because holdfast migrate switch performs the same cleanup.
func (m *Migrator) giveUpBack(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), replyTimeout)
	defer cancel()
	m.runAtCluster(ctx, func() error { return m.cancelRollback(ctx) }) // does nothing if another run of holdfast migrate has taken over
	m.run(ctx, func() error {
		if m.record.Phase != status.Switched || !m.hasGate() {
			return nil
		}
		return m.closeGate(ctx)
	})
}

// finishBack cleans up after a successful rollback. It opens the gate (the source's key that admits or stops agents),
// unless an agent has already done so, and removes the cluster's policies, which would block another migration.
func (m *Migrator) finishBack(ctx context.Context) error {
	if m.gate.state == gateHeld {
		if err := m.setGate(ctx, reopened(m.gate, m.record)); err != nil && !errors.Is(err, errChanged) {
			return err
		}
	}
	policies, err := m.policies(ctx)
	if err != nil || len(policies) == 0 {
		return err
	}
	m.say("Removing the cluster's policies, which must not apply to a copy. To set them again after another switch:")
	for _, prefix := range slices.Sorted(maps.Keys(policies)) {
		var words []string
		for _, word := range policies[prefix] {
			words = append(words, strconv.Quote(word))
		}
		m.say("    POLICY SET %q %s", prefix, strings.Join(words, " "))
		if _, err := m.atCluster(ctx, "POLICY", "DEL", prefix); err != nil {
			return fmt.Errorf("remove the policies of %q: %w", prefix, err)
		}
	}
	return nil
}
