package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"holdfast/test/kit/wait"
)

// A node that joins, is replaced and is removed has a line for each step, at any log level.
func TestMembersAreAudited(t *testing.T) {
	t.Parallel()
	a := newAuditedCluster(t)
	story := func(member string) string {
		lines := a.lines(func(l auditLine) bool {
			return l.Msg == "cluster change" && l.Outcome == "OK" && l.With["member"] == member
		})
		slices.SortStableFunc(lines, func(a, b auditLine) int { return a.Time.Compare(b.Time) })
		var actions []string
		for _, line := range lines {
			actions = append(actions, line.Action)
		}
		return strings.Join(slices.Compact(actions), " ") // after a failover, both leaders may have the line
	}
	await := func(member, end string) {
		t.Helper()
		wait.For(t, func() error {
			if got := story(member); !strings.HasSuffix(got, end) {
				return fmt.Errorf("%s has the lines %q, want %q", member, got, end)
			}
			return nil
		})
	}
	must(t, a.follower.Stop())
	must(t, a.follower.Wipe())
	must(t, a.follower.Start())
	await(a.follower.Name, "member|demote member|admit member|promote")
	must(t, a.follower.Stop())
	wait.For(t, func() error {
		_, err := a.leader.Do("CLUSTER", "FORGET", a.follower.Name)
		return err
	})
	await(a.follower.Name, "member|promote member|remove")
	for _, action := range []string{"cluster|create", "version|raise"} {
		a.await("(cluster)", action)
	}
}
