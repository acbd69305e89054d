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

// Migrator is one run of holdfast migrate. It may die at any point. A later one supersedes it: both stores then refuse its writes.
type Migrator struct {
	Source  Source
	Cluster keycopy.Server
	Options
	Out io.Writer // for the operator

	back     bool   // it takes the way back
	name     string // begins each of its owners
	attempts int
	owned    bool // it has been the owner
	failures int  // of attempts, without progress between them

	record          status.Migration // as last seen, like gate and notes
	gate            gate
	notes           notes
	server          *conn      // what the source was when the attempt began
	source, cluster redis.Conn // nil until needed
	copying         *copying   // of the present attempt
}

// Options say how fast a subcommand works, and how much risk it may take.
type Options struct {
	Rate         int           // keys per second; 0 means no limit
	Follow       bool          // Start goes on until it is superseded or its context ends
	Hold         time.Duration // for how long commands may be held
	Force        bool          // go on despite clients of either store that take no part
	Overfill     bool          // with Force, also go on although a side may run out of memory
	Discard      bool          // delete or overwrite keys that only the stale side has
	DeclaredKeys bool          // scripts write only to keys that they declare
}

const (
	maxFailures = 10
	patience    = time.Minute // for the cluster, and for the source during the first copy
)

var (
	errSuperseded  = refuse("another holdfast migrate has taken over")
	errNoMigration = refuse("no migration is under way: run holdfast migrate start")
)

func (m *Migrator) say(format string, args ...any) { fmt.Fprintf(m.Out, format+"\n", args...) }

// run repeats an attempt, each time with new connections and the present gate and record, until it succeeds or is refused.
func (m *Migrator) run(ctx context.Context, attempt func() error) error {
	m.name = cmp.Or(m.name, rand.Text())
	m.failures = 0
	defer m.hangUp()
	err := m.connect(ctx)
	notReady := keycopy.Code(err) != "" && !m.isRefusal(err)
	if err != nil && !notReady { // a wrong address is reported at once
		return err
	}
	for {
		err := m.look(ctx)
		if err == nil {
			err = attempt()
		}
		m.failures++
		if err == nil || m.isRefusal(err) || ctx.Err() != nil || m.failures == maxFailures {
			return err
		}
		m.hangUp()
		m.say("%v; retrying", err)
		ctxtime.Sleep(ctx, 50*time.Millisecond<<min(m.failures, 7))
	}
}

// isRefusal reports whether an error ends the command. Once that has begun to work, it outwaits a fault that may come from a failover.
func (m *Migrator) isRefusal(err error) bool {
	return retry.IsFinal(err) || !m.owned && errors.As(err, new(fault))
}

// runAtCluster is run without the source.
func (m *Migrator) runAtCluster(ctx context.Context, attempt func() error) error {
	source := m.Source
	m.Source, m.gate = Source{}, gate{}
	defer func() { m.Source = source }()
	return m.run(ctx, attempt)
}

// connect asks the cluster first, which shows swapped addresses.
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

func (m *Migrator) hangUp() {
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

// look reads the gate, and then the record: the order matters to the invariant of gate.
func (m *Migrator) look(ctx context.Context) error {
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
	case stale != nil: // some subcommands mend that, and checkLoss refuses the others
		return m.checkGate(ctx)
	}
	return nil
}

// hasGate reports whether the source shows that it belongs to the cluster's migration.
func (m *Migrator) hasGate() bool { return m.gate.state != "" && m.gate.id == m.record.ID }

// isRecordedSource accepts another address if the gate is there, as it is after a failover.
func (m *Migrator) isRecordedSource() bool {
	return m.hasGate() || m.record.Source == m.Source.String()
}

// claim makes this attempt the owner in the cluster, which ends any hold, and makes the writes of all earlier owners fail.
func (m *Migrator) claim(ctx context.Context, phase status.Phase) error {
	next := m.record
	m.attempts++
	next.Owner = fmt.Sprint(m.name, ".", m.attempts)
	if m.Source.isGiven() {
		if !m.isRecordedSource() {
			next.ID = "" // a gate that is left at an earlier source must not pass for this one's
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

// ownGate returns a gate of the present owner.
func (m *Migrator) ownGate(state string) gate {
	return gate{state: state, id: m.record.ID, owner: m.record.Owner}
}

// begin claims the migration, has agents mark their writes, and opens a copier.
func (m *Migrator) begin(ctx context.Context, phase status.Phase, patience time.Duration) error {
	if err := m.claim(ctx, phase); err != nil {
		return err
	}
	m.notes = notes{OneDatabase: m.Source.URL.DB >= 0, Process: m.server.process(), RefusedSwitch: m.notes.RefusedSwitch}
	if err := m.setGate(ctx, m.ownGate(gateMarking), []string{"SADD", marksKey, intactMark}, m.setNotes()); err != nil {
		return err
	}
	return m.openCopier(ctx, patience)
}

// endHold records the outcome of a hold with one log entry. An agent may have been first.
func (m *Migrator) endHold(ctx context.Context, outcome status.Phase) error {
	switch err := m.setRecord(ctx, m.record.EndHold(outcome, time.Now().UnixMilli())); {
	case err != nil && !errors.Is(err, errChanged):
		return refuse("the outcome is unknown, see holdfast migrate status: %w", err)
	case !strings.HasPrefix(m.record.Owner, m.name):
		return errSuperseded // which has also seen to the gate
	}
	return nil
}

var errHoldEnded = errors.New("an agent ended the hold")

// checkAll runs checks until one fails.
func (m *Migrator) checkAll(ctx context.Context, checks ...func(context.Context) error) error {
	for _, check := range checks {
		switch err := check(ctx); {
		case errors.As(err, new(outsiders)) && m.Force:
			m.say("Ignored because of --force: %v", err)
		case errors.As(err, new(outsiders)):
			return fmt.Errorf("%w (--force overrides this check)", err)
		case err != nil:
			return err
		}
	}
	return nil
}
