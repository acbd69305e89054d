//go:build long

package e2e

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"holdfast/test/internal/holders"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// leak is a credential in the wrong hands, with the manual's steps to revoke it. The application's agent is the user "shop".
type leak struct {
	name           string
	user, password string // of the holder; without a password, its certificate names the user
	oldCA          bool   // the certificates of the holder and of the application's agent are from the CA "old"
	revoke         func(*testing.T, *lockedSite)
}

const allRights = " ~* &* +@all"

var leaks = []leak{
	{name: "a password", user: "shop", password: "first", revoke: func(t *testing.T, s *lockedSite) {
		s.run(t, "ACL SETUSER shop >second")
		s.write(t, "agent1.password", "second")
		s.write(t, "users.acl", operatorLine, "user shop on >second"+allRights)
		s.run(t, "ACL LOAD", "CLIENT KILL USER shop")
	}},
	{name: "a deleted user", user: "leaver", password: "first", revoke: func(t *testing.T, s *lockedSite) {
		s.run(t, "ACL DELUSER leaver")
	}},
	{name: "a user that the ACL file lacks", user: "leaver", password: "first", revoke: func(t *testing.T, s *lockedSite) {
		s.write(t, "users.acl", operatorLine, "user shop on >first"+allRights)
		s.run(t, "ACL LOAD")
	}},
	{name: "a disabled user", user: "leaver", password: "first", revoke: func(t *testing.T, s *lockedSite) {
		s.run(t, "ACL SETUSER leaver off", "CLIENT KILL USER leaver")
	}},
	{name: "a certificate that names a user", user: "leaver", revoke: func(t *testing.T, s *lockedSite) {
		s.run(t, "ACL DELUSER leaver")
	}},
	{name: "the password of default", user: "default", password: "first", revoke: func(t *testing.T, s *lockedSite) {
		s.run(t, "CONFIG SET requirepass second", "CLIENT KILL USER default")
	}},
	{name: "the clients' CA", user: "shop", password: "first", oldCA: true, revoke: func(t *testing.T, s *lockedSite) {
		s.issue(t, s.new, "agent1")
		s.bundle(t, "clients.crt", s.new)
	}},
}

// Each credential holds every kind of connection at the nodes, at agents and at the console, and is then revoked. No later
// session reaches the holder, and the application sees no error. TestRevocationIsPrompt in test/sim measures the time.
func TestRevokedCredentials(t *testing.T) {
	t.Parallel()
	s := newLockedSite(t)
	mustSucceed(t, s.Start())
	s.run(t, holders.LogEverything)
	storeBulk(t, s.operator(t, s.Nodes[0]))
	for _, l := range leaks {
		t.Run(l.name, func(t *testing.T) { l.test(t, s) })
	}
}

// door is a node or an agent at which a credential has connections.
type door struct {
	holders.Config
	writer holders.Do // a client of the same process that keeps its access
}

func (l leak) test(t *testing.T, s *lockedSite) {
	s.run(t, "ACL SETUSER shop reset on >first"+allRights, "ACL SETUSER leaver reset on >first"+allRights)
	ca := s.new
	if l.oldCA {
		ca = s.old
	}
	agent := s.startAgent(t, 1, "shop", "first", ca, "--http", suite.AgentHTTP(s.Cluster), "--sentinel-listen", suite.SentinelAddr(s.Cluster, 1))
	checkApplication := startApplication(t, agent)
	doors := l.doors(t, s, ca, agent)
	var held []*holders.Holder
	for _, d := range doors {
		holders.Open(t, d.Config).AwaitMark(t, d.writer)
		held = append(held, holders.Open(t, d.Config))
	}
	downloads := []download{beginSync(t, doors[0].Config), beginSync(t, doors[len(doors)-1].Config)}
	var console *consoleHolder
	if l.password != "" { // the console takes no user from a certificate
		console = holdConsole(t, s.Nodes[1], s.clientTLS(t, ca, "browser"), l.user, l.password)
		if seen := console.seeMark(t, doors[1].writer); seen != 2 {
			t.Fatalf("%d of the console's connections see a mark", seen)
		}
		downloads = append(downloads, console.beginDownload(t))
	}
	checkOtherPorts := func() {}
	if l.password != "" && !l.oldCA {
		checkOtherPorts = l.holdOtherPorts(t, s)
	}

	l.revoke(t, s)
	for i, h := range held {
		h.AwaitClosed(t)
		h.WantNoMark(t, doors[i].writer)
	}
	s.wantCutOff(t, downloads)
	if console != nil && console.seeMark(t, doors[1].writer) > 0 {
		t.Error("a marked session has arrived through the console")
	}
	checkOtherPorts()
	checkApplication()
}

