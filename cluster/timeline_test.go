package cluster

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"holdfast/cluster/status"
)

func TestTimelineReachesARestartedNode(t *testing.T) {
	synctest.Test(t, testTimelineReachesARestartedNode)
}

func testTimelineReachesARestartedNode(t *testing.T) {
	c := newCluster(t, 3, nil)
	everyNodeShows := func(what string, is func(status.Event) bool) {
		t.Helper()
		for i, n := range c.nodes {
			c.eventually(func() error {
				if events := n.Status().Events; !slices.ContainsFunc(events, is) {
					return fmt.Errorf("n%d shows no %s in %+v", i+1, what, events)
				}
				return nil
			})
		}
	}
	requested := func(e status.Event) bool {
		return e.Cause == status.Transfer && e.Detail == "requested" && e.Previous != "" && e.Waited > 0
	}
	c.eventually(func() error {
		heir := c.nodes[(c.leader()+1)%3]
		if err := heir.Lead(t.Context()); err != nil {
			return err
		}
		if !slices.ContainsFunc(heir.Status().Events, requested) || heir.Measures().Elections[status.Transfer] == 0 {
			return fmt.Errorf("no transfer in %+v and %v", heir.Status().Events, heir.Measures().Elections)
		}
		return nil
	})
	everyNodeShows("transfer", requested)
	c.stop(0)
	c.start(0)
	everyNodeShows("transfer", requested)
	for _, kind := range []string{status.Admit, status.Promote} {
		everyNodeShows(kind, func(e status.Event) bool { return e.Kind == kind && e.Index > 0 })
	}
}
