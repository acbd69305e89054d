package cluster

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
	"holdfast/internal/workload"
)

type testAccount struct{ atomic.Int64 }

func (a *testAccount) Charge(work time.Duration) { a.Add(int64(work)) }

// An expensive command is charged once and equally at every node, however its reply arrives. A cheap one is free.
func TestWorkIsCharged(t *testing.T) { synctest.Test(t, testWorkIsCharged) }

func testWorkIsCharged(t *testing.T) {
	c := newCluster(t, 3, nil)
	script := func(name string) fsm.Call {
		return fsm.Call{Args: [][]byte{[]byte(name), []byte("for i = 1, 100000 do end"), []byte("0")}}
	}
	charge := func(n *Node, command fsm.Call, write bool) time.Duration {
		var account testAccount
		var err error
		if ctx := workload.With(t.Context(), &account); write {
			_, err = n.Write(ctx, []fsm.Request{{Calls: []fsm.Call{command}}}, 1<<20)
		} else {
			_, err = n.Read(ctx, []fsm.Call{command}, 1<<20)
		}
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second) // until every node has applied the entry
		return time.Duration(account.Load())
	}
	want := charge(c.nodes[c.leader()], script("EVAL"), true)
	for i, n := range c.nodes {
		if got := charge(n, script("EVAL"), true); got != want || got == 0 {
			t.Errorf("at n%d a script is charged %v, and at the leader %v", i+1, got, want)
		}
		if got := charge(n, script("EVAL_RO"), false); got < want/2 || got > want*3/2 {
			t.Errorf("at n%d a read-only script is charged %v, want about %v", i+1, got, want)
		}
		if got := charge(n, call("SET k v"), true) + charge(n, call("GET k"), false); got != 0 {
			t.Errorf("at n%d SET and GET are charged %v", i+1, got)
		}
	}
}
