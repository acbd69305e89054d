package migrate

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"

	"holdfast/cluster/status"
	"holdfast/cmd/node/internal/keycopy"
	"holdfast/cmd/node/internal/retry"
	"holdfast/internal/ctxtime"
)

// Migrator is one run of holdfast migrate. It moves a live application from a Redis (the source) to a cluster, or back,
// without losing an acknowledged write, even though it or any agent may crash or stall at any point. (The source itself
// can still lose writes, as in a restart from a dump.) Safety needs no registry of agents and no lease, because each
// side itself refuses the agents' commands while it is not authoritative. Two values control that. The record
// (status.Migration) is replicated by the cluster, and has a phase and an owner, which is the one attempt that may
// copy. The gate is a key at the source that admits or stops agents.
//
// Start records Copying, copies all keys while agents serve from the source and add the keys that they write to a set
// of changed keys there, and records Copied. Switch performs the cutover in a hold, a short pause for clients: it
// records Holding, sets the gate to held, copies the keys left in the set, records Switched, and closes the gate. Back
// rolls back: it records Returning, waits until each agent that is connected to the cluster can serve from the source,
// and copies while the cluster serves and tracks its own changes. It then records HoldingBack, copies the last changes,
// sets the gate to held, records Returned, and opens the gate. The invariants are:
//
//  1. An agent sends each group of client requests, reads too, as one transaction that watches the gate and, once Start
//     has set the gate, adds the written keys to the set. Otherwise a write could be missing from the set, or run after
//     the hold has begun. (For a source at maxmemory, see fullScript.)
//  2. While the source is authoritative, and in HoldingBack, the cluster refuses client writes as it applies the log,
//     and also the agents' reads (fsm.ErrStale, from cluster version 4 on). Otherwise an agent with an outdated record
//     could use the stale side. The refusal proves that the request has not run, so the agent may send it to the
//     source. Reads by clients without an agent are still answered.
//  3. The record changes only by compare-and-set, and every attempt takes a new owner. The cluster checks the owner
//     with each copied key, and the Migrator's writes to the source watch the gate, which names the owner. Otherwise a
//     superseded run, or a delayed copy, could overwrite newer data.
//  4. A hold ends with one compare-and-set of the record, which also changes the owner. An agent that has waited longer
//     than Options.Hold tries the same compare-and-set to abandon the hold (back to Copied, or to Switched in a
//     rollback), and only the first succeeds. Otherwise a crashed Migrator would block clients forever. Without a
//     majority nobody can end the hold, and held commands fail. A Migrator whose hold was abandoned gives up. If it
//     dies in Holding before it has set the gate, agents keep serving, and the next run takes over.
//  5. A held gate changes only after the record has left that hold, so whoever changes it reads the gate first and the
//     record second. Otherwise agents could write to the source while the switch commits.
//  6. An agent reads the record before it first uses a server process of the source (Relay.verifyServer), and after a
//     rollback accepts only a gate that was set once the source had every key (gate.isBehind). Otherwise a restart or
//     failover of the source could bring back an earlier gate, and with it stale data.
//
// In test/migrate, TestMigrateHistories checks that clients see a linearizable history despite crashes in every phase,
// TestMigrateStalledCommands guards rules 3 and 4, and TestBackSourceFallsBehind guards rule 6. See
// docs/internals/transfer.md#migration.
type Migrator struct {
	Source  Source
	Cluster keycopy.Server
	Options
	Out io.Writer // receives progress messages for the operator

	back     bool   // this run is a rollback
	name     string // random id of this run; it is the prefix of the owner name that each attempt writes to the record
	attempts int
	owned    bool // this run has owned the migration at some point
	failures int  // number of consecutive failed attempts without progress

	record status.Migration // the cluster's migration record as last read
	// gate and notes are the source's keys gateKey and notesKey, as last read or written.
	gate            gate
	notes           notes
	server          *conn      // the attempt's first connection to the source, kept for its address and INFO
	source, cluster redis.Conn // connections to the source and the cluster; nil until needed
	copying         *copying   // copier of the current attempt; nil until it is opened
}

