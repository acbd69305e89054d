package e2e

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"holdfast/internal/agentproto"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

var listedClient = regexp.MustCompile(`name=(\S*) .* user=(\S+)`)

// listClients returns the sorted names and the users in a connection's CLIENT LIST.
func listClients(t *testing.T, conn *harness.Conn, options ...string) (names, users []string) {
	t.Helper()
	list := suite.Do(t, conn, append([]string{"CLIENT", "LIST"}, options...)...).(string)
	for _, match := range listedClient.FindAllStringSubmatch(list, -1) {
		if strings.HasPrefix(match[1], "worker:") {
			names = append(names, match[1])
		}
		users = append(users, match[2])
	}
	slices.Sort(names)
	slices.Sort(users)
	return names, slices.Compact(users)
}

// An application lists its named connections at all nodes and agents, and nobody else's, although they share the agents.
// The operator lists them all.
func TestApplicationsListTheirOwnClients(t *testing.T) {
	t.Parallel()
	s := newSharedCluster(t)
	servers := append(s.servers, suite.StartAgent(t, s.cluster, 2))
	want, workers := map[string][]string{}, map[string][]*harness.Conn{}
	for _, user := range []string{"application", "blog", "wiki"} {
		for i, server := range servers {
			name, conn := fmt.Sprint("worker:", user, i), s.logIn(server, user)
			suite.Do(t, conn, "CLIENT", "SETNAME", name)
			want[user], workers[user] = append(want[user], name), append(workers[user], conn)
			want["operator"] = append(want["operator"], name)
		}
	}
	check := func() {
		t.Helper()
		for user, wanted := range want {
			for _, server := range servers {
				conn := s.logIn(server, user)
				wait.For(t, func() error {
					names, users := listClients(t, conn)
					if user != "operator" && !slices.Equal(users, []string{user}) {
						t.Fatalf("%s sees the users %q at %s", user, users, server.Name)
					}
					if !slices.Equal(names, wanted) {
						return fmt.Errorf("%s sees %q at %s, want %q", user, names, server.Name, wanted)
					}
					return nil
				})
			}
		}
	}
	check()

	blog := workers["blog"][0]
	id := fmt.Sprint(suite.Do(t, workers["wiki"][0], "CLIENT", "ID"))
	if _, users := listClients(t, blog, "ID", id); len(users) > 0 {
		t.Errorf("CLIENT LIST ID shows blog the users %q", users)
	}
	if _, users := listClients(t, blog, "TYPE", "pubsub"); len(users) > 0 {
		t.Errorf("CLIENT LIST TYPE shows blog the users %q", users)
	}

	for _, conn := range workers["wiki"] {
		conn.Close()
	}
	want["wiki"], want["operator"] = nil, slices.Concat(want["application"], want["blog"])
	check()

	// An agent of release 0.6.0 reports all its clients under one login.
	report := agentproto.Report{Secret: []byte("secret"), Number: 1, Lines: []byte("id=1 name=worker:x db=0 user=wiki\nid=2 name=worker:y db=0 user=blog\n")}
	wait.For(t, func() error {
		suite.Do(t, blog, "AGENT", agentproto.NameReport, string(report.Encode()))
		if names, _ := listClients(t, s.wiki); len(names) > 0 {
			t.Fatalf("wiki sees %q, which blog has reported", names)
		}
		names, _ := listClients(t, blog)
		if !slices.Equal(names, append(want["blog"], "worker:y")) {
			return fmt.Errorf("blog sees %q", names)
		}
		return nil
	})
}

// Of @dangerous, an application may run only what neither administers the cluster nor shows more than its SCAN.
func TestDangerousCommandsOfApplications(t *testing.T) {
	t.Parallel()
	s := newSharedCluster(t)
	want := strings.Fields("client|list client|no-evict config|get info keys lastsave restore role sort sort_ro")
	dangerous := suite.MustDo(t, s.leader, "ACL", "CAT", "dangerous").([]any)
	for _, user := range []string{"application", "blog"} {
		var allowed []string
		for _, r := range s.rows() {
			verdict := suite.MustDo(t, s.leader, append([]string{"ACL", "DRYRUN", user}, r.shortestLine()...)...).(string)
			if slices.Contains(dangerous, any(r.name)) && !strings.Contains(verdict, "no permissions to run") {
				allowed = append(allowed, r.name)
			}
		}
		if slices.Sort(allowed); !slices.Equal(allowed, want) {
			t.Errorf("%s may run %q, want %q", user, allowed, want)
		}
	}

	refused := func(conn *harness.Conn, lines ...string) {
		t.Helper()
		for _, line := range lines {
			if reply, err := conn.Do(strings.Fields(line)...); err == nil || !regexp.MustCompile("NOPERM|ACL permissions").MatchString(err.Error()) {
				t.Errorf("%s: got %v, %v", line, reply, err)
			}
		}
	}
	for _, server := range s.servers {
		blog := s.logIn(server, "blog")
		if got := fmt.Sprint(suite.Do(t, blog, "CONFIG", "GET", "maxmemory-po*", "databases")); got != "[databases 16 maxmemory-policy noeviction]" {
			t.Errorf("%s: CONFIG GET returns %s", server.Name, got)
		}
		refused(blog, "CONFIG GET requirepass", "CONFIG GET databases MasterAuth", "CONFIG GET *", "CONFIG GET req[u]irepass",
			"SORT blog:list BY wiki:*", "SORT_RO blog:list GET wiki:*", "SORT blog:list STORE blog:copy STORE wiki:list")
	}
	suite.MustDo(t, s.leader, "ACL", "SETUSER", "blog", "-client|list", "-config")
	refused(s.logIn(s.leader, "blog"), "CLIENT LIST", "CONFIG GET databases")
}