// doors returns the three nodes. With a password, which is all that an agent asks for, it adds the clients of an agent that
// has the same password, and those that send AUTH to the application's agent.
func (l leak) doors(t *testing.T, s *lockedSite, ca *harness.CA, agent *harness.Node) (doors []door) {
	login, name := []string{"AUTH", l.user, l.password}, "holder"
	if l.password == "" {
		login, name = nil, l.user
	}
	for _, n := range s.Nodes {
		config := holders.Config{Name: n.Name, Dial: dialer(n.Addr, s.clientTLS(t, ca, name)), Login: login, Admin: true}
		doors = append(doors, door{config, s.operator(t, n)})
	}
	if l.password == "" || l.oldCA {
		return doors
	}
	stale := s.startAgent(t, 2, l.user, l.password, ca)
	return append(doors,
		door{holders.Config{Name: "the user of an agent", Dial: dialer(stale.Addr, nil), Admin: true, IdleStay: true}, s.operator(t, stale)},
		door{holders.Config{Name: "AUTH at an agent", Dial: dialer(agent.Addr, nil), Login: login, Admin: true}, s.operator(t, agent)})
}

// holdOtherPorts logs in at the Sentinel port and the HTTP port of the application's agent, which show no sessions. The
// returned function checks that both have locked the holder out.
func (l leak) holdOtherPorts(t *testing.T, s *lockedSite) (check func()) {
	sentinel := logIn(t, holders.Config{Dial: dialer(suite.SentinelAddr(s.Cluster, 1), nil), Login: []string{"AUTH", l.user, l.password}})
	metrics := "http://" + l.user + ":" + l.password + "@" + suite.AgentHTTP(s.Cluster) + "/metrics"
	_, err := suite.Fetch(metrics, http.StatusOK)
	mustSucceed(t, err)
	return func() {
		if _, err := io.ReadAll(sentinel); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Error("the connection to the Sentinel port is still open")
		}
		_, err := suite.Fetch(metrics, http.StatusUnauthorized)
		mustSucceed(t, err)
	}
}

// An agent that has a removed CA's certificate loses its open connections to the nodes, and with them its subscriptions.
func TestRevokedAgentCertificate(t *testing.T) {
	t.Parallel()
	s := newLockedSite(t)
	mustSucceed(t, s.Start())
	stolen := s.startAgent(t, 1, "operator", "operator", s.old)
	subscriber := suite.DialNode(t, stolen)
	suite.Do(t, subscriber, "SUBSCRIBE", "logins")
	s.bundle(t, "clients.crt", s.new)
	for _, n := range s.Nodes {
		s.awaitNoClient(t, n, "name=holdfast-agent")
	}
	suite.WaitLog(t, stolen, "cannot use a node")
	if receivers, err := s.operator(t, s.Nodes[0])("PUBLISH", "logins", "mark"); receivers != int64(0) {
		t.Errorf("the message has %v receivers: %v", receivers, err)
	}
}

// An agent leaves a node whose CA it has stopped trusting, and sends it no further session.
func TestRevokedNodeCertificate(t *testing.T) {
	t.Parallel()
	s := newLockedSite(t)
	for _, n := range s.Nodes {
		s.issue(t, s.old, n.Name)
	}
	mustSucceed(t, s.Start())
	agent := s.startAgent(t, 1, "operator", "operator", s.new, "--nearest", "no")
	checkApplication := startApplication(t, agent)
	stolen, err := s.UsedBy(agent)
	mustSucceed(t, err)
	for _, n := range s.Others(stolen) {
		s.issue(t, s.new, n.Name)
	}
	s.bundle(t, "agent1.ca", s.new)
	s.awaitNoClient(t, stolen, "name=holdfast-agent")
	checkApplication()
}

// A node whose secret or CA the others have removed gets no further session over its open connections.
func TestRevokedPeer(t *testing.T) {
	t.Parallel()
	oldSecret, newSecret := rand.Text(), rand.Text()
	for name, install := range map[string]func(t *testing.T, s *lockedSite, node string, shows *harness.CA, accepts ...*harness.CA) []string{
		"secret": func(t *testing.T, s *lockedSite, node string, shows *harness.CA, accepts ...*harness.CA) []string {
			var lines []string
			for _, version := range append([]*harness.CA{shows}, accepts...) {
				lines = append(lines, map[*harness.CA]string{s.old: oldSecret, s.new: newSecret}[version])
			}
			return []string{"--secret-file", s.write(t, node+".secret", lines...)}
		},
		"CA": func(t *testing.T, s *lockedSite, node string, shows *harness.CA, accepts ...*harness.CA) []string {
			files := s.issue(t, shows, node+"-peer")
			return []string{"--peer-cert", files[1], "--peer-key", files[3], "--peer-ca", s.bundle(t, node+".peers", accepts...)}
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newLockedSite(t)
			kept, stolen := s.Nodes[:2], s.Nodes[2]
			stolen.Flags = append(stolen.Flags, install(t, s, stolen.Name, s.old, s.old, s.new)...)
			for _, n := range kept {
				n.Flags = append(n.Flags, install(t, s, n.Name, s.new, s.old, s.new)...)
			}
			mustSucceed(t, s.Start())
			agent := s.startAgent(t, 1, "operator", "operator", s.new)
			checkApplication := startApplication(t, agent)
			before, after := rand.Text(), rand.Text()
			suite.MustDo(t, agent, "SET", "sess:"+before, "v")
			wait.Until(t, "the session on the node's disk", func() bool { return isOnDisk(stolen, before) })

			for _, n := range kept {
				install(t, s, n.Name, s.new, s.new)
			}
			for _, n := range kept {
				suite.WaitLog(t, n, "peer credentials are no longer trusted")
			}
			wait.Until(t, "the agent to use another node", func() bool {
				used, _ := s.UsedBy(agent)
				return slices.Contains(kept, used)
			})
			suite.MustDo(t, agent, "SET", "sess:"+after, "v")
			checkApplication()
			if isOnDisk(stolen, after) {
				t.Error("a marked session has arrived")
			}
		})
	}
}

