//go:build long

package system

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/test/internal/loadgen"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// TestCompose uses docker-compose.yml like somebody who has just checked it out: up, a killed
// container, containers that come back with other addresses, down and up again. It does not run in
// parallel, because its build takes all processors.
func TestCompose(t *testing.T) {
	if os.Getenv("HOLDFAST_NO_DOCKER") != "" {
		t.Skip("HOLDFAST_NO_DOCKER is set")
	}
	docker, err := harness.OpenDocker()
	need.Met(t, "Docker", err)
	t.Cleanup(func() { check(t, docker.Close()) })
	stack, err := harness.NewStack(docker, t.TempDir())
	check(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			for _, n := range stack.Cluster.Nodes {
				t.Logf("log of %s:\n%s", n.Name, stack.Log(n.Name))
			}
		}
		check(t, stack.Close())
	})

	check(t, stack.Compose(nil, "up", "--detach"))
	check(t, stack.WaitHealthy(time.Minute))
	c := composeTest{t, stack}
	c.anyNodeAnswers()
	c.notRoot()
	suite.WaitLogin(t, stack)
	user := c.staysLoggedIn()
	c.restartAlone(user)
	c.killLeader()
	c.comeBackElsewhere()
	c.downAndUp()
	c.password()
	suite.WaitLogin(t, stack)
	user.Sees(stack.Login, "Hello ada")
	c.openToOthers()
	c.loseAllVolumes(user)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

type composeTest struct {
	*testing.T
	stack *harness.Stack
}

func (c composeTest) check(err error) {
	c.Helper()
	check(c.T, err)
}

func (c composeTest) do(n *harness.Node, args ...string) any {
	c.Helper()
	reply, err := n.Do(args...)
	if err != nil {
		c.Fatalf("%s at %s: %v", strings.Join(args, " "), n.Name, err)
	}
	return reply
}

func (c composeTest) leader() *harness.Node {
	c.Helper()
	leader, err := c.stack.Cluster.Leader()
	c.check(err)
	return leader
}

// anyNodeAnswers writes through every published port, and reads through all of them.
func (c composeTest) anyNodeAnswers() {
	for _, writer := range c.stack.Cluster.Nodes {
		c.do(writer, "SET", "from:"+writer.Name, writer.Name, "EX", "3600")
		for _, reader := range c.stack.Cluster.Nodes {
			if got := c.do(reader, "GET", "from:"+writer.Name); got != writer.Name {
				c.Errorf("set at %s: %v at %s", writer.Name, got, reader.Name)
			}
			// Clients get addresses that are valid outside the containers.
			if nodes := c.do(reader, "CLUSTER", "NODES").(string); !strings.Contains(nodes, fmt.Sprintf(" %s@16379,%s ", writer.Addr, writer.Name)) {
				c.Errorf("CLUSTER NODES at %s does not tell where %s is:\n%s", reader.Name, writer.Name, nodes)
			}
		}
	}
}

func (c composeTest) notRoot() {
	if user, err := c.stack.Inspect("n1", "{{.Config.User}} {{.HostConfig.Privileged}}"); err != nil || user != "65532:65532 false" {
		c.Errorf("the container runs as %q (%v)", user, err)
	}
}

// staysLoggedIn logs in to the application, and kills one node after the other. So it also kills the node that
// the agent uses.
func (c composeTest) staysLoggedIn() *suite.Browser {
	b := suite.NewBrowser(c.T)
	b.Submit(c.stack.Login, "user=ada", http.StatusOK)
	for i, n := range c.stack.Cluster.Nodes {
		c.check(c.stack.Compose(nil, "kill", n.Name))
		b.Sees(c.stack.Login, "Hello ada", fmt.Sprintf("since you logged in: <b>%d</b>", i+2)) // the first visit was after logging in
		c.comeBack(n)
	}
	return b
}

// restartAlone restarts the application and its agent, each without the other.
func (c composeTest) restartAlone(user *suite.Browser) {
	for _, command := range []string{"restart login", "up --detach --no-deps --force-recreate login", "restart agent"} {
		c.check(c.stack.Compose(nil, strings.Fields(command)...))
		suite.WaitLogin(c.T, c.stack)
		user.CloseIdleConnections()
		user.Sees(c.stack.Login, "Hello ada")
	}
}