// Options say how fast a subcommand works, and how much risk it may take.
type Options struct {
	Rate         int           // limit on copied keys per second; 0 means no limit
	Follow       bool          // Start keeps copying changed keys until it is superseded or its context ends
	Hold         time.Duration // longest time for which a switch or rollback may pause client commands
	Force        bool          // proceed despite overridable refusals, such as for clients that bypass the agents
	Overfill     bool          // let Force also override the checks that a side has enough memory
	Discard      bool          // allow deleting or overwriting keys that may be the only copy
	DeclaredKeys bool          // assume that scripts write only to the keys that they declare
	ShowKeys     bool          // print the whole keys that messages name, although they may contain session ids
}

const (
	maxFailures  = 10
	retryTimeout = time.Minute // how long to retry an unavailable cluster, or either side during the first copy or a rollback's copy
)

var (
	errSuperseded  = refuse("another holdfast migrate has taken over")
	errNoMigration = refuse("no migration is under way: run holdfast migrate start")
)

func (m *Migrator) say(format string, args ...any) { fmt.Fprintf(m.Out, format+"\n", args...) }

// run repeats attempt until it succeeds, is refused, or has failed maxFailures times in a row. Each attempt starts with
// fresh connections, and with the gate and the record read anew.
func (m *Migrator) run(ctx context.Context, attempt func() error) error {
	m.name = cmp.Or(m.name, rand.Text())
	m.failures = 0
	defer m.disconnect()
	err := m.connect(ctx)
	notReady := keycopy.Code(err) != "" && !m.isRefusal(err)
	if err != nil && !notReady { // do not retry the first connection, so that a wrong address is reported at once
		return err
	}
	for {
		err := m.refresh(ctx)
		if err == nil {
			err = attempt()
		}
		m.failures++
		if err == nil || m.isRefusal(err) || ctx.Err() != nil || m.failures == maxFailures {
			return err
		}
		m.disconnect()
		m.say("%v; retrying", err)
		ctxtime.Sleep(ctx, 50*time.Millisecond<<min(m.failures, 7))
	}
}

// isRefusal reports whether an error ends the subcommand instead of being retried. An error of the type fault is a
// refusal only until this run has taken ownership of the migration. After that, the fault may be due to a failover of
// the source, and is retried.
func (m *Migrator) isRefusal(err error) bool {
	return retry.IsFinal(err) || !m.owned && errors.As(err, new(fault))
}

// runAtCluster is like Migrator.run, but does not connect to the source.
func (m *Migrator) runAtCluster(ctx context.Context, attempt func() error) error {
	source := m.Source
	m.Source, m.gate = Source{}, gate{}
	defer func() { m.Source = source }()
	return m.run(ctx, attempt)
}

// connect connects to the cluster and to the source, if one is given. It queries the cluster first, which detects
// swapped --from and --to addresses.
func (m *Migrator) connect(ctx context.Context) (err error) {
	m.cluster, err = m.Cluster.Connect(ctx)
	if err != nil {
		return err
	}
	if err := m.readRecord(ctx); err != nil || !m.Source.isGiven() {
		return err
	}
	return m.connectSource(ctx)
}

func (m *Migrator) disconnect() {
	for _, c := range []redis.Conn{m.source, m.cluster} {
		if c != nil {
			c.Close()
		}
	}
	if m.copying != nil {
		m.copying.Close()
	}
	m.server, m.source, m.cluster, m.copying = nil, nil, nil, nil
}

// refresh reads the source's gate and notes and then the cluster's record, and refuses if they do not fit each other or
// this run. The gate must be read before the record: see the invariant on the type gate.
func (m *Migrator) refresh(ctx context.Context) error {
	if m.Source.isGiven() {
		if err := m.readSource(ctx); err != nil {
			return err
		}
	}
	if err := m.readRecord(ctx); err != nil {
		return err
	}
	recorded, _ := ParseSource(m.record.Source)
	stale := m.gate.staleness(m.record)
	switch {
	case m.owned && !strings.HasPrefix(m.record.Owner, m.name):
		return errSuperseded
	case !m.Source.isGiven():
	case m.record.UnderWay() && !m.isRecordedSource():
		return refuse("the migration under way is from %s", m.record.Source)
	case m.hasGate() && m.record.Truth() != "" && m.record.Phase != status.Returned && recorded.URL.DB != m.Source.URL.DB:
		return refuse("the migration is from %s: name the same database, or none, as that URL does", m.record.Source)
	case m.gate.state == gateMarking && !m.hasGate():
		return errOtherCluster
	case stale != nil && !m.hasGate():
		return stale
	case stale != nil:
		// The gate suggests that the source is stale, so read the gate again. If it has changed, the suspicion is
		// obsolete, and errChanged makes run retry. If not, the source is stale, but refresh succeeds: Back can repair
		// such a source, and the other subcommands leave the refusal to checkLoss.
		return m.checkGate(ctx)
	}
	return nil
}

