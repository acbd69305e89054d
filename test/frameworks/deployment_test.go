//go:build long

package frameworks

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// deployment is a cluster that runs from the folders of `holdfast init`. Flags override only paths and addresses.
type deployment struct {
	*harness.Cluster
	t        *testing.T
	dir      string        // has the directory shop
	agent    *harness.Node // of the applications
	operator *harness.Node // an agent with the operator's login, because the harness speaks no TLS
	guests   int           // how many sessions crawl has stored
}

func deploy(t *testing.T) *deployment {
	dir := t.TempDir()
	c, err := harness.New(harness.Config{Binary: suite.Binary, Dir: dir})
	must(t, err)
	suite.EndsWith(t, c)
	d := &deployment{Cluster: c, t: t, dir: dir}
	for i, n := range c.Nodes {
		n.Name = fmt.Sprintf("127.0.0.%d", i+1)
		n.Addr = strings.Replace(n.Addr, "127.0.0.1", n.Name, 1)
		n.Bus = strings.Replace(n.Bus, "127.0.0.1", n.Name, 1)
		file := func(name string) string { return filepath.Join(dir, "shop", n.Name, name) }
		n.Flags = []string{"--config", file("holdfast.conf"), "--dir", n.Dir, "--http", n.HTTP, "--bus", n.Bus,
			"--secret-file", file("cluster.secret"), "--acl-file", file("users.acl"), "--tls-cert", file("node.crt"), "--tls-key", file("node.key")}
	}
	d.shell("holdfast init --out shop --hosts " + strings.Join(c.Addrs(), ","))
	must(t, c.Start())
	d.agent = d.newAgent("application/agent.conf", c.Base+9, "--http", suite.AgentHTTP(c))
	d.agent.KeepDescriptors(t)
	d.startAgent(d.agent)
	d.operator = d.newAgent("operator/cluster.conf", c.Base+8)
	d.startAgent(d.operator)
	enableSpringEvents := inGuide(t, "Spring Boot", `(?m)^    (CONFIG SET .*)`)[0]
	suite.MustDo(t, d.operator, strings.Fields(enableSpringEvents)...)
	return d
}

func (d *deployment) newAgent(config string, port int, flags ...string) *harness.Node {
	addr := fmt.Sprintf("127.0.0.1:%d", port)
	flags = append([]string{"agent", "--config", filepath.Join(d.dir, "shop", config), "--listen", addr}, flags...)
	agent := harness.NewProcess("the agent with "+config, addr, d.t.TempDir(), suite.Binary, flags...)
	d.t.Cleanup(func() {
		agent.Kill()
		if d.t.Failed() {
			d.t.Logf("log of %v:\n%s", agent, agent.Log())
		}
	})
	return agent
}

func (d *deployment) startAgent(agent *harness.Node) {
	must(d.t, agent.Start())
	must(d.t, agent.WaitServing(wait.Timeout))
}

// shell runs a line in the operator's shell.
func (d *deployment) shell(line string) {
	d.t.Helper()
	command := exec.Command("sh", "-c", `holdfast() { "$0" "$@"; }; `+line, suite.Binary)
	command.Dir = d.dir
	command.Env = harness.Environment()
	out, err := command.CombinedOutput()
	if err != nil {
		d.t.Fatalf("%s: %v\n%s", line, err, out)
	}
}

func (d *deployment) leader() *harness.Node {
	var i int
	wait.Until(d.t, "a leader", func() bool {
		info, _ := d.operator.Info("raft")
		i = slices.IndexFunc(d.Nodes, func(n *harness.Node) bool { return n.Name == info["raft_leader_id"] })
		return i >= 0
	})
	return d.Nodes[i]
}

func (d *deployment) killMajority() {
	leader := d.leader()
	must(d.t, leader.Kill())
	must(d.t, d.Others(leader)[0].Kill())
}

// releaseLocks deletes the locks that failed PHP pages have left, which saves the wait for their expiry.
func (d *deployment) releaseLocks() {
	for _, lock := range suite.MustDo(d.t, d.operator, "KEYS", "*_LOCK").([]any) {
		suite.MustDo(d.t, d.operator, "DEL", lock.(string))
	}
}

func (d *deployment) faults() []fault {
	t := d.t
	return []fault{
		{name: "killed leader", unnoticed: true, run: func(served func()) {
			must(t, d.leader().Kill())
			served()
			must(t, d.Start())
		}},
		{name: "frozen leader", unnoticed: true, run: func(served func()) {
			leader := d.leader()
			must(t, leader.Pause())
			served()
			must(t, leader.Resume())
			must(t, d.WaitReady(wait.Timeout))
		}},
		{name: "rolling restart", unnoticed: true, run: func(served func()) {
			for _, n := range d.Nodes {
				must(t, n.Stop())
				must(t, d.Start())
				served()
			}
		}},
		{name: "restarted agent", unnoticed: true, run: func(func()) {
			must(t, d.agent.Stop())
			d.startAgent(d.agent)
		}},
		{name: "killed agent", run: func(func()) {
			must(t, d.agent.Kill())
			d.startAgent(d.agent)
		}},
		{name: "restarted agent without systemd", run: func(func()) {
			must(t, d.agent.Stop())
			d.agent.DropDescriptors()
			time.Sleep(time.Second)
			d.startAgent(d.agent)
		}},
		{name: "frozen agent", run: func(func()) {
			must(t, d.agent.Pause())
			time.Sleep(15 * time.Second) // The recipes' timeouts are shorter.
			must(t, d.agent.Resume())
		}},
		{name: "no majority", run: func(func()) {
			d.killMajority()
			time.Sleep(time.Minute)
			must(t, d.Start())
		}},
	}
}
