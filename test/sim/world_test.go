package sim

import (
	"math/rand/v2"
	"testing"
	"time"
)

// Ready waits for a host that is still stopping, which takes longer after a pause. Otherwise the
// host would disappear in the middle of the next fault, which may rely on it.
func TestReadyAfterStop(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := newWorld(1, 3, bugs{})
		for _, h := range w.hosts {
			h.run()
		}
		w.Ready()
		h := w.leader()
		before := h.alive()
		h.pause()
		w.running.Go(h.stop)
		time.Sleep(100 * time.Millisecond)
		h.resume()
		if !w.Ready() {
			t.Error(w.found())
		}
		if now := h.alive(); now == nil || now == before {
			t.Error("ready before the host has stopped and runs again")
		}
		w.close()
	})
}

// A wire that one fault has cut stays cut when another fault on the same wire ends.
func TestFlapLeavesOtherCuts(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := newWorld(1, 3, bugs{})
		runAll(w.hosts)
		w.Ready()
		mute, flapping, whole := w.hosts[0], w.hosts[1], w.hosts[2]
		reachesFlapping := func(h *host) bool {
			conn, err := w.network.Dial(h.setupNow().ip, flapping.setupNow().ip+clientPort, time.Second, func() bool { return true })
			if err == nil {
				conn.Close()
			}
			return err == nil
		}
		dice := rand.New(rand.NewPCG(1, 0))
		w.Do("mute", []*host{mute}, dice)
		w.Do("flap", []*host{flapping}, dice)
		if reachesFlapping(mute) {
			t.Error("the mute node is heard after a flap")
		}
		if !reachesFlapping(whole) {
			t.Error("the flap has not repaired its own wires")
		}
		w.close()
	})
}
