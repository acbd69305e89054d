package migrate

import (
	"context"
	"time"

	"holdfast/cluster/status"
	"holdfast/cmd/node/internal/plural"
)

// Abort cancels a migration: it deletes the cluster's copy and, if a source is given, the migration's own keys at the
// source. Once the cluster is authoritative, Abort refuses unless the cluster has no agents and Options.Discard is set.
func (m *Migrator) Abort(ctx context.Context) error {
	return m.run(ctx, func() error {
		if err := m.checkAll(ctx, m.checkUnused, m.checkLoss, m.probeGate); err != nil {
			return err
		}
		if m.record.Truth() != "" {
			if err := m.deleteCopy(ctx); err != nil {
				return err
			}
		}
		if !m.Source.isGiven() {
			m.say("No migration is under way. Run this again with --from, or the agents keep recording changed keys at the source.")
			return nil
		}
		if _, err := m.guarded(ctx, []string{"DEL", gateKey, changedSetKey, takenSetKey, notesKey}); err != nil {
			return err
		}
		m.say("No migration is under way. The source keeps its data, without the migration's own keys.")
		return nil
	})
}

func (m *Migrator) deleteCopy(ctx context.Context) error {
	what := "the cluster's copy"
	if m.record.Truth() == status.Cluster {
		what = "the cluster's data, which was newer than the source's"
	}
	keys, libraries, err := m.contents(ctx)
	if err != nil {
		return err
	}
	if err := m.claim(ctx, status.Copying); err != nil {
		return err
	}
	if err := m.flush(ctx); err != nil {
		return err
	}
	m.say("Deleted %s: %s.", what, describeContents(keys, libraries))
	return m.setRecord(ctx, m.record.EndHold(status.Aborted, time.Now().UnixMilli()))
}

func describeContents(keys, libraries int64) string {
	if libraries == 0 {
		return plural.Of(keys, "key")
	}
	return plural.Of(keys, "key") + " and " + plural.Of(libraries, "function library")
}

// probeGate tests that this run can write to the source's gate, by running an empty transaction that watches the gate.
// Abort calls it first, so that it does not delete the copy and then fail to remove the gate.
func (m *Migrator) probeGate(ctx context.Context) error {
	if !m.hasGate() {
		return nil
	}
	_, err := m.guarded(ctx)
	return err
}

// checkUnused refuses to abort after a switch, unless the cluster has no agents and Options.Discard is set. It refuses
// even if the cluster is empty, because the cluster may have been flushed by mistake, and the source still holds
// sessions that have ended since the switch.
func (m *Migrator) checkUnused(ctx context.Context) error {
	const switched = "the cluster has switched, so the source is out of date: roll back with holdfast migrate back"
	if m.record.Truth() != status.Cluster {
		return nil
	}
	agents, _, err := m.clients(ctx)
	if err != nil {
		return err
	}
	if len(agents) > 0 {
		return refuse("%s. A cluster cannot forget the migration while it has agents", switched)
	}
	unreachable, err := m.unreachableNodes(ctx)
	if err != nil {
		return err
	}
	if unreachable != nil {
		return refuse("%s. These nodes are unreachable, and may have agents: %s. Bring them back or remove them", switched, some(unreachable))
	}
	keys, libraries, err := m.contents(ctx)
	if err != nil || m.Discard {
		return err
	}
	return refuse("%s. An abort would delete the cluster's %s, and revive the sessions that have ended since the switch; "+
		"if that is meant, pass --discard", switched, describeContents(keys, libraries))
}
