//go:build long

package e2e

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// What tools ask gets the same answer at an agent as at a node.
func TestToolsAtNodeAndAgent(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	agent := suite.StartAgent(t, c, 1)
	suite.MustDo(t, agent, "CONFIG", "SET", "maxmemory", "123456789", "maxmemory-policy", "volatile-lru")
	suite.MustDo(t, agent, "SET", "k", "v")
	suite.MustDo(t, agent, "SCRIPT", "LOAD", "return 1")
	suite.Agree(t, c)
	suite.MustDo(t, agent, "SET", "brief", "v", "PX", "1")

	for _, server := range []*harness.Node{c.Nodes[0], agent} {
		for _, sections := range [][]string{nil, {"everything"}, {"Memory", "STATS", "keyspace", "replication"}} {
			wait.For(t, func() error {
				info, err := server.Info(sections...)
				got := fmt.Sprintln(info["maxmemory"], info["maxmemory_policy"], info["number_of_cached_scripts"], info["expired_keys"],
					info["role"], info["db0"], info["used_memory_dataset"] != "0", info["total_commands_processed"] != "", err)
				if want := "123456789 volatile-lru 1 1 master keys=1,expires=0,avg_ttl=0,subexpiry=0 true true <nil>\n"; got != want {
					return fmt.Errorf("INFO %v at %s: got %s, want %s", sections, server, got, want)
				}
				return nil
			})
		}
		conn := suite.DialNode(t, server)
		expect(t, conn, "CONFIG GET maxmemory-policy", "[maxmemory-policy volatile-lru]")

		// RedisInsight adds a database. The first two errors make it standalone, and the third does so for one of unknown type.
		conn = suite.DialNode(t, server)
		expect(t, conn, "client setname redisinsight-common-658a47c1------", "OK")
		expect(t, conn, "info", "*loading:0*")
		expect(t, conn, "hello", "*mode standalone*")
		expect(t, conn, "sentinel masters", "ERR unknown command 'sentinel'*")
		expect(t, conn, "cluster info", "ERR This instance has cluster support disabled")
		expect(t, conn, "cluster slots", "ERR This instance has cluster support disabled")
		expect(t, conn, "cluster nodes", "ERR This instance has cluster support disabled")
		expect(t, conn, "module list", "[]")
		expect(t, conn, "info", "*redis_version:7.4*")
		expect(t, conn, "config get databases", "[databases 16]")
		expect(t, conn, "dbsize", "1")
		expect(t, conn, "scan 0 match * count 500", "[0 [k]]")
		expect(t, conn, "sentinel sentinels mymaster", "[*") // for a database that it has saved as one of Sentinel

		conn = suite.DialNode(t, server)
		expect(t, conn, "SENTINEL MASTERS", "[*")
		expect(t, conn, "CLUSTER INFO", "*cluster_known_nodes:3*")
		expect(t, conn, "CLUSTER NODES", "*myself,master*")
		expect(t, conn, "CLIENT SETINFO lib-name SE.Redis", "OK")
		expect(t, conn, "CLUSTER NODES", "ERR This instance has cluster support disabled")
	}

	conn := suite.DialNode(t, agent)
	expect(t, conn, "INFO memory", "*agent_used_memory:*")
	expect(t, conn, "CONFIG RESETSTAT", "OK")
	expect(t, conn, "INFO stats", "*total_error_replies:0*")

	// The node counts what the agent's transactions and scripts do.
	expect(t, conn, "MULTI", "OK")
	expect(t, conn, "INCR k", "QUEUED")
	expect(t, conn, "EVAL redis.pcall('lpush','k','x') 0", "QUEUED")
	expect(t, conn, "EXEC", "[ERR value is not an integer*")
	wait.For(t, func() error {
		used, err := c.UsedBy(agent)
		if err != nil {
			return err
		}
		info, err := used.Info("commandstats")
		if got := info["cmdstat_incr"] + " " + info["cmdstat_lpush"]; !fits(got, "calls=*failed_calls=* calls=*") || strings.Contains(got, "failed_calls=0") {
			conn.Pipeline([]string{"MULTI"}, []string{"INCR", "k"}, []string{"EVAL", "redis.pcall('lpush','k','x')", "0"}, []string{"EXEC"}) // it may have failed over
			return fmt.Errorf("INCR and LPUSH at %s: %s, %v", used, got, err)
		}
		return nil
	})
}

