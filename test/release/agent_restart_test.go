//go:build long && linux

package release

import (
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

const (
	restartAgent = "systemctl reset-failed; systemctl restart holdfast-agent"
	upgradeAgent = "dpkg --force-confold --install /shared/old/*.deb"
)

// testAgentRestart checks docs/operate/agents.md#restart-an-agent under systemd, at the cluster of the deployment guide.
func testAgentRestart(t *testing.T, shared string) {
	socketless := buildPackage(t, shared, "0.3.0", harness.Format5Release)
	s := bootSite(t, shared)
	s.deploy(s.page("operate/deploy.md"))
	app := s.on["app1"]

	// An agent's restart closes blocked connections, which the drill would count as errors, so it gets no jobs.
	const setRights = "REDISCLI_AUTH=$(cat /root/shop/operator/operator.password) redis-cli -e -h db1 --user operator " +
		"--tls --cacert /root/shop/operator/ca.crt ACL SETUSER application "
	s.on["admin"].run(setRights + "-blpop")
	app.run("cp /usr/bin/holdfast /root/current; systemd-run --unit drill /root/current drill --nodes 127.0.0.1 --for 1h")
	app.await("redis-cli --scan", "holdfast:drill:")
	for _, script := range []string{restartAgent, upgradeAgent, "systemctl daemon-reexec; " + restartAgent} {
		app.wantPause("the drill", 3, script)
	}
	t.Log(app.run("systemctl stop drill; journalctl --sync; journalctl --output cat --unit drill", "PASS."))
	s.on["admin"].run(setRights + "+blpop")

	s.testPauses()
	testAgentFailures(app)
	testProtectedMode(app, s.on["admin"])
	testAgentRollback(app, socketless)
}

// dialAgent connects from the machine to an agent, without waiting for it to answer.
func (m machine) dialAgent(ip string) *harness.Conn {
	m.t.Helper()
	var nc net.Conn
	noError(m.t, m.Enter(func() (err error) {
		nc, err = net.Dial("tcp", ip+":6379")
		return err
	}))
	m.t.Cleanup(func() { nc.Close() })
	return harness.NewConn(nc)
}

// useAgent returns a connection that the machine's agent has answered.
func (m machine) useAgent() *harness.Conn {
	c := m.dialAgent("127.0.0.1")
	suite.Do(m.t, c, "PING")
	return c
}

// wantPause runs a script several times while a client counts, and logs the longest wait of each time.
func (m machine) wantPause(beside string, times int, script string) {
	m.t.Helper()
	c := m.useAgent()
	count := suite.Do(m.t, c, "INCR", "count").(int64)
	pauses := make([]time.Duration, times)
	for i := range pauses {
		var done atomic.Bool
		var counting sync.WaitGroup
		counting.Go(func() {
			for !done.Load() {
				begun := time.Now()
				count++
				if got, err := c.Do("INCR", "count"); got != count {
					m.t.Errorf("%s: got %v, %v, want %d", script, got, err, count)
					return
				}
				pauses[i] = max(pauses[i], time.Since(begun).Round(time.Millisecond))
			}
		})
		const pid = "$(systemctl show --value -p MainPID holdfast-agent)"
		_, err := m.try("old=" + pid + "; " + script + "; test $old != " + pid)
		done.Store(true)
		counting.Wait()
		noError(m.t, err)
	}
	slices.Sort(pauses)
	m.t.Logf("pauses beside %s in %q: %v", beside, script, pauses)
	if pauses[times-1] >= time.Second {
		need.TooSlow(m.t, "a pause beside %s took %v", beside, pauses[times-1])
	}
}

func (s site) testPauses() {
	app := s.on["app1"]
	app.wantPause("no other client", 9, restartAgent)

	deaf := app.useAgent()
	suite.Do(s.t, deaf, "SET", "large", strings.Repeat("x", 1<<20))
	fmt.Fprint(deaf, strings.Repeat("GET large\r\n", 100))
	noError(s.t, app.useAgent().Send("BLPOP", "jobs", "0"))
	suite.Do(s.t, app.useAgent(), "SUBSCRIBE", "news")
	app.wantPause("a subscriber, a blocked client and one that does not read", 1, restartAgent)

	s.on["db1"].run("systemctl kill --signal STOP holdfast")
	app.wantPause("a frozen node", 3, restartAgent)
	s.on["db1"].run("systemctl kill --signal CONT holdfast")

	var idle []*harness.Conn
	for _, count := range []int{1000, 5000} {
		for len(idle) < count {
			idle = append(idle, app.useAgent())
		}
		app.wantPause(fmt.Sprint(count, " idle connections"), 9, restartAgent)
	}
	for _, c := range idle {
		suite.Do(s.t, c, "QUIT")
		c.Close()
	}
}

func (m machine) wantClosed(c *harness.Conn) {
	m.t.Helper()
	c.SetDeadline(time.Now().Add(wait.Timeout))
	if _, err := c.Do("PING"); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		m.t.Errorf("got %v, want the end of the connection", err)
	}
}

func testAgentFailures(m machine) {
	for range 3 {
		c := m.useAgent()
		m.run("systemctl kill --signal KILL holdfast-agent")
		m.wantClosed(c)
		m.useAgent()
	}
	m.run("cp -a /etc/holdfast /root/settings")
	for _, script := range []string{
		"systemctl stop holdfast-agent",
		"echo misspelt yes >> /etc/holdfast/agent.conf; ! systemctl restart holdfast-agent",
		"echo sentinel-listen 10.0.0.99:26379 >> /etc/holdfast/agent.conf; ! systemctl restart holdfast-agent",
		"rm /usr/bin/holdfast; ! systemctl restart holdfast-agent",
	} {
		c, begun := m.useAgent(), time.Now()
		m.run(script)
		m.wantClosed(c)
		m.await("! redis-cli PING", "Connection refused")
		m.t.Logf("the sockets closed within %v of %q", time.Since(begun), script)
		m.run("cp -a /root/settings/. /etc/holdfast; install /root/current /usr/bin/holdfast; " + restartAgent)
	}
}

// testProtectedMode also has the agent listen at an address that overlaps the one in the store.
func testProtectedMode(m, other machine) {
	m.run("sed -i 's/^listen .*/listen :6379/; $a protected-mode no' /etc/holdfast/agent.conf; " + restartAgent)
	remote, local := other.dialAgent(m.IP), m.useAgent()
	suite.Do(m.t, remote, "GET", "count")
	m.run("sed -i /^protected-mode/d /etc/holdfast/agent.conf; " + restartAgent)
	m.wantClosed(remote)
	suite.Do(m.t, local, "GET", "count")
	m.run("cp -a /root/settings/. /etc/holdfast; " + restartAgent)
}

// testAgentRollback installs a release that takes no sockets: with its own unit, and then the binary alone.
func testAgentRollback(m machine, deb string) {
	for _, script := range []string{
		"dpkg --force-confold --install /shared/" + deb + "; cp /usr/bin/holdfast /root/previous",
		"systemctl stop holdfast-agent; install /root/previous /usr/bin/holdfast; systemctl start holdfast-agent",
	} {
		c := m.useAgent()
		m.run(script)
		m.wantClosed(c)
		m.run("redis-cli -e INCR count; systemctl show holdfast-agent -p NRestarts -p NFileDescriptorStore", "NRestarts=0", "NFileDescriptorStore=0")
		m.run(upgradeAgent)
		m.wantPause("no other client", 1, restartAgent)
	}
}
