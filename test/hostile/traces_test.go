//go:build long

package hostile

import (
	_ "embed"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

var (
	//go:embed lua/reach.lua
	reach string
	//go:embed lua/inventory.lua
	inventory string
	//go:embed lua/probe.lua
	probe string
)

// runners is how many clients send scripts to a node at the same time.
const runners = 8

// No script leaves anything behind for the next one. The scripts of traces try to, and a probe calls
// each function that a script can reach with everything that a script can reach. Afterwards, a
// script sees on every node what the first script of a new node sees. Without HOLDFAST_HOSTILE there is one node.
func TestTraces(t *testing.T) {
	want := look(t, newCluster(t, 1), 1)[0].text
	nodes := 1
	if harness.Setting(t, "HOLDFAST_HOSTILE", 0, strconv.Atoi) > 0 {
		nodes = 3
	}
	c := newCluster(t, nodes)
	leave := func(name string, scripts ...[]string) {
		clean := t.Run(name, func(t *testing.T) {
			for i, script := range scripts {
				everywhere(c, 2, func(conn *harness.Conn) { conn.Do(append([]string{"EVAL_RO"}, script...)...) })
				reply, err := c.Nodes[i%nodes].Do(append([]string{"EVAL"}, script...)...)
				t.Logf("%s: %s", strings.Join(script[3:], ""), describe(reply, err))
			}
			compare(t, c, want, 1)
		})
		if !clean { // the next scripts get nodes without traces
			c.Close()
			c = newCluster(t, nodes)
		}
	}
	for _, attack := range traces {
		leave(attack.name, []string{attack.script(attack.size), "1", "inventory"})
	}
	for _, functions := range functions(t, want) {
		var probes [][]string
		for _, name := range functions {
			probes = append(probes, []string{reach + probe, "1", "inventory", name})
		}
		leave("functions like "+functions[0], probes...)
	}
	compare(t, c, want, runners)
}

// functions returns the names of all functions in an inventory, by the table that they are in.
func functions(t *testing.T, inventory string) [][]string {
	libraries, count := map[string][]string{}, 0
	for line := range strings.Lines(inventory) {
		if name, kind, _ := strings.Cut(line, "\t"); strings.HasPrefix(kind, "string function") {
			library := name[:max(0, strings.LastIndexByte(name, '.'))]
			libraries[library] = append(libraries[library], name)
			count++
		}
	}
	if count < 50 {
		t.Fatalf("scripts reach only %d functions: %v", count, libraries)
	}
	return slices.SortedFunc(maps.Values(libraries), slices.Compare)
}

// compare checks that scripts on all nodes see what they should.
func compare(t *testing.T, c *harness.Cluster, want string, reads int) {
	t.Helper()
	for _, seen := range look(t, c, reads) {
		if left := difference(want, seen.text); left != "" {
			t.Errorf("the next script at %s sees:\n%s", seen.where, left)
		}
	}
}

func newCluster(t *testing.T, nodes int) *harness.Cluster {
	c, err := harness.New(harness.Config{Binary: suite.Binary, Dir: t.TempDir(), Nodes: nodes, Flags: []string{"--digest-interval", "0"}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	suite.MustDo(t, c.Nodes[0], "CONFIG", "SET", "script-max-instructions", "30000000")
	return c
}

// sight is what a script saw.
type sight struct{ where, text string }

// look takes the inventory at every node: in a script that writes, which every node runs, and in
// some scripts at the same time that only read.
func look(t *testing.T, c *harness.Cluster, reads int) (all []sight) {
	t.Helper()
	if _, err := c.Nodes[0].Do("EVAL", reach+inventory, "1", "inventory"); err != nil {
		t.Fatal(err)
	}
	if err := c.Agree(); err != nil {
		t.Error(err)
	}
	var mu sync.Mutex
	see := func(conn *harness.Conn, how string, args ...string) {
		conn.Do("READONLY") // the node itself has to reply, not the leader
		reply, err := conn.Do(args...)
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			t.Errorf("%s: %v", args[0], err)
		}
		all = append(all, sight{fmt.Sprintf("%v that %s", conn.RemoteAddr(), how), fmt.Sprint(reply)})
	}
	everywhere(c, 1, func(conn *harness.Conn) { see(conn, "writes", "GET", "inventory") })
	everywhere(c, reads, func(conn *harness.Conn) { see(conn, "reads", "EVAL_RO", reach+inventory, "1", "inventory") })
	return all
}

// everywhere runs a function with some connections to each node, at the same time.
func everywhere(c *harness.Cluster, conns int, use func(*harness.Conn)) {
	var done sync.WaitGroup
	for _, n := range c.Nodes {
		for range conns {
			done.Go(func() {
				if conn, err := n.Dial(); err == nil {
					defer conn.Close()
					conn.SetDeadline(time.Now().Add(serveTimeout))
					use(conn)
				}
			})
		}
	}
	done.Wait()
}

// difference returns some lines that are only in one of two texts.
func difference(want, got string) string {
	var lines []string
	only := func(sign, in, missing string) {
		others := map[string]bool{}
		for line := range strings.Lines(missing) {
			others[line] = true
		}
		for line := range strings.Lines(in) {
			if !others[line] && len(lines) < 10 {
				lines = append(lines, fmt.Sprintf("%s %q", sign, line))
			}
		}
	}
	only("+", got, want)
	only("-", want, got)
	return strings.Join(lines, "\n")
}