// CLIENT LIST shows the named clients of other nodes and agents, but offers no way to hit a local client in their place.
func TestNamedClientsEverywhere(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	servers := append(slices.Clone(c.Nodes), suite.StartAgent(t, c, 1), suite.StartAgent(t, c, 2))
	workers := nameWorkers(t, servers)
	suite.DialNode(t, servers[3]).Do("PING") // unnamed
	for _, server := range servers {
		lines := awaitWorkers(t, server, "agent1 agent2 n1 n2 n3")
		for name, line := range lines {
			want := "id=0 addr=127.0.0.1:0 laddr=127.0.0.1:0 fd=-1 name=worker:* redir=-1 * owner=*:* owner-id=*"
			if remote := fits(line, want); remote == (name == server.Name) {
				t.Errorf("%s lists: %s", server, line)
			}
		}
		conn := suite.DialNode(t, server)
		expect(t, conn, "CLIENT KILL ID 0", "ERR client-id should be greater than 0")
		expect(t, conn, "CLIENT KILL ADDR 127.0.0.1:0", "0")
		expect(t, conn, "CLIENT LIST ID 0", "")
		expect(t, conn, "CLIENT LIST TYPE pubsub", "")
	}
	expect(t, workers[3], "SUBSCRIBE news", "[subscribe news 1]")
	wait.For(t, func() error {
		if list := fmt.Sprint(suite.MustDo(t, servers[4], "CLIENT", "LIST", "TYPE", "pubsub")); !fits(list, "id=0 *name=worker:agent1 *owner=agent:"+servers[3].Addr+" *") {
			return fmt.Errorf("subscribers: %s", list)
		}
		return nil
	})

	suite.MustDo(t, servers[0], "ACL", "SETUSER", "app", "on", ">pw", "+@all", "-client|list")
	suite.Agree(t, c)
	for _, server := range []*harness.Node{servers[0], servers[3]} {
		conn := suite.DialNode(t, server)
		expect(t, conn, "AUTH app pw", "OK")
		expect(t, conn, "CLIENT LIST", "NOPERM *")
	}

	// The clients of an agent outlive its node, and are listed once. Those of a dead node or agent go.
	used, err := c.UsedBy(servers[3])
	if err != nil {
		t.Fatal(err)
	}
	used.Kill()
	left := c.Others(used)
	nodes := left[0].Name + " " + left[1].Name
	awaitWorkers(t, servers[4], "agent1 agent2 "+nodes)
	workers[3].Close()
	servers[4].Kill()
	awaitWorkers(t, left[0], nodes)

	// Without a majority, a node stops calling itself a master. It does again when the majority is back.
	left[1].Kill()
	awaitRole(t, left[0], "slave")
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	awaitRole(t, left[0], "master")
}

