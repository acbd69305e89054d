package e2e

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"holdfast/fsm"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

const operatorPassword = "operator's"

// passwordSite is a cluster whose operator changes the passwords of the users default and app.
type passwordSite struct {
	*harness.Cluster
	t      *testing.T
	random *rand.Rand
	flags  [][]string // of each node, without those for backups
	dir    string

	history  map[string][]string // each user's passwords, with the valid one last
	inFile   map[string]string   // the passwords in the ACL file
	made     int                 // how many passwords were made
	restores int
}

func startPasswordSite(t *testing.T, seed uint64) *passwordSite {
	s := &passwordSite{t: t, random: rand.New(rand.NewPCG(seed, 0)), dir: t.TempDir(),
		history: map[string][]string{"default": {"first"}, "app": {"app's first"}}, inFile: map[string]string{"app": "app's first"}}
	var err error
	s.Cluster, err = harness.New(harness.Config{Binary: suite.Binary, Dir: t.TempDir(), Flags: []string{"--acl-file", s.path("users.acl")}})
	s.check(err)
	suite.EndsWith(t, s.Cluster)
	s.writeFile()
	for _, n := range s.Nodes {
		s.flags = append(s.flags, slices.Clip(n.Flags))
		s.setRequirePass(n, "first")
	}
	s.check(s.Start())
	return s
}

func (s *passwordSite) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *passwordSite) path(name string) string { return filepath.Join(s.dir, name) }

func (s *passwordSite) last(user string) string { return s.history[user][len(s.history[user])-1] }

func (s *passwordSite) anyNode() *harness.Node { return s.Nodes[s.random.IntN(len(s.Nodes))] }

func (s *passwordSite) setRequirePass(n *harness.Node, password string) {
	n.Env = []string{"HOLDFAST_REQUIREPASS=" + password}
}

func (s *passwordSite) writeFile() {
	text := fmt.Sprintf("user operator on #%s ~* &* +@all\n", fsm.PasswordHash(operatorPassword))
	for user, password := range s.inFile {
		text += fmt.Sprintf("user %s on #%s ~* &* +@all\n", user, fsm.PasswordHash(password))
	}
	s.check(os.WriteFile(s.path("users.acl"), []byte(text), 0o600))
}