// killLeader runs `docker kill` on the leader while clients of all nodes write. Clients of the
// other nodes wait, but get no error. The node comes back.
func (c composeTest) killLeader() {
	load := c.load("kill")
	time.Sleep(500 * time.Millisecond)
	leader := c.end(load, "kill")
	c.comeBack(leader)
	load.Up(leader.Addr)
	c.verify(load)
}

// comeBackElsewhere stops the leader, and gives its address to a node of another cluster. Then it
// starts the leader again.
func (c composeTest) comeBackElsewhere() {
	load := c.load("move")
	before := map[string]string{}
	for _, n := range c.stack.Cluster.Nodes {
		before[n.Name] = c.ip(n)
	}
	leader := c.end(load, "stop")
	release, err := c.stack.Occupy(before[leader.Name])
	c.check(err)
	defer func() { c.check(release()) }()

	c.comeBack(leader)
	load.Up(leader.Addr)
	if after := c.ip(leader); after == before[leader.Name] {
		c.Fatalf("%s has come back with the same address %s", leader.Name, after)
	}
	c.verify(load)
}

// downAndUp removes the containers and their network. It makes new containers in another order, so
// that every node gets an address that another node had. (The application starts after the nodes, so that it
// takes none of their addresses.)
func (c composeTest) downAndUp() {
	before := map[string]string{}
	var order []string
	for _, n := range c.stack.Cluster.Nodes {
		before[n.Name] = c.ip(n)
		order = append(order, n.Name)
	}
	slices.SortFunc(order, func(a, b string) int { return strings.Compare(before[a], before[b]) })
	c.check(c.stack.Compose(nil, "down"))
	for _, node := range append(order[1:], order[0]) {
		c.check(c.stack.Compose(nil, "up", "--detach", node))
	}
	c.check(c.stack.WaitHealthy(time.Minute))
	for _, n := range c.stack.Cluster.Nodes {
		if after := c.ip(n); after == before[n.Name] {
			c.Errorf("%s still has the address %s", n.Name, after)
		}
	}
	c.kept(c.stack.Cluster.Nodes[0].Do)
	c.verify(c.load("down"))
	c.check(c.stack.Compose(nil, "up", "--detach")) // the application and its agent
}

// password sets a password in the environment. That makes new containers for the nodes and the agent.
func (c composeTest) password() {
	c.check(c.stack.Compose([]string{"HOLDFAST_REQUIREPASS=hush"}, "up", "--detach"))
	c.check(c.stack.WaitHealthy(time.Minute))
	for _, n := range c.stack.Cluster.Nodes {
		conn, err := n.Dial()
		c.check(err)
		defer conn.Close()
		if reply, err := conn.Do("GET", "from:n1"); err == nil || !strings.HasPrefix(err.Error(), "NOAUTH") {
			c.Errorf("%s without the password: %v, %v", n.Name, reply, err)
		}
		if reply, err := conn.Do("AUTH", "hush"); reply != "OK" {
			c.Errorf("AUTH at %s: %v, %v", n.Name, reply, err)
		}
		c.kept(conn.Do)
	}
}

// openToOthers publishes the ports at another address than 127.0.0.1. The nodes start only with a
// password.
func (c composeTest) openToOthers() {
	c.check(c.stack.Compose([]string{"HOLDFAST_PUBLISH=0.0.0.0"}, "up", "--detach"))
	const want = "there is no password. Set HOLDFAST_REQUIREPASS"
	for deadline := time.Now().Add(time.Minute); !strings.Contains(c.stack.Log("n1"), want); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			c.Fatalf("n1 does not say %q:\n%s", want, c.stack.Log("n1"))
		}
	}
	if reply, err := c.stack.Cluster.Nodes[0].Do("PING"); err == nil {
		c.Errorf("PING without a password: %v", reply)
	}
	c.check(c.stack.Compose([]string{"HOLDFAST_PUBLISH=0.0.0.0", "HOLDFAST_REQUIREPASS=hush"}, "up", "--detach"))
	c.check(c.stack.WaitHealthy(time.Minute))
}

