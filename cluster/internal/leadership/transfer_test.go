package leadership

import (
	"strings"
	"testing"

	"holdfast/cluster/internal/parttest"
	"holdfast/cluster/internal/peerstatus"
	"holdfast/cluster/internal/rpc"
	"holdfast/test/kit/wait"
)

func TestWhoTakesOver(t *testing.T) {
	unfit := logOf(9)
	unfit.Unfit = true
	for name, test := range map[string]struct {
		n2, n3 peerstatus.LogState
		skewed string
		want   string
	}{
		"the longest log":           {logOf(1), logOf(2), "", "transfer to n3"},
		"a right clock before that": {logOf(1), logOf(2), "n3", "transfer to n2"},
		"a fit node before that":    {unfit, logOf(1), "n3", "transfer to n3"},
		"no unfit node":             {unfit, unfit, "", ""},
		"no node that stays behind": {logOf(0), logOf(0), "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			parttest.Run(t, 3, func(t *testing.T, rig *parttest.Rig) {
				w, s := newWatcher(rig)
				s.skewed = test.skewed
				rig.Others["n2"].Answer(rpc.LogState, test.n2.Encode())
				rig.Others["n3"].Answer(rpc.LogState, test.n3.Encode())
				rig.Start("n1")
				err := w.Transfer.Within(rig.Env.ElectionTimeout / 2)
				if got := rig.Raft.Requests(); got != test.want || (err == nil) != (got != "") {
					t.Errorf("got %q, %v; want %q", got, err, test.want)
				}
			})
		})
	}
}

func TestQuarantinedLeaderHandsOver(t *testing.T) {
	parttest.Run(t, 2, func(t *testing.T, rig *parttest.Rig) {
		w, _ := newWatcher(rig)
		rig.Others["n2"].Answer(rpc.LogState, logOf(1).Encode())
		rig.Start("n1")
		rig.Replica.MarkDiverged()
		w.FollowLeader(rig.Raft)
		if rig.Leader.IsSelf() {
			t.Error("requests still go to the wrong state")
		}
		wait.Until(t, "the transfer", func() bool { return strings.Contains(rig.Raft.Requests(), "transfer to n2") })
	})
}
