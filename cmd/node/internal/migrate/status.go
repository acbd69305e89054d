package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"holdfast/cluster/status"
)

// Status prints the migration's phase and the agents. If a source is given, Status also fails if agents cannot rely on
// the source during a migration, if the source is stale although the cluster has no record of a switch, or if clients
// still use the source after the switch.
func (m *Migrator) Status(ctx context.Context) error {
	if err := m.runAtCluster(ctx, func() error { return m.describeCluster(ctx) }); err != nil {
		return err
	}
	if !m.Source.isGiven() {
		if m.record.Truth() != "" {
			m.say("The source was not examined: give --from.")
		}
		return nil
	}
	err := m.run(ctx, func() error { return m.describeSource(ctx) })
	forgotten := m.record.Truth() == "" && m.gate.staleness(m.record) != nil
	if err == nil || forgotten || m.record.Truth() == status.Source || errors.As(err, new(overridable)) {
		return err
	}
	// A source that is not the authoritative side may have been shut down, so failing to examine it is no error.
	m.say("The source was not examined: %v", err)
	return nil
}

func (m *Migrator) describeCluster(ctx context.Context) error {
	agents, _, err := m.clients(ctx)
	if err != nil {
		return err
	}
	r := m.record
	m.say("Phase:  %s", cmp.Or(r.Phase, "none"))
	if r.Truth() != "" {
		m.say("Data:   the %s is authoritative", r.Truth())
	}
	if r.Phase != "" {
		m.say("Since:  %s\nSource: %s\nKeys:   %d in the first copy", time.UnixMilli(r.At).UTC().Format(time.RFC3339), r.Source, r.Keys)
	}
	counts := map[string]int{}
	for _, a := range agents {
		counts[a.name+", "+cmp.Or(a.source, "without --migrate-from, or too old for it")]++
	}
	for _, line := range slices.Sorted(maps.Keys(counts)) {
		if counts[line] > 1 {
			line += fmt.Sprintf(" (%d agents)", counts[line])
		}
		m.say("Agent:  %s", line)
	}
	return nil
}

func (m *Migrator) describeSource(ctx context.Context) error {
	switch {
	case m.record.Truth() != "" && !m.isRecordedSource():
		return refuse("the migration is from %s, not from --from", m.record.Source)
	case m.record.Truth() == status.Cluster:
		return m.describeWriters(ctx)
	}
	if err := m.checkAll(ctx, m.checkLoss, m.probe); err != nil || m.record.Truth() == "" {
		return err
	}
	if m.record.Phase != status.Copying && m.record.UnderWay() && !m.hasGate() {
		return refuse("%s: run holdfast migrate start", lostGate)
	}
	m.say("The source is reachable, and shows no loss of data.")
	return nil
}

func (m *Migrator) describeWriters(ctx context.Context) error {
	if m.record.Phase != status.Switched {
		m.say("A rollback is writing to the source. If it was interrupted, run holdfast migrate back again, " +
			"or holdfast migrate switch to stay with the cluster.")
		return nil
	}
	if m.gate.isOpen() {
		m.say("The source has lost its key %s, which recorded the switch. If the cluster is restored from a backup, agents that "+
			"start with --migrate-from will serve the source's stale keys.", gateKey)
	}
	if m.notes.At == 0 {
		// The source's notes do not record the switch to the cluster. Assume that the switch moved only the database
		// Source.home, and happened at the time in the cluster's migration record.
		m.notes.Databases = []int{m.Source.home()}
		m.notes.At = m.record.At / 1000
	}
	signs, err := m.signsOfUse(ctx)
	if err != nil {
		return err
	}
	writers, err := m.writingClients(ctx)
	if err != nil {
		return err
	}
	if writers != nil {
		signs = append(signs, "its writers include "+some(writers))
	}
	if signs != nil {
		return overridable{refuse("somebody has used the old Redis since the switch, and the cluster lacks what was written there: %s",
			strings.Join(signs, "; "))}
	}
	m.say("No write to the old Redis was found since the switch.")
	return nil
}
