package e2e

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// field returns the value of a name in a reply that alternates names and values.
func field(pairs any, name string) any {
	list := pairs.([]any)
	return list[slices.Index(list, any(name))+1]
}

// shardViews returns what each reply of a server says of the shard: the primary's address, and then those of the replicas, sorted.
// The replies that only know the server's own role give that in roles.
func shardViews(server *harness.Node) (views map[string][]string, roles map[string]string, err error) {
	conn, err := server.Dial()
	if err != nil {
		return nil, nil, err
	}
	defer conn.Close()
	var commands [][]string
	for _, line := range []string{"CLUSTER SLOTS", "CLUSTER SHARDS", "CLUSTER NODES", "CLUSTER INFO", "INFO", "HELLO 2", "ROLE", "SENTINEL MASTER mymaster"} {
		commands = append(commands, strings.Fields(line))
	}
	replies, err := conn.Pipeline(commands...)
	for _, reply := range replies {
		if refusal, ok := reply.(harness.Error); ok {
			err = refusal
		}
	}
	if err != nil {
		return nil, nil, err
	}
	views, roles = map[string][]string{}, map[string]string{}
	note := func(reply string, primary bool, host, port any) {
		address := fmt.Sprint(host, ":", port)
		if !primary {
			address = "replica " + address
		}
		views[reply] = append(views[reply], address)
		slices.Sort(views[reply])
	}
	ranges, shards := replies[0].([]any), replies[1].([]any)
	if got := fmt.Sprint(len(ranges), ranges[0].([]any)[:2], len(shards), field(shards[0], "slots")); got != "1 [0 16383] 1 [0 16383]" {
		return nil, nil, fmt.Errorf("ranges and shards: %s", got)
	}
	for i, node := range ranges[0].([]any)[2:] {
		note("SLOTS", i == 0, node.([]any)[0], node.([]any)[1])
	}
	for _, node := range field(shards[0], "nodes").([]any) {
		if field(node, "health") == "online" {
			note("SHARDS", field(node, "role") == "master", field(node, "endpoint"), field(node, "port"))
		}
	}
	for line := range strings.Lines(replies[2].(string)) {
		words := strings.Fields(line)
		host, port, _ := strings.Cut(strings.TrimSuffix(words[1], "@0"), ":")
		if !strings.Contains(words[2], "fail") {
			note("NODES", words[len(words)-1] == "0-16383", host, port)
		}
		if role, ok := strings.CutPrefix(words[2], "myself,"); ok {
			roles["NODES"] = role
		}
	}
	info := replies[3].(string) + replies[4].(string)
	for _, line := range []string{"cluster_state:ok", "cluster_slots_ok:16384", "cluster_size:1", "redis_mode:cluster", "# Cluster\r\ncluster_enabled:1"} {
		if !strings.Contains(info, line) || field(replies[5], "mode") != "cluster" {
			return nil, nil, fmt.Errorf("want %q and the mode cluster, got %q and %v", line, info, replies[5])
		}
	}
	_, role, _ := strings.Cut(info, "\nrole:")
	roles["INFO"] = strings.Fields(role)[0]
	roles["HELLO"] = strings.Replace(field(replies[5], "role").(string), "replica", "slave", 1)
	roles["ROLE"] = replies[6].([]any)[0].(string)
	note("SENTINEL", true, field(replies[7], "ip"), field(replies[7], "port"))
	views["SENTINEL"] = append(views["SENTINEL"], views["SLOTS"][1:]...)
	return views, roles, nil
}

// waitShard waits until all replies of some servers describe a shard of exactly these.
func waitShard(t *testing.T, primary *harness.Node, servers ...*harness.Node) {
	t.Helper()
	want := []string{primary.Addr}
	for _, server := range servers {
		if server != primary {
			want = append(want, "replica "+server.Addr)
		}
	}
	slices.Sort(want)
	for _, server := range servers {
		wait.For(t, func() error {
			views, roles, err := shardViews(server)
			for reply, view := range views {
				if !slices.Equal(view, want) {
					err = errors.Join(err, fmt.Errorf("%s at %s says %v, want %v", reply, server, view, want))
				}
			}
			for reply, role := range roles {
				if (role == "master") != (server == primary) {
					err = errors.Join(err, fmt.Errorf("%s at %s says %s", reply, server, role))
				}
			}
			return err
		})
	}
}

