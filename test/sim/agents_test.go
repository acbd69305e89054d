package sim

import (
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"holdfast/test/internal/consistency"
)

// Half of all connections break ten times a second, and nodes die. Each request of its clients
// runs once, and each read of a pipeline sees the writes before it and none behind it.
func TestPipelinesOfAgent(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := newWorld(1, 3, bugs{})
		defer func() {
			w.close()
			for _, text := range w.found() {
				t.Error(text)
			}
		}()
		for _, h := range w.hosts {
			h.run()
		}
		if !w.Ready() {
			return
		}
		if err := w.startAgents(1); err != nil {
			t.Fatal(err)
		}
		var running sync.WaitGroup
		stop := make(chan struct{})
		for k := range 8 {
			running.Go(func() { countInPipelines(w, fmt.Sprint("counter", k), stop) })
		}
		for i := range 100 {
			time.Sleep(100 * time.Millisecond)
			w.network.BreakConns(0.5)
			if h := w.hosts[i%3]; i%20 == 0 {
				h.kill(false)
				h.run()
			}
		}
		close(stop)
		running.Wait()
		if asked := w.book.Asked.Load(); asked < 500 {
			t.Errorf("only %d pipelines", asked)
		}
	})
}

// countInPipelines increments a counter that nobody else uses. So it knows every reply.
func countInPipelines(w *world, key string, stop <-chan struct{}) {
	agent := w.agents[0]
	c := w.book.NewClient(agent.name, agent)
	for n := 1; ; n += 2 {
		select {
		case <-stop:
			return
		default:
		}
		// A node does not run GETRANGE together with writes.
		got, out := agent.Run(c, false, []string{"INCR", key}, []string{"GETRANGE", key, "0", "-1"}, []string{"INCR", key}, []string{"GET", key})
		want := []any{int64(n), strconv.Itoa(n), int64(n + 1), strconv.Itoa(n + 1)}
		if out != consistency.Done || fmt.Sprint(got) != fmt.Sprint(want) {
			w.find("%s: got %v (outcome %v), want %v", key, got, out, want)
			return
		}
	}
}