// doAs runs a command on a new connection.
func doAs(n *harness.Node, user, password string, args ...string) (any, error) {
	conn, err := harness.Dial(n.Addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	if _, err := conn.Do("AUTH", user, password); err != nil {
		return nil, err
	}
	return conn.Do(args...)
}

// administer repeats a command until it succeeds, as an election may interrupt it.
func (s *passwordSite) administer(args ...string) {
	s.t.Helper()
	n := s.anyNode()
	wait.For(s.t, func() error {
		_, err := doAs(n, "operator", operatorPassword, args...)
		return err
	})
}

// restart kills nodes together, and starts them again.
func (s *passwordSite) restart(nodes ...*harness.Node) {
	for _, n := range nodes {
		s.check(n.Kill())
	}
	s.check(s.Start())
}

// passwordRoute replaces the password of one user by another.
type passwordRoute struct {
	name, user string
	take       func(s *passwordSite, password string)
}

func commandRoutes(user string) []passwordRoute {
	return []passwordRoute{
		{"resetpass", user, func(s *passwordSite, password string) {
			s.administer("ACL", "SETUSER", user, "resetpass", ">"+password)
		}},
		{"add and remove", user, func(s *passwordSite, password string) {
			s.administer("ACL", "SETUSER", user, ">"+password)
			s.administer("ACL", "SETUSER", user, ">"+s.last(user), "<"+s.last(user)) // adding it first makes this repeatable
		}},
		{"ACL LOAD", user, func(s *passwordSite, password string) {
			s.inFile = map[string]string{"app": s.last("app")}
			s.inFile[user] = password
			s.writeFile()
			s.administer("ACL", "LOAD")
		}},
	}
}

var passwordRoutes = slices.Concat(commandRoutes("default"), commandRoutes("app"), []passwordRoute{
	{"CONFIG SET", "default", func(s *passwordSite, password string) { s.administer("CONFIG", "SET", "requirepass", password) }},
	{"delete and create", "app", func(s *passwordSite, password string) {
		s.administer("ACL", "DELUSER", "app")
		s.administer("ACL", "SETUSER", "app", "on", ">"+password, "~*", "&*", "+@all")
	}},
	{"a rolling restart", "default", func(s *passwordSite, password string) {
		for _, n := range s.Nodes {
			s.setRequirePass(n, password)
			s.restart(n)
		}
	}},
	{"a restart of all nodes", "default", func(s *passwordSite, password string) {
		for _, n := range s.Nodes {
			s.setRequirePass(n, password)
		}
		s.restart(s.Nodes...)
	}},
	{"a restart of one node", "default", func(s *passwordSite, password string) {
		n := s.anyNode()
		s.setRequirePass(n, password)
		s.restart(n)
	}},
})

// change takes a route, and checks that an agent with the replaced password stops serving.
func (s *passwordSite) change(route passwordRoute) {
	s.check(os.WriteFile(s.path("agent.password"), []byte(s.last(route.user)), 0o600))
	agent, err := s.StartAgent(1, "--user", route.user, "--password-file", s.path("agent.password"))
	if agent != nil {
		defer agent.Kill()
	}
	s.check(err)
	wait.For(s.t, func() error {
		_, err := agent.Do("SET", "session", "ada")
		return err
	})
	s.made++
	password := fmt.Sprint("password ", s.made)
	route.take(s, password)
	s.history[route.user] = append(s.history[route.user], password)
	wait.Until(s.t, "the agent's refusal", func() bool {
		_, err := agent.Do("GET", "session")
		return err != nil && strings.HasPrefix(err.Error(), "NOAUTH")
	})
}

func (s *passwordSite) backUp() (file string) {
	s.restores++
	file = s.path(fmt.Sprint(s.restores, ".rdb"))
	s.check(os.WriteFile(s.path("operator.password"), []byte(operatorPassword), 0o600))
	runTool(s.t, suite.Binary, 0, "backup", file, "--full", "--nodes", strings.Join(s.Addrs(), ","),
		"--user", "operator", "--password-file", s.path("operator.password"))
	return file
}

// restore replaces the cluster by one from a backup. The operator then enables what the restore has withheld.
func (s *passwordSite) restore(file string) {
	for i, n := range s.Nodes {
		s.check(n.Kill())
		s.check(n.Wipe())
		n.Flags = append(s.flags[i], "--restore-from", file)
	}
	s.check(s.Start())
	s.wantNoEarlierPassword()
	s.administer("ACL", "SETUSER", "app", "on")
	s.administer("ACL", "SETUSER", "default", ">"+s.last("default"))
}

// passwordInterludes come between the changes, and must not change which passwords work.
var passwordInterludes = []struct {
	name string
	take func(s *passwordSite, earlierBackup string)
}{
	{"a crash", func(s *passwordSite, _ string) { s.restart(s.anyNode()) }},
	{"a restore with the files as they are", func(s *passwordSite, _ string) { s.restore(s.backUp()) }},
	{"an ACL LOAD without default", func(s *passwordSite, _ string) {
		s.inFile = map[string]string{"app": s.last("app")}
		s.writeFile()
		s.administer("ACL", "LOAD")
	}},
	{"a restore from before the change", func(s *passwordSite, earlierBackup string) {
		s.inFile = map[string]string{"app": s.last("app")}
		s.writeFile()
		for _, n := range s.Nodes {
			s.setRequirePass(n, s.last("default"))
		}
		s.restore(earlierBackup)
	}},
	{"a power cut", func(s *passwordSite, _ string) { s.restart(s.Nodes...) }},
	{"a new disk", func(s *passwordSite, _ string) {
		n := s.anyNode()
		s.check(n.Kill())
		s.check(n.Wipe())
		s.check(s.Start())
	}},
}

// wantNoEarlierPassword reads the hashes at every node, because a node delays its answer to each wrong password.
func (s *passwordSite) wantNoEarlierPassword() {
	s.t.Helper()
	for _, n := range s.Nodes {
		var users any
		wait.For(s.t, func() (err error) {
			users, err = doAs(n, "operator", operatorPassword, "ACL", "LIST")
			return err
		})
		listed := fmt.Sprint(users)
		for user, passwords := range s.history {
			for _, earlier := range passwords[:len(passwords)-1] {
				if strings.Contains(listed, fsm.PasswordHash(earlier)) || strings.Contains(listed, "nopass") {
					s.t.Fatalf("%s accepts %q of %s: %s", n, earlier, user, listed)
				}
			}
		}
	}
}

func (s *passwordSite) wantOnlyLastPasswords() {
	s.t.Helper()
	for user := range s.history {
		for _, n := range s.Nodes {
			wait.For(s.t, func() error {
				_, err := doAs(n, user, s.last(user), "DBSIZE")
				return err
			})
		}
	}
	s.wantNoEarlierPassword()
}

// Passwords change by every route, with restarts and restores between the changes. After each step exactly the last password
// of each user works, at nodes and through an agent.
func TestPasswordRoutes(t *testing.T) {
	t.Parallel()
	s := startPasswordSite(t, need.Seed(t))
	first := s.random.IntN(len(passwordInterludes))
	for round := range need.Count(1, 4) {
		for step, i := range s.random.Perm(len(passwordRoutes)) {
			route, interlude := passwordRoutes[i], passwordInterludes[(first+round+step)%len(passwordInterludes)]
			t.Logf("%s: %s, and then %s", route.user, route.name, interlude.name)
			earlierBackup := s.backUp()
			s.change(route)
			s.wantOnlyLastPasswords()
			interlude.take(s, earlierBackup)
			s.wantOnlyLastPasswords()
		}
	}
	for user, passwords := range s.history {
		if _, err := doAs(s.anyNode(), user, passwords[0], "PING"); err == nil || !strings.HasPrefix(err.Error(), "WRONGPASS") {
			t.Errorf("the first password of %s: got %v", user, err)
		}
	}
}

// A restore to an earlier point knows what the later backups know, and refuses rather than start without an administrator.
func TestRestoreKnowsLaterRemovals(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	users, folder := filepath.Join(dir, "users.acl"), filepath.Join(dir, "backups")
	if err := os.WriteFile(users, []byte("user app on >leaked ~* +@read\nuser blog on >blog ~* +@read\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c := newSingleNode(t, suite.Binary, "--acl-file", users, "--backup-key-file", "none")
	n := c.Nodes[0]
	flags := slices.Clip(n.Flags)
	start := func(password string, more ...string) {
		n.Flags, n.Password = append(flags, more...), password
		n.Env = []string{"HOLDFAST_REQUIREPASS=" + password}
	}
	backUp := func() string {
		out := runTool(t, suite.Binary, 0, "backups", "now", "--http", n.HTTP, "--password", n.Password)
		name, _, _ := strings.Cut(out[strings.LastIndex(out, "holdfast-"):], ",")
		return filepath.Join(folder, name)
	}
	start("old", "--backup-to", folder)
	startSingleNode(t, c).Close()
	earlier := backUp()
	suite.MustDo(t, n, "ACL", "SETUSER", "app", "resetpass", ">new")
	suite.MustDo(t, n, "ACL", "SETUSER", "blog", "off")
	suite.MustDo(t, n, "CONFIG", "SET", "requirepass", "new")
	n.Password = "new"
	backUp()

	for _, password := range []string{"old", "", "new"} {
		n.Kill()
		if err := n.Wipe(); err != nil {
			t.Fatal(err)
		}
		start(password, "--restore-from", earlier)
		if password != "new" {
			wantRefusal(t, n, "Set requirepass on all nodes")
		}
	}
	startSingleNode(t, c).Close()
	listed := fmt.Sprint(suite.MustDo(t, n, "ACL", "LIST"))
	if !strings.Contains(listed, "user app off") || !strings.Contains(listed, "user blog off") || strings.Contains(listed, fsm.PasswordHash("leaked")) {
		t.Errorf("got the users %s", listed)
	}
}
