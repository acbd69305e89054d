package sim

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"holdfast/cluster/status"
)

// othersHaveAll ends a host's process, and returns when everything that was acknowledged is on a
// majority of the others. False means that there is a finding.
func (w *world) othersHaveAll(h *host) bool {
	h.kill(false)
	if _, err := w.newClient(w.others(h)[0]).Must("SET", "others", "have it"); err != nil {
		w.find("while %s is down: %v", h.name, err)
		return false
	}
	return true
}

// damage damages a file of a host, and starts its node. Either the node names the file and does not
// start: then the disk is emptied, as an operator would do. Or the node becomes ready like the
// others.
func (w *world) damage(h *host, dice *rand.Rand) {
	if !w.othersHaveAll(h) {
		return
	}
	path, what := h.disk.Damage(dice)
	w.Note("%s: %s", h.name, what)
	h.damaged.Store(true)
	h.run()
	for began := time.Now(); time.Since(began) < recovery; time.Sleep(20 * time.Millisecond) {
		if node := h.node(); node != nil && node.Ready() == nil {
			break
		}
		if said := h.refused.Load(); said != nil {
			w.Note("%s: %s", h.name, *said)
			if dir := strings.TrimSuffix(path, path[strings.LastIndex(path, "/"):]); !strings.Contains(*said, dir) {
				w.find("%s, %s: it says %q", h.name, what, *said)
			}
			w.refusals++
			h.empty()
			break
		}
	}
	h.damaged.Store(false)
	h.refused.Store(nil)
}

// forget removes a host from the cluster, as CLUSTER FORGET does. It comes back as a new node with
// an empty disk.
func (w *world) forget(h *host, dice *rand.Rand) {
	if !w.othersHaveAll(h) {
		return
	}
	others := w.others(h)
	id := h.setupNow().id
	by := others[dice.IntN(len(others))]
	for began := time.Now(); ; time.Sleep(20 * time.Millisecond) {
		said := by.node().Forget(context.Background(), id) // it may refuse at first, because the other one seems to run
		if !slices.ContainsFunc(by.node().Status().Members, func(m status.Member) bool { return m.ID == id }) {
			break
		}
		if time.Since(began) > recovery {
			w.find("%s does not forget %s: %v", by.name, h.name, said)
			return
		}
	}
	w.Note("%s has left", h.name)
	h.empty()
}