// Nodes and agents of the previous release list only their own clients, and are left out by the others.
func TestNamedClientsWithPreviousRelease(t *testing.T) {
	t.Parallel()
	c, err := harness.New(harness.Config{Binary: suite.Binary, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	suite.EndsWith(t, c)
	c.Nodes[2].SetBinary(format2.binary(t))
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	atOld, err := c.StartAgentAt(c.Nodes[2], "--nearest", "no")
	if err != nil {
		t.Fatal(err)
	}
	defer atOld.Kill()
	old, err := c.StartAgentOf(format2.binary(t), 2)
	if err != nil {
		t.Fatal(err)
	}
	defer old.Kill()
	workers := nameWorkers(t, append(slices.Clone(c.Nodes), old))
	awaitWorkers(t, c.Nodes[0], "n1 n2")
	awaitWorkers(t, c.Nodes[2], "n3")
	awaitWorkers(t, old, "agent2")
	expect(t, workers[3], "SET k v", "OK")
	conn := suite.DialNode(t, atOld)
	expect(t, conn, "CLIENT SETNAME mine", "OK")
	expect(t, conn, "CLIENT LIST", "*name=mine *")
	expect(t, conn, "INFO memory", "*maxmemory_policy:*eviction*agent_used_memory:*")
}

// A load balancer sees no change of role while a dead or hung leader is replaced.
func TestRoleDuringFailover(t *testing.T) {
	need.Quiet(t)
	c := suite.Start(t)
	for _, fault := range []func(*harness.Node) error{(*harness.Node).Kill, (*harness.Node).Pause} {
		for _, n := range c.Nodes {
			suite.MustDo(t, n, "GET", "k") // a node that has just started counts as having had a leader once it has the users from it
		}
		leader, err := c.Leader()
		if err == nil {
			err = fault(leader)
		}
		if err != nil {
			t.Fatal(err)
		}
		wait.For(t, func() (err error) {
			for _, n := range c.Others(leader) {
				info, _ := n.Info("replication", "raft")
				if info["role"] != "master" {
					t.Fatalf("%s has the role %q", n, info["role"])
				}
				if id := info["raft_leader_id"]; id == "" || id == leader.Name {
					err = fmt.Errorf("%s has no new leader", n)
				}
			}
			return err
		})
		leader.Kill()
		if err := c.Start(); err != nil {
			t.Fatal(err)
		}
	}
}

// nameWorkers connects a client named "worker:SERVER" to each server.
func nameWorkers(t *testing.T, servers []*harness.Node) (workers []*harness.Conn) {
	for _, server := range servers {
		conn := suite.DialNode(t, server)
		suite.Do(t, conn, "CLIENT", "SETNAME", "worker:"+server.Name)
		workers = append(workers, conn)
	}
	return workers
}

// awaitWorkers waits until a server lists the workers of some servers, each once, and returns their lines.
func awaitWorkers(t *testing.T, server *harness.Node, want string) (lines map[string]string) {
	t.Helper()
	wait.For(t, func() error {
		list, err := server.Do("CLIENT", "LIST")
		lines = map[string]string{}
		for line := range strings.Lines(fmt.Sprint(list)) {
			_, rest, ok := strings.Cut(line, " name=worker:")
			name, _, _ := strings.Cut(rest, " ")
			if ok && lines[name] != "" || strings.Contains(line, " name= ") && strings.Contains(line, " owner=") {
				t.Fatalf("%s lists a client twice, or an unnamed one from elsewhere:\n%s", server, list)
			} else if ok {
				lines[name] = line
			}
		}
		if got := strings.Join(slices.Sorted(maps.Keys(lines)), " "); got != want {
			return fmt.Errorf("%s lists the workers %q, want %q; %v", server, got, want, err)
		}
		return nil
	})
	return lines
}

func awaitRole(t *testing.T, n *harness.Node, want string) {
	t.Helper()
	wait.For(t, func() error {
		info, err := n.Info("replication")
		if role, _ := n.Do("ROLE"); info["role"] != want || !fits(fmt.Sprint(role), "["+want+" *") {
			return fmt.Errorf("%s has the role %q in INFO and %v in ROLE, want %s; %v", n, info["role"], role, want, err)
		}
		return nil
	})
}

// expect sends a command whose arguments have no spaces, and checks its reply or error: see fits.
func expect(t *testing.T, conn *harness.Conn, line, want string) {
	t.Helper()
	if err := conn.Send(strings.Fields(line)...); err != nil {
		t.Fatal(err)
	}
	if got := received(conn); !fits(got, want) {
		t.Errorf("%s: got %q, want %q", line, got, want)
	}
}

func received(conn *harness.Conn) string {
	reply, err := conn.Receive()
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(reply)
}

// fits reports whether a text equals a pattern in which * stands for anything.
func fits(text, pattern string) bool {
	return regexp.MustCompile("(?s)^" + strings.ReplaceAll(regexp.QuoteMeta(pattern), `\*`, ".*") + "$").MatchString(text)
}
