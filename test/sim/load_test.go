package sim

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/test/internal/consistency"
)

// loadedWorld is a cluster with a client on each node that writes all the time.
type loadedWorld struct {
	*world
	stopped chan struct{}
	running sync.WaitGroup

	mu   sync.Mutex
	rest time.Duration // of a client between two writes
	seen map[*host]*sight
}

// sight is what the client on a host has seen.
type sight struct {
	answers int
	refused int           // writes that did not run
	unknown int           // writes that may have run
	longest time.Duration // wait for an answer of any kind
}

// steady is how long an fsync of the log takes on a healthy disk.
const steady = time.Millisecond

func withLoad(t *testing.T, nodes int, do func(w *loadedWorld)) {
	simulate(t, func(*testing.T) {
		w := &loadedWorld{world: newWorld(1, nodes, bugs{}), stopped: make(chan struct{}), rest: 20 * time.Millisecond, seen: map[*host]*sight{}}
		for _, h := range w.hosts {
			h.run()
		}
		w.setSyncLatency(steady, w.hosts...)
		if w.Ready() {
			for _, h := range w.hosts {
				w.seen[h] = &sight{}
				w.running.Go(func() { w.write(h) })
			}
			time.Sleep(time.Second)
			do(w)
		}
		w.setSyncLatency(steady, w.hosts...)
		close(w.stopped)
		w.running.Wait()
		if w.Ready() {
			w.agree()
		}
		w.close()
		for _, text := range w.found() {
			t.Error(text)
		}
		if t.Failed() {
			kept, err := w.keep("")
			t.Logf("the history and the log are kept in %s (%v)", kept, err)
		}
	})
}

func (w *loadedWorld) write(h *host) {
	c := w.newClient(h)
	value := strings.Repeat("x", 1000)
	for i := 0; ; i++ {
		w.mu.Lock()
		rest := w.rest
		w.mu.Unlock()
		select {
		case <-w.stopped:
			return
		case <-time.After(rest):
		}
		began := time.Now()
		_, out := c.Do("SET", fmt.Sprint(h.name, i%100), value)
		w.mu.Lock()
		seen := w.seen[h]
		seen.longest = max(seen.longest, time.Since(began))
		switch out {
		case consistency.Done:
			seen.answers++
		case consistency.Refused:
			seen.refused++
		case consistency.Unknown:
			seen.unknown++
		}
		w.mu.Unlock()
	}
}

// setSyncLatency sets how long an fsync of the log takes.
func (w *loadedWorld) setSyncLatency(latency time.Duration, hosts ...*host) {
	for _, h := range hosts {
		if h.process != nil {
			h.process.disk.Pace.Store(int64(latency))
		}
	}
}

func (w *world) full(full bool, hosts ...*host) {
	for _, h := range hosts {
		h.process.disk.Full.Store(full)
	}
}

func (w *loadedWorld) term() uint64 { return w.leader().node().Status().Term }

// during waits, and returns what clients saw meanwhile: those of some hosts, or all.
func (w *loadedWorld) during(span time.Duration, of ...*host) (answers, refused, unknown int, longest time.Duration) {
	w.mu.Lock()
	for _, seen := range w.seen {
		*seen = sight{}
	}
	w.mu.Unlock()
	time.Sleep(span)
	if len(of) == 0 {
		of = w.hosts
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, h := range of {
		seen := w.seen[h]
		answers, refused, unknown = answers+seen.answers, refused+seen.refused, unknown+seen.unknown
		longest = max(longest, seen.longest)
	}
	return answers, refused, unknown, longest
}

// hurry makes the clients write without a rest.
func (w *loadedWorld) hurry() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.rest = 0
}

// answered returns the number of answers at each host since during was called.
func (w *loadedWorld) answered() (counts []int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, h := range w.hosts {
		counts = append(counts, w.seen[h].answers)
	}
	return counts
}
