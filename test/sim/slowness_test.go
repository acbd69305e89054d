package sim

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/cluster"
	"holdfast/cluster/health"
	"holdfast/cluster/status"
	"holdfast/test/kit/need"
	"holdfast/test/kit/virtual"
)

// A fault of all nodes alike appears in the status, the log and the timeline, once at its beginning and once at its end. It
// moves no leader, and leaves the nodes ready.
func TestSlowEverywhere(t *testing.T) {
	slowDisks := func(r *region) { r.slowDisks(r.hosts, 300*time.Millisecond) }
	slowLinks := func(r *region) {
		r.network.Degrade(virtual.Degradation{Delay: 40 * time.Millisecond}, between(addresses(r.hosts), addresses(r.hosts))...)
	}
	tests := []struct {
		name     string
		nodes    int
		idle     bool
		fault    func(*region)
		resource health.Resource
		cause    health.Cause
	}{
		{"disks", 3, false, slowDisks, health.Disk, health.DisksSlow},
		{"idle-disks", 3, true, slowDisks, health.Disk, health.DisksSlow},
		{"single-node", 1, false, slowDisks, health.Disk, health.DisksSlow},
		{"idle-links", 3, true, slowLinks, health.Network, health.NetworkSlow},
	}
	for _, test := range need.Cases(1, tests...) {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			alter := func(c *cluster.Config) { c.ProbeIdleDisk, c.DigestInterval = test.idle, 0 }
			inRegion(t, need.Seed(t), test.nodes, alter, func(r *region) {
				if !test.idle {
					r.startLoad()
				}
				time.Sleep(10 * time.Second)
				r.wantSlowness(test.resource, 0, 0)
				before := r.leader().node().Status()
				test.fault(r)
				time.Sleep(75 * time.Second) // longer than a link remembers its shortest round trip, plus the end of an episode
				after := r.leader().node().Status()
				if after.Term != before.Term || test.idle && after.CommitIndex != before.CommitIndex {
					r.find("the term went from %d to %d, and the log from %d to %d", before.Term, after.Term, before.CommitIndex, after.CommitIndex)
				}
				r.wantSlowness(test.resource, test.nodes, 0, test.cause)
				r.Repair()
				time.Sleep(15 * time.Second)
				r.wantSlowness(test.resource, test.nodes, 0, test.cause)
				time.Sleep(20 * time.Second)
				r.wantSlowness(test.resource, test.nodes, test.nodes)
			})
		})
	}
}

// wantSlowness checks how many episodes have begun and ended according to the log and to each timeline, and each node's
// findings.
func (r *region) wantSlowness(resource health.Resource, begun, ended int, want ...health.Cause) {
	log := r.log.String()
	if b, e := strings.Count(log, "this node is slow"), strings.Count(log, "slowness ended"); b != begun || e != ended {
		r.find("the log has %d beginnings and %d ends, want %d and %d", b, e, begun, ended)
	}
	for _, h := range r.hosts {
		kinds := map[string]int{}
		for _, e := range h.node().Status().Events {
			if e.Cause == string(resource) {
				kinds[e.Kind]++
			}
		}
		if kinds[status.Slow] != begun || kinds[status.SlowEnded] != ended {
			r.find("the timeline of %s has %v, want %d beginnings and %d ends", h, kinds, begun, ended)
		}
		var causes []health.Cause
		for _, f := range h.node().Health(context.Background()).Judge().Findings {
			causes = append(causes, f.Cause)
		}
		if err := h.node().Ready(); !slices.Equal(causes, want) || err != nil {
			r.find("%s finds %v, want %v; its readiness is %v", h, causes, want, err)
		}
	}
}