func isOnDisk(n *harness.Node, mark string) (found bool) {
	filepath.WalkDir(n.Dir, func(path string, _ fs.DirEntry, _ error) error {
		content, _ := os.ReadFile(path)
		found = found || bytes.Contains(content, []byte(mark))
		return nil
	})
	return found
}

// An agent that passes its clients' commands on to the source of a migration stops doing so for a revoked password.
func TestRevokedDuringMigration(t *testing.T) {
	t.Parallel()
	source := suite.StartRedis(t)
	s := newLockedSite(t)
	mustSucceed(t, s.Start())
	s.run(t, holders.LogEverything, "ACL SETUSER shop on >first"+allRights)
	agent := s.startAgent(t, 1, "shop", "first", s.new, "--migrate-from", "redis://"+source.Addr)
	do := s.operator(t, agent)
	var held []*holders.Holder
	for _, config := range []holders.Config{{Name: "without AUTH", IdleStay: true}, {Name: "with AUTH", Login: []string{"AUTH", "shop", "first"}}} {
		config.Dial, config.Admin, config.Without = dialer(agent.Addr, nil), true, []string{"CLIENT TRACKING"}
		holders.Open(t, config).AwaitMark(t, do)
		held = append(held, holders.Open(t, config))
	}
	if keys := suite.MustDo(t, source, "DBSIZE"); keys == int64(0) {
		t.Fatal("the source has got no session")
	}
	s.run(t, "ACL SETUSER shop <first >second", "CLIENT KILL USER shop")
	for _, h := range held {
		h.AwaitClosed(t)
		h.WantNoMark(t, do)
	}
}

// While nodes and agents of an earlier release run, CLIENT KILL USER at each node revokes a password.
func TestRevokedInMixedCluster(t *testing.T) {
	t.Parallel()
	release := suite.Release(t, harness.Format7Release)
	s := newLockedSite(t)
	s.Nodes[2].SetBinary(release)
	mustSucceed(t, s.Start())
	s.run(t, holders.LogEverything, "ACL SETUSER shop on >first >second"+allRights)
	oldAgent, err := s.StartAgentOf(release, 1, "--user", "shop", "--password-file", s.write(t, "password", "second"), "--commit-timeout", "2m")
	mustSucceed(t, err)
	t.Cleanup(func() { oldAgent.Kill() })
	checkApplication := startApplication(t, oldAgent)
	doors := append(slices.Clone(s.Nodes), s.startAgent(t, 2, "shop", "second", s.new))
	var held []*holders.Holder
	for _, n := range doors {
		held = append(held, holders.Open(t, holders.Config{Name: n.Name, Dial: dialer(n.Addr, nil), Login: []string{"AUTH", "shop", "first"}, Admin: true}))
	}
	s.run(t, "ACL SETUSER shop <first")
	for _, n := range s.Nodes {
		_, err := s.operator(t, n)("CLIENT", "KILL", "USER", "shop")
		mustSucceed(t, err)
	}
	for i, h := range held {
		h.AwaitClosed(t)
		h.WantNoMark(t, s.operator(t, doors[i]))
	}
	checkApplication()
}

// A member that restarts without a snapshot and finds no majority checks logins against its ACL file.
func TestLoginBeforeFirstSnapshot(t *testing.T) {
	t.Parallel()
	s := newLockedSite(t)
	s.write(t, "users.acl", operatorLine, "user default off")
	n := s.Nodes[0]
	n.Flags = slices.DeleteFunc(n.Flags, func(word string) bool { return word == "--requirepass" || word == "first" })
	mustSucceed(t, s.Start())
	for _, n := range s.Nodes {
		mustSucceed(t, n.Kill())
	}
	mustSucceed(t, n.Start())
	mustSucceed(t, n.WaitServing(wait.Timeout))
	if reply, err := n.Do("PING"); err == nil {
		t.Errorf("without a login, PING gets %v", reply)
	}
	do := s.operator(t, n)
	_, err := do("INFO")
	mustSucceed(t, err)
	for _, command := range [][]string{{"GET", "k"}, {"MONITOR"}, {"SUBSCRIBE", "c"}, {"CLIENT", "TRACKING", "ON", "BCAST"}, {"ACL", "LIST"}} {
		if reply, err := do(command...); err == nil {
			t.Errorf("%v gets %v", command, reply)
		}
	}
}