// After each kill, restart and failover, all replies of all nodes name the leader as the primary and the living as replicas. Agents
// describe themselves by their own mode.
func TestEmulatedCluster(t *testing.T) {
	t.Parallel()
	c := suite.Start(t, "--cluster-mode", "emulated")
	emulating, plain := suite.StartAgent(t, c, 1, "--cluster-mode", "emulated"), suite.StartAgent(t, c, 2)
	random := rand.New(rand.NewPCG(need.Seed(t), 0))
	for i := range need.Count(4, 20) {
		n := c.Nodes[random.IntN(len(c.Nodes))]
		living := c.Nodes
		if i%2 == 0 {
			must(t, n.Kill())
			living = c.Others(n)
		} else {
			wait.For(t, func() error {
				if leader, err := c.Leader(); err != nil || leader == n {
					return err
				}
				_, err := n.Do("CLUSTER", "FAILOVER")
				return err
			})
		}
		leader, err := c.Leader(c.Others(living...)...)
		must(t, err)
		waitShard(t, leader, living...)
		waitShard(t, emulating, emulating)
		for _, server := range append(slices.Clone(living), emulating) {
			suite.MustDo(t, server, "MSET", "a", "1", "b", "2") // two slots
		}
		wantReplyError(t, plain, "ERR This instance has cluster support disabled", "CLUSTER", "SLOTS")
		if info, err := plain.Info(); err != nil || info["redis_mode"] != "standalone" || info["cluster_enabled"] != "0" || info["role"] != "master" {
			t.Errorf("the plain agent says %v, %v", info, err)
		}
		must(t, c.Start())
	}
	wantReplyError(t, c.Nodes[0], "ERR This subcommand is not supported", "CLUSTER", "ADDSLOTS", "1")
	for agent, want := range map[*harness.Node]string{plain: "no", emulating: "yes"} {
		if got := field(suite.MustDo(t, agent, "CONFIG", "GET", "cluster-*"), "cluster-enabled"); got != want {
			t.Errorf("cluster-enabled at %v is %v, want %s", agent, got, want)
		}
	}
}

// Without a majority, READONLY alone gets no stale value, and a node names no primary, so that its clients ask another.
func TestEmulatedClusterWithoutMajority(t *testing.T) {
	t.Parallel()
	c := suite.Start(t, "--cluster-mode", "emulated", "--commit-timeout", "1s")
	left, agent := c.Nodes[0], suite.StartAgent(t, c, 1)
	wait.For(t, func() error { _, err := left.Do("SET", "k", "v"); return err })
	suite.Agree(t, c)
	conn := suite.DialNode(t, left)
	suite.Do(t, conn, "READONLY")
	for _, n := range c.Others(left) {
		must(t, n.Kill())
	}
	if value, err := conn.Do("GET", "k"); err == nil || !strings.HasPrefix(err.Error(), "CLUSTERDOWN") {
		t.Errorf("after READONLY: got %v, %v, want CLUSTERDOWN", value, err)
	}
	suite.Do(t, conn, "READONLY", "STALE")
	if value := suite.Do(t, conn, "GET", "k"); value != "v" {
		t.Errorf("after READONLY STALE: got %v", value)
	}
	wait.Until(t, "the state fail", func() bool {
		return strings.Contains(suite.Do(t, conn, "CLUSTER", "INFO").(string), "cluster_state:fail")
	})
	for _, form := range []string{"SLOTS", "SHARDS", "NODES"} {
		wantReplyError(t, left, "CLUSTERDOWN", "CLUSTER", form)
	}
	wait.Until(t, "the node to name no master", func() bool {
		return suite.Do(t, conn, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster") == nil
	})
	wait.Until(t, "the agent to miss the quorum", func() bool {
		_, err := agent.Do("SENTINEL", "CKQUORUM", "mymaster")
		return err != nil
	})
}

// masters returns the names and ports in a server's SENTINEL MASTERS.
func masters(t *testing.T, server *harness.Node) (names []string, port string) {
	for _, master := range suite.MustDo(t, server, "SENTINEL", "MASTERS").([]any) {
		names, port = append(names, field(master, "name").(string)), field(master, "port").(string)
	}
	return names, port
}

// Names and databases from the flags of single nodes become the cluster's, and stay when no node has the flags any more.
func TestStartParameters(t *testing.T) {
	t.Parallel()
	c := clusterOf(t, harness.Config{Binary: suite.Binary})
	plain := len(c.Nodes[0].Flags)
	c.Nodes[0].Flags = append(c.Nodes[0].Flags, "--sentinel-names", "shop-sessions,carts", "--databases", "64")
	c.Nodes[1].Flags = append(c.Nodes[1].Flags, "--sentinel-names", "blog", "--databases", "32")
	must(t, c.Start())
	want := []string{"mymaster", "blog", "carts", "shop-sessions"}
	waitNames := func(servers ...*harness.Node) {
		t.Helper()
		for _, server := range servers {
			wait.Until(t, fmt.Sprint(server, " to list ", want), func() bool {
				names, _ := masters(t, server)
				return slices.Equal(names, want)
			})
		}
	}
	waitNames(c.Nodes...)
	wait.For(t, func() error { _, err := c.Nodes[2].Do("SELECT", "63"); return err })
	for _, n := range c.Nodes {
		must(t, n.Kill())
		n.Flags = n.Flags[:plain]
	}
	must(t, c.Start())
	waitNames(c.Nodes...)
	agent := suite.StartAgent(t, c, 1)
	if names, port := masters(t, agent); !slices.Equal(names, want) || !strings.HasSuffix(agent.Addr, ":"+port) {
		t.Errorf("a new agent at %s lists %v at port %s, want %v at its own", agent.Addr, names, port, want)
	}
	suite.MustDo(t, agent, "SELECT", "63")

	suite.MustDo(t, c.Nodes[2], "CONFIG", "SET", "sentinel-names", "blog wiki")
	want = []string{"mymaster", "blog", "wiki"}
	waitNames(append(c.Others(), agent)...)
	wantReplyError(t, agent, "ERR CONFIG SET failed", "CONFIG", "SET", "sentinel-names", `"blog"`)
}
