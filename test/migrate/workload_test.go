package migrate

import (
	"crypto/sha1"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// worker is an application that logs users in and out, counts, and works a queue. Only it writes its keys, so it knows each of them.
type worker struct {
	t    *testing.T
	name string
	conn *harness.Conn
	dice *rand.Rand

	sessions map[string]string // "" after the logout
	counter  string
	count    int
	queue    string
	jobs     []string
	names    int
	scripts  bool // it uses them
	scripted bool // the connection has sent countScript

	acknowledged, uncertain int
}

const countScript = "return redis.call('INCR', KEYS[1])"

func (w *worker) newName(kind string) string {
	w.names++
	return fmt.Sprintf("%s:%s:%d", kind, w.name, w.names)
}

// forget follows a loss of all data by the side that was authoritative.
func (w *worker) forget() {
	w.sessions = map[string]string{}
	w.forgetCounter()
	w.forgetQueue()
}

func (w *worker) forgetCounter() { w.counter, w.count = w.newName("counter"), 0 }
func (w *worker) forgetQueue()   { w.queue, w.jobs = w.newName("queue"), nil }

// do checks the last reply of a pipeline, and reports whether the outcome is known.
func (w *worker) do(want string, commands ...[]string) bool {
	w.conn.SetDeadline(time.Now().Add(wait.Timeout))
	replies, err := w.conn.Pipeline(commands...)
	if err != nil {
		w.t.Errorf("%s: %q: %v", w.name, commands, err)
		return false
	}
	got := fmt.Sprint(replies[len(replies)-1])
	switch {
	case got == want:
		w.acknowledged++
		return true
	case strings.Contains(got, "UNCERTAIN"), strings.Contains(got, "CLUSTERDOWN"), strings.Contains(got, "UNBLOCKED"):
		w.uncertain++
	default:
		w.t.Errorf("a write was lost, applied twice or undone: %s sends %q, and gets %s, want %s", w.name, commands, got, want)
	}
	return false
}

func orNil(value string) string {
	if value == "" {
		return "<nil>"
	}
	return value
}

func (w *worker) step() {
	switch keys := slices.Sorted(maps.Keys(w.sessions)); w.dice.IntN(6) {
	case 0:
		if key := w.newName("session"); w.do("OK", []string{"SET", key, "new", "EX", "3600"}) {
			w.sessions[key] = "new"
		}
	case 1, 2:
		if len(keys) > 0 {
			w.useSession(keys[w.dice.IntN(len(keys))])
		}
	case 3:
		w.countUp()
	case 4:
		job := w.newName("job")
		w.jobs = append(w.jobs, job)
		if !w.do(strconv.Itoa(len(w.jobs)), []string{"RPUSH", w.queue, job}) {
			w.forgetQueue()
		}
	case 5:
		if len(w.jobs) < 3 {
			return
		}
		job := w.jobs[0]
		w.jobs = w.jobs[1:]
		if !w.do(fmt.Sprint([]string{w.queue, job}), []string{"BLPOP", w.queue, "1"}) {
			w.forgetQueue()
		}
	}
}

func (w *worker) useSession(key string) {
	old, next, command := w.sessions[key], "", []string{"GETDEL", key}
	if old != "" && w.dice.IntN(3) > 0 {
		next = w.newName("value")
		command = []string{"SET", key, next, "XX", "GET", "EX", "3600"}
	}
	delete(w.sessions, key)
	if w.do(orNil(old), command) {
		w.sessions[key] = next
	}
}

// countUp sends its script once, as ioredis does, and then only its hash, inside a transaction.
func (w *worker) countUp() {
	call := []string{"EVALSHA", fmt.Sprintf("%x", sha1.Sum([]byte(countScript))), "1", w.counter}
	switch {
	case !w.scripts:
		call = []string{"INCR", w.counter}
	case !w.scripted:
		call[0], call[1] = "EVAL", countScript
	}
	w.count += 2
	w.scripted = w.do(fmt.Sprint([]int{w.count - 1, w.count}), []string{"MULTI"}, []string{"INCR", w.counter}, call, []string{"EXEC"})
	if !w.scripted {
		w.forgetCounter()
	}
}

// audit compares every key with what was acknowledged.
func (w *worker) audit() {
	keys := slices.Sorted(maps.Keys(w.sessions))
	var want []string
	for _, key := range keys {
		want = append(want, orNil(w.sessions[key]))
	}
	count := "<nil>"
	if w.count > 0 {
		count = strconv.Itoa(w.count)
	}
	for _, check := range [][]string{
		slices.Concat([]string{fmt.Sprint(append(want, count)), "MGET"}, keys, []string{w.counter}),
		{fmt.Sprint(w.jobs), "LRANGE", w.queue, "0", "-1"},
	} {
		wait.For(w.t, func() error {
			if !w.do(check[0], check[1:]) && !w.t.Failed() {
				return fmt.Errorf("%s gets no answer to %s", w.name, check[1])
			}
			return nil
		})
	}
}

// workload runs workers until it is paused.
type workload struct {
	paused  sync.RWMutex
	workers []*worker
}

func startWorkload(s *stage, seed uint64, scripts bool, agents ...*harness.Node) *workload {
	l := &workload{}
	var running sync.WaitGroup
	for i, a := range agents {
		w := &worker{t: s.T, name: fmt.Sprint("w", i), scripts: scripts, conn: s.dial(a).Conn, dice: rand.New(rand.NewPCG(seed, uint64(i)))}
		w.forget()
		l.workers = append(l.workers, w)
		running.Go(func() {
			for s.Context().Err() == nil && !s.Failed() {
				l.paused.RLock()
				w.step()
				l.paused.RUnlock()
				time.Sleep(3 * time.Millisecond) // wall time: only sets the load
			}
		})
	}
	s.Cleanup(running.Wait)
	return l
}

// pause runs a function while no command is in flight.
func (l *workload) pause(during func()) {
	l.paused.Lock()
	defer l.paused.Unlock()
	during()
}

func (l *workload) audit() {
	for _, w := range l.workers {
		w.audit()
	}
}

// totals needs a pause.
func (l *workload) totals() (acknowledged, uncertain int) {
	for _, w := range l.workers {
		acknowledged += w.acknowledged
		uncertain += w.uncertain
	}
	return acknowledged, uncertain
}

// progress waits until the workers have done some more.
func (l *workload) progress(t *testing.T) {
	var before, now int
	l.pause(func() { before, _ = l.totals() })
	wait.For(t, func() error {
		l.pause(func() { now, _ = l.totals() })
		if now < before+20 && !t.Failed() {
			return fmt.Errorf("%d commands were acknowledged, want 20", now-before)
		}
		return nil
	})
}
