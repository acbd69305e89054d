package console

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
	"holdfast/resp"
)

func TestUserRates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var u userRates
		readings := 0
		loads := []resp.UserLoad{{User: "idle", Commands: 1e9}, {User: "shop\xff", Commands: 100}}
		read := func() []resp.UserLoad {
			readings++
			return loads
		}
		if got := u.current(read); len(got) > 0 {
			t.Errorf("the first reading gives the rates %v", got)
		}
		time.Sleep(2 * time.Second)
		loads[1] = resp.UserLoad{User: "shop\xff", Commands: 600, InputBytes: 40, OutputBytes: 80}
		for range 10 {
			got := u.current(read)
			if len(got) != 1 || got[0] != (userRate{`"shop\xff"`, 250, 20, 40, got[0].Cost}) || readings != 2 {
				t.Fatalf("got %v after %d readings", got, readings)
			}
		}
	})
}

func TestBusiestUsersKeepTheSum(t *testing.T) {
	var node []userRate
	for i := range 1000 {
		node = append(node, userRate{User: fmt.Sprint("u", i), Commands: 1, Cost: float64(i)})
	}
	answer := busiest(node, polledUsers)
	got := busiest(slices.Concat(answer, answer), 2)
	if len(got) != 3 || got[0] != (userRate{User: "u999", Commands: 2, Cost: 1998}) || got[2].User != "" || got[2].Commands != 1996 {
		t.Errorf("got %v", got)
	}
}

func TestSmallSharesAreSummed(t *testing.T) {
	all := []fsm.MemoryShare{{Kind: fsm.OtherKeys, Prefix: "\xff:", Bytes: 993}, {Prefix: "4711:", Bytes: 4}, {Prefix: "4712:", Bytes: 3}}
	if got, want := largestShares(all, 1000), []memoryShare{{fsm.OtherKeys, `"\xff:"`, 993}, {smallShares, "", 7}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
