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

// ErrTooOld says that the cluster does not know the way back.
var ErrTooOld = refuse("holdfast migrate back needs cluster version %d: "+
	"finish the upgrade, or stop the application and run holdfast import redis --mirror from the cluster to the source", fsm.VersionStaleCopies)

// Back makes the source the truth again, or leaves the cluster as the truth.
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

// checkBack changes nothing.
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
		return outsiders{refuse("the migration was from %s, and this Redis shows no sign of it", m.record.Source)}
	}
	return nil
}

// checkLimits refuses policies that shorten deadlines. The copy would keep the short ones, and the source would not extend them.
func (m *Migrator) checkLimits(ctx context.Context) error {
	policies, err := m.policies(ctx)
	var cures []string
	for _, prefix := range slices.Sorted(maps.Keys(policies)) {
		for pair := range slices.Chunk(policies[prefix], 2) {
			if slices.Contains([]string{"idle", "lifetime", "probation"}, pair[0]) && pair[1] != "off" {
				cures = append(cures, fmt.Sprintf("POLICY DEL %q %s", prefix, pair[0]))
			}
		}
	}
	if cures != nil {
		return outsiders{refuse("policies have shortened the sessions' TTLs, and Redis, which has no policies, would not extend them. "+
			"First give the sessions their own TTLs back: %s", strings.Join(cures, "; "))}
	}
	return err
}

// prepareBack does all that need not wait for the hold.
func (m *Migrator) prepareBack(ctx context.Context) error {
	if err := m.claim(ctx, status.Returning); err != nil {
		return err
	}
	m.notes = notes{OneDatabase: m.Source.URL.DB >= 0, Process: m.notes.Process, Databases: m.notes.Databases}
	if err := m.setGate(ctx, m.ownGate(gateClosed), []string{"UNLINK", marksKey, takenKey}, m.setNotes()); err != nil {
		return err
	}
	if err := m.checkAll(ctx, m.awaitAgents); err != nil { // before the first key is overwritten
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

const agentPatience = 15 * time.Second

// awaitAgents waits until each agent has confirmed that it can serve from this source: see Relay.confirm.
func (m *Migrator) awaitAgents(ctx context.Context) error {
	for since := time.Now(); ctx.Err() == nil; ctxtime.Sleep(ctx, returnInterval) {
		agents, _, err := m.clients(ctx)
		if err != nil {
			return err
		}
		var silent []string
		for _, a := range agents {
			ready, err := redis.Bool(m.atSource(ctx, "SISMEMBER", marksKey, readyMark+m.record.Owner+" "+a.process))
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
		if time.Since(since) > agentPatience {
			return outsiders{refuse("these agents do not reach this Redis, are denied a client's subscription there, or are too old "+
				"for a rollback, so their clients would get errors: %s. See their logs", some(silent))}
		}
	}
	return ctx.Err()
}

// changes returns the names of the keys that the cluster has changed since the last call, or that it may have changed all.
func (m *Migrator) changes(ctx context.Context) (names []string, all bool, err error) {
	names, err = redis.Strings(m.atCluster(ctx, "MIGRATION", "CHANGES"))
	if errors.Is(err, redis.ErrNil) {
		return nil, true, nil
	}
	return names, false, err
}

// drainCluster copies all keys that the cluster has changed before the call.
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
	m.copying.pruned = sizes
	defer func() { m.copying.pruned = nil }()
	return m.copying.all(ctx)
}

// checkArrived compares both sides. A difference in a key that the cluster has not changed arose at the source.
func (m *Migrator) checkArrived(ctx context.Context) error {
	differing, err := m.copying.compare(ctx)
	if err != nil {
		return err
	}
	names, all, err := m.changes(ctx)
	if err != nil {
		return err
	}
	differing = slices.DeleteFunc(differing, func(mark string) bool {
		_, key, _ := parseMark(mark)
		_, changed := slices.BinarySearch(names, key)
		return changed || all
	})
	if err := m.copyChanges(ctx, names, all); err != nil || len(differing) == 0 {
		return err
	}
	reason := "keys have changed at the source since they were copied: " + someKeys(differing)
	if err := m.remember(ctx, &m.notes.RefusedBack, reason); err != nil {
		return err
	}
	if err := m.copying.marked(ctx, differing); err != nil {
		return err
	}
	return outsiders{refuse("%s. Look for its clients, and for eviction. Another attempt needs --discard", reason)}
}

// holdBack stops all clients at the cluster, copies the rest, and ends the hold either way.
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
	return m.setGate(ctx, held, []string{"UNLINK", marksKey}, m.setNotes())
}

// giveUpBack lets agents and status rest after a way back that has failed. If it fails too, holdfast migrate switch does the same.
func (m *Migrator) giveUpBack(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), replyTimeout)
	defer cancel()
	m.runAtCluster(ctx, func() error { return m.leaveWayBack(ctx) }) // unless it is superseded
	m.run(ctx, func() error {
		if m.record.Phase != status.Switched || !m.hasGate() {
			return nil
		}
		return m.closeGate(ctx)
	})
}

// finishBack opens the gate, unless an agent has, and removes the policies, which would keep another attempt from starting.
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
