package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/fsm"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

func TestChartUsersAreAddedOnceNoRace(t *testing.T) {
	t.Parallel()
	c := startNodes(t, harness.Config{}, func(*harness.Node) []string { return nil })
	do := func(line string) any {
		t.Helper()
		reply, err := c.Nodes[0].Do(strings.Fields(line)...)
		must(t, err)
		return reply
	}
	logsIn := func(user, password string) bool {
		reply, _ := c.Nodes[0].Do("AUTH", user, password)
		return reply == "OK"
	}
	do("ACL SETUSER handmade on >handmade +ping")
	do("ACL SETUSER application on >former ~shop:* +get")

	file := tempFile(t, chartHeader+"user application on #"+fsm.PasswordHash("a")+" ~* +@all\nuser monitoring on #"+fsm.PasswordHash("m")+" +info\n")
	// restart returns when the node has no users left to add.
	restart := func(n *harness.Node) {
		t.Helper()
		must(t, n.Stop())
		n.Env = []string{"HOLDFAST_ACL_FILE=" + file}
		must(t, c.Start())
		wait.Until(t, "the marker", func() bool {
			_, err := os.Stat(filepath.Join(n.Dir, chartUsersFile))
			return err == nil
		})
	}
	restart(c.Nodes[0])
	for _, login := range [][2]string{{"handmade", "handmade"}, {"application", "former"}, {"application", "a"}, {"monitoring", "m"}} {
		wait.Until(t, login[0]+" to log in with "+login[1], func() bool { return logsIn(login[0], login[1]) })
	}
	if do("ACL DRYRUN application GET other") == "OK" {
		t.Error("a user that the operator has made got the chart's rights")
	}

	do("ACL DELUSER monitoring")
	restart(c.Nodes[0])
	must(t, c.Nodes[1].Stop())
	must(t, c.Nodes[1].Wipe())
	c.Nodes[1].Env = c.Nodes[0].Env
	must(t, c.Start())
	for _, n := range c.Nodes[:2] {
		s := settings{Dir: n.Dir, ACLFile: file}
		users, err := fsm.ParseUsers([]string{fsm.NewUser("monitoring").String()})
		must(t, err)
		if left, err := s.chartUsers(users); len(left.missing) > 0 || err != nil {
			t.Errorf("%v would bring back a deleted user: %v", n, err)
		}
	}
	wait.Until(t, "the deleted user to be gone", func() bool { return do("ACL GETUSER monitoring") == nil })
}