// hasGate reports whether the source has a gate that belongs to the migration in the cluster's record.
func (m *Migrator) hasGate() bool { return m.gate.state != "" && m.gate.id == m.record.ID }

// isRecordedSource reports whether the given source is the Redis that the cluster's record refers to. A different
// address is accepted if that server has the migration's gate, as it does after a failover.
func (m *Migrator) isRecordedSource() bool {
	return m.hasGate() || m.record.Source == m.Source.String()
}

// claim records this attempt as the new owner of the migration, in the given phase. That ends any hold, and makes the
// cluster refuse the writes of all earlier owners.
func (m *Migrator) claim(ctx context.Context, phase status.Phase) error {
	next := m.record
	m.attempts++
	next.Owner = fmt.Sprint(m.name, ".", m.attempts)
	if m.Source.isGiven() {
		if !m.isRecordedSource() {
			next.ID = "" // take a new id, so that a gate left at the earlier source does not match this migration
		}
		next.Source = m.Source.String()
	}
	next.ID = cmp.Or(next.ID, rand.Text())
	if phase == status.Copying {
		next.Keys = 0
	}
	err := m.setRecord(ctx, inPhase(next, phase))
	m.owned = m.owned || err == nil
	return err
}

func inPhase(record status.Migration, phase status.Phase) status.Migration {
	if record.Phase != phase {
		record.Phase, record.At = phase, time.Now().UnixMilli()
	}
	return record
}

// ownGate returns a gate in the given state, with the migration's id and current owner.
func (m *Migrator) ownGate(state string) gate {
	return gate{state: state, id: m.record.ID, owner: m.record.Owner}
}

// begin takes ownership of the migration, sets the gate so that agents track the keys they write, and opens a copier
// from the source to the cluster.
func (m *Migrator) begin(ctx context.Context, phase status.Phase, retryTimeout time.Duration) error {
	if err := m.claim(ctx, phase); err != nil {
		return err
	}
	m.notes = notes{OneDatabase: m.Source.URL.DB >= 0, Process: m.server.process(), RefusedSwitch: m.notes.RefusedSwitch}
	if err := m.setGate(ctx, m.ownGate(gateMarking), []string{"SADD", changedSetKey, intactMember}, m.setNotes()); err != nil {
		return err
	}
	return m.openCopier(ctx, retryTimeout)
}

// endHold ends the hold with a single compare-and-set that sets the record's phase to outcome. An agent may have
// abandoned the hold first, so the caller must check m.record for the actual phase.
func (m *Migrator) endHold(ctx context.Context, outcome status.Phase) error {
	switch err := m.setRecord(ctx, m.record.EndHold(outcome, time.Now().UnixMilli())); {
	case err != nil && !errors.Is(err, errChanged):
		return refuse("the outcome is unknown, see holdfast migrate status: %w", err)
	case !strings.HasPrefix(m.record.Owner, m.name):
		return errSuperseded // another run has taken over the migration, and will also update the gate
	}
	return nil
}

var errHoldEnded = errors.New("an agent ended the hold")

// checkAll runs checks in order, and returns the first error. With Options.Force, it prints and ignores overridable
// refusals.
func (m *Migrator) checkAll(ctx context.Context, checks ...func(context.Context) error) error {
	for _, check := range checks {
		switch err := check(ctx); {
		case errors.As(err, new(overridable)) && m.Force:
			m.say("Ignored because of --force: %v", err)
		case errors.As(err, new(overridable)):
			return fmt.Errorf("%w (--force overrides this check)", err)
		case err != nil:
			return err
		}
	}
	return nil
}
