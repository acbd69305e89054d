package sim

import (
	"context"
	"fmt"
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
	path, what := h.disk.damage(dice)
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

// damage flips a bit of a file, or cuts off its end. No process may use the disk.
func (d *disk) damage(dice *rand.Rand) (path, what string) {
	var paths []string
	for name, i := range d.names {
		if !i.dir && len(i.data) > 0 && strings.Contains(name, "/raft/") && !strings.Contains(name, "spare") && !strings.HasSuffix(name, ".new") {
			paths = append(paths, name)
		}
	}
	slices.Sort(paths)
	path = paths[dice.IntN(len(paths))]
	i := d.names[path]
	used := len(strings.TrimRight(string(i.data), "\x00")) // without the zeros of reserved space
	if used == 0 {
		return path, path + " was empty"
	}
	at := dice.IntN(used)
	if dice.IntN(3) == 0 {
		i.data, i.durable = i.data[:at], i.durable[:at]
		return path, fmt.Sprintf("%s cut off at %d of %d", path, at, used)
	}
	bit := dice.IntN(8)
	i.data[at] ^= 1 << bit
	i.durable[at] = i.data[at]
	return path, fmt.Sprintf("%s: bit %d of byte %d of %d flipped", path, bit, at, used)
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
