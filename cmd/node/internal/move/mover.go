package move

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
)

// Mover is one run of holdfast migrate. It may die at any point. A later one supersedes it: both stores then refuse its writes.
type Mover struct {
	Source, Cluster keycopy.Server
	Rate            int       // keys per second; 0 means no limit
	Out             io.Writer // for the operator

	name     string // begins each of its owners
	attempts int
	owned    bool // it has been the owner
	failures int  // of attempts, without progress between them

	record          status.Migration // as last seen, like gate
	gate            gate
	source, cluster redis.Conn // nil until needed
	copying         *copying   // of the present attempt
}

// SwitchOptions say how much risk a switch may take.
type SwitchOptions struct {
	Hold         time.Duration // for how long commands may be held
	Force        bool          // switch despite clients of either store that take no part
	DeclaredKeys bool          // scripts write only to keys that they declare
}

const (
	maxFailures = 10
	patience    = time.Minute // for the cluster, and for the source during the first copy
)

var (
	errSuperseded = refuse("another holdfast migrate has taken over")
	errNoMove     = refuse("no move is under way: run holdfast migrate start")
)

func (m *Mover) say(format string, args ...any) { fmt.Fprintf(m.Out, format+"\n", args...) }

// run repeats an attempt, each time with new connections and the present gate and record, until it succeeds or is refused.
func (m *Mover) run(ctx context.Context, attempt func() error) error {
	m.name = rand.Text()
	defer m.hangUp()
	if err := m.connect(ctx); err != nil { // a wrong address is reported at once
		return err
	}
	for {
		err := m.look(ctx)
		if err == nil {
			err = attempt()
		}
		if m.failures++; err == nil || errors.As(err, new(refusal)) || ctx.Err() != nil || m.failures == maxFailures {
			return err
		}
		m.hangUp()
		m.say("%v; retrying", err)
		sleep(ctx, 50*time.Millisecond<<min(m.failures, 7))
	}
}

func (m *Mover) connect(ctx context.Context) (err error) {
	if m.cluster, err = m.Cluster.Connect(ctx); err == nil && len(m.Source.URLs) > 0 {
		m.source, err = m.Source.Connect(ctx)
	}
	return err
}

func (m *Mover) hangUp() {
	for _, c := range []redis.Conn{m.source, m.cluster} {
		if c != nil {
			c.Close()
		}
	}
	if m.copying != nil {
		m.copying.Close()
	}
	m.source, m.cluster, m.copying = nil, nil, nil
}

// look reads the gate, and then the record: the order matters to the invariant of gate.
func (m *Mover) look(ctx context.Context) (err error) {
	hasSource := len(m.Source.URLs) > 0
	if hasSource {
		if m.gate, err = m.readGate(ctx); err != nil {
			return err
		}
	}
	switch err := m.readRecord(ctx); {
	case err != nil:
		return err
	case m.owned && !strings.HasPrefix(m.record.Owner, m.name):
		return errSuperseded
	case hasSource && m.record.UnderWay() && m.record.Source != m.Source.URLs[0].String():
		return refuse("the move under way is from %s", m.record.Source)
	case m.gate.state != "" && m.gate.id != m.record.ID:
		return errOtherCluster
	}
	return nil
}