// loseAllVolumes removes the nodes' data, and runs the command that they print. The backups lie in the
// volume of the secret, which all nodes share.
func (c composeTest) loseAllVolumes(user *suite.Browser) {
	c.check(c.stack.Shell(`printf '%s\n' HOLDFAST_BACKUP_TO=/secret/backups HOLDFAST_BACKUP_KEY_FILE=none > .env && docker compose up -d`))
	c.check(c.stack.WaitHealthy(time.Minute))
	c.check(c.stack.Shell(`docker compose exec -T n1 /holdfast backups now && docker compose rm --stop --force n1 n2 n3 &&
		for n in n1 n2 n3; do docker volume rm "${COMPOSE_PROJECT_NAME}_$n"; done && docker compose up -d n1 n2 n3`))
	var printed []string
	wait.Until(c, "n1 to print a command", func() bool {
		printed = regexp.MustCompile("run `([^`]*)`").FindStringSubmatch(c.stack.Log("n1"))
		return printed != nil
	})
	c.check(c.stack.Shell(printed[1]))
	c.check(c.stack.WaitHealthy(time.Minute))
	c.kept(c.stack.Cluster.Nodes[0].Do)
	suite.WaitLogin(c.T, c.stack)
	user.Sees(c.stack.Login, "Hello ada")
}

// kept reads the keys that anyNodeAnswers has written.
func (c composeTest) kept(do func(...string) (any, error)) {
	for _, n := range c.stack.Cluster.Nodes {
		if got, err := do("GET", "from:"+n.Name); got != n.Name {
			c.Errorf("what was set at %s is %v (%v)", n.Name, got, err)
		}
		if ttl, err := do("TTL", "from:"+n.Name); err != nil || ttl.(int64) <= 0 || ttl.(int64) > 3600 {
			c.Errorf("what was set at %s has the TTL %v (%v)", n.Name, ttl, err)
		}
	}
}

// end ends the leader's container with a command of docker compose, and measures the pause at the
// other nodes. It must be much shorter than the time limit of a client.
func (c composeTest) end(load *loadgen.Load, command string) *harness.Node {
	c.Helper()
	leader := c.leader()
	load.Down(leader.Addr)
	pause, err := load.Measure(2*time.Second, func() error { return c.stack.Compose(nil, command, leader.Name) })
	c.check(err)
	c.Logf("docker %s of the leader: a pause of %v for the clients of the other nodes", command, pause)
	if pause > 5*time.Second {
		need.TooSlow(c, "a pause of %v", pause)
	}
	return leader
}

func (c composeTest) ip(n *harness.Node) string {
	c.Helper()
	ip, err := c.stack.IP(n.Name)
	c.check(err)
	return ip
}

func (c composeTest) comeBack(n *harness.Node) {
	start := time.Now()
	c.check(c.stack.Compose(nil, "start", n.Name))
	c.check(c.stack.WaitHealthy(time.Minute))
	c.Logf("%s was healthy %v after its start", n.Name, time.Since(start).Round(time.Millisecond))
}

func (c composeTest) load(prefix string) *loadgen.Load {
	return loadgen.Start(c.stack.Cluster.Addrs(), loadgen.Options{Clients: 4, Interval: time.Millisecond, Prefix: prefix})
}

// verify ends a load after a while, and checks all guarantees on all nodes.
func (c composeTest) verify(load *loadgen.Load) {
	c.Helper()
	time.Sleep(time.Second)
	c.check(load.Served(time.Minute))
	load.Stop()
	for _, n := range c.stack.Cluster.Nodes {
		findings, err := load.Verify(n.Addr)
		c.check(err)
		if findings.Bad() || findings.Writes == 0 {
			c.Fatalf("%v", findings)
		}
		if n == c.stack.Cluster.Nodes[0] {
			c.Log(findings)
		}
	}
	c.check(c.stack.Cluster.Agree())
}