// claim makes this attempt the owner in the cluster, which ends any hold and fences all earlier copies.
func (m *Mover) claim(ctx context.Context, phase status.Phase) error {
	next := m.record
	m.attempts++
	next.Owner, next.ID = fmt.Sprint(m.name, ".", m.attempts), cmp.Or(next.ID, rand.Text())
	if !next.UnderWay() {
		next.Source = m.Source.URLs[0].String()
	}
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

// begin claims the move, has agents mark their writes, and opens a copier.
func (m *Mover) begin(ctx context.Context, phase status.Phase, patience time.Duration) error {
	if err := m.claim(ctx, phase); err != nil {
		return err
	}
	if err := m.setGate(ctx, gate{state: gateMarking, id: m.record.ID, owner: m.record.Owner}, []any{"SADD", marksKey, intactMark}); err != nil {
		return err
	}
	return m.openCopier(ctx, patience)
}

// Start copies all keys, and then those that were written meanwhile. With follow it goes on until it is superseded or ctx ends.
func (m *Mover) Start(ctx context.Context, follow bool) error {
	phase := status.Copying
	err := m.run(ctx, func() error {
		if err := m.checkStart(ctx); err != nil {
			return err
		}
		if err := m.begin(ctx, phase, patience); err != nil {
			return err
		}
		if phase == status.Copying {
			if err := m.copying.all(ctx); err != nil {
				return err
			}
			if err := m.catchUp(ctx, time.Second); err != nil {
				return err
			}
			next := inPhase(m.record, status.Copied)
			next.Keys = m.copying.copied
			if err := m.setRecord(ctx, next); err != nil {
				return err
			}
			phase = status.Copied
			m.say("Copied %d keys. The source is still the only truth: run holdfast migrate switch.", next.Keys)
		}
		for follow {
			sleep(ctx, time.Second)
			if _, err := m.drain(ctx); err != nil {
				return err
			}
			m.failures = 0
		}
		return nil
	})
	if phase == status.Copied && (errors.Is(err, errSuperseded) || ctx.Err() != nil) {
		return nil
	}
	return err
}

func (m *Mover) checkStart(ctx context.Context) error {
	if m.record.Phase == status.Switched {
		return refuse("the cluster has already switched; to move again, empty it and run holdfast migrate abort")
	}
	if info, _ := redis.String(m.atSource(ctx, "INFO", "cluster")); strings.Contains(info, "cluster_enabled:1") {
		return errSharded
	}
	if !m.record.UnderWay() {
		if empty, err := m.isEmpty(ctx); err != nil {
			return err
		} else if !empty {
			return refuse("the cluster has keys or functions: a move needs an empty one, because it removes what the source lacks")
		}
		if err := m.checkAgents(ctx); err != nil {
			return err
		}
	}
	return m.checkPolicies(ctx)
}

// Switch makes the cluster the truth, or leaves everything as it is.
func (m *Mover) Switch(ctx context.Context, o SwitchOptions) error {
	return m.run(ctx, func() error {
		switch {
		case m.record.Phase == status.Switched:
			m.say("The cluster has already switched.")
			return m.closeGate(ctx)
		case !m.record.UnderWay():
			return errNoMove
		case m.record.Phase == status.Copying || m.gate.state == "":
			return refuse("the first copy is incomplete: run holdfast migrate start")
		}
		if err := m.prepare(ctx, o); err != nil {
			return err
		}
		return m.hold(ctx, o)
	})
}

// prepare does all that need not wait for the hold.
func (m *Mover) prepare(ctx context.Context, o SwitchOptions) error {
	if err := m.checkPolicies(ctx); err != nil {
		return err
	}
	if err := m.begin(ctx, status.Copied, 0); err != nil {
		return err
	}
	if _, err := m.drain(ctx); err != nil {
		return err
	}
	m.copying.scripts = false // the comparison finds what they have done so far
	for _, check := range []func(context.Context) error{m.checkUnmarked, m.checkClients, m.checkAgents, m.checkSources} {
		if err := check(ctx); o.Force && errors.As(err, new(outsiders)) {
			m.say("Ignored because of --force: %v", err)
		} else if err != nil {
			return err
		}
	}
	return m.catchUp(ctx, o.Hold/8)
}

// outsiders is the refusal of a switch that --force overrides.
type outsiders struct{ error }

func (o outsiders) Unwrap() error { return o.error }

// hold stops all agents at the source, copies the rest, and ends the hold either way with one log entry.
func (m *Mover) hold(ctx context.Context, o SwitchOptions) error {
	if err := m.setRecord(ctx, inPhase(m.record, status.Holding)); err != nil {
		return err
	}
	held, begun := gate{state: gateHeld, id: m.record.ID, owner: m.record.Owner, limit: o.Hold}, time.Now()
	outcome, cause := status.Switched, m.copyRest(ctx, held, o)
	if cause != nil {
		outcome = status.Copied
	}
	ctx = context.WithoutCancel(ctx)
	switch err := m.setRecord(ctx, m.record.EndHold(outcome, time.Now().UnixMilli())); {
	case err != nil && !errors.Is(err, errChanged):
		return refuse("the outcome of the switch is unknown, see holdfast migrate status: %w", err)
	case !strings.HasPrefix(m.record.Owner, m.name):
		return errSuperseded // which has also seen to the gate
	}
	took := time.Since(begun).Round(time.Millisecond)
	if m.gate = held; m.record.Phase == status.Switched {
		m.say("Switched: commands were held for %v. The cluster is the truth.", took)
		if err := m.closeGate(ctx); err != nil {
			m.say("The source was not told (%v); agents do not depend on that.", err)
		}
		return nil
	}
	m.setGate(ctx, reopened(held)) // or else an agent does
	return refuse("gave up after %v, and the source is still the only truth: %w", took,
		cmp.Or(cause, errors.New("an agent ended the hold, which had become too long")))
}

func (m *Mover) copyRest(ctx context.Context, held gate, o SwitchOptions) error {
	deadline := time.Now().Add(o.Hold)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	err := m.setGate(ctx, held)
	if err == nil {
		_, err = m.drain(ctx)
	}
	why := ""
	if err == nil && m.copying.scripts && !o.DeclaredKeys {
		why = ": scripts have run, so it covers all keys, unless you pass --declared-keys"
		if err = m.copying.all(ctx); err == nil {
			_, err = m.guarded(ctx)
		}
	}
	if !time.Now().Before(deadline) {
		return fmt.Errorf("the last copy takes longer than --hold %v%s", o.Hold, why)
	}
	return err
}

// Abort empties the cluster, and removes the move's keys from the source if there is one. After a switch it only lets an empty
// cluster forget the move.
func (m *Mover) Abort(ctx context.Context) error {
	return m.run(ctx, func() error {
		if m.record.Phase == status.Switched {
			if err := m.checkUnused(ctx); err != nil {
				return err
			}
		} else if m.record.UnderWay() {
			if err := m.claim(ctx, status.Copying); err != nil {
				return err
			}
			if err := m.flush(ctx); err != nil {
				return err
			}
		}
		if m.record.Phase != "" && m.record.Phase != status.Aborted {
			if err := m.setRecord(ctx, m.record.EndHold(status.Aborted, time.Now().UnixMilli())); err != nil {
				return err
			}
		}
		if len(m.Source.URLs) == 0 {
			m.say("No move is under way. Run this again with --from, or agents go on marking their writes at the source.")
			return nil
		}
		if _, err := m.guarded(ctx, []any{"DEL", gateKey, marksKey, takenKey}); err != nil {
			return err
		}
		m.say("No move is under way, and the source is as it was.")
		return nil
	})
}

// Status prints the phase and the agents.
func (m *Mover) Status(ctx context.Context) error {
	return m.run(ctx, func() error {
		agents, err := m.agents(ctx)
		if err != nil {
			return err
		}
		m.say("Phase:  %s", cmp.Or(m.record.Phase, "none"))
		if r := m.record; r.Phase != "" {
			m.say("Since:  %s\nSource: %s\nKeys:   %d in the first copy", time.UnixMilli(r.At).UTC().Format(time.RFC3339), r.Source, r.Keys)
		}
		for _, a := range agents {
			m.say("Agent:  %s, %s", a.name, cmp.Or(a.source, "without --move-from, or too old for it"))
		}
		return nil
	})
}
