//go:build long

package e2e

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// Two of three nodes are lost under load. The third becomes a new cluster with all that it had, and
// two new nodes join it. The lost nodes come back with their disks, and are refused.
func TestRecover(t *testing.T) {
	t.Parallel()
	c := suite.Start(t, "--trailing-logs", "16")
	left, lost := c.Nodes[0], c.Nodes[1:]
	setTypes(t, left)
	sessions := setKeys(t, left, "session")
	if _, err := left.Do("SAVE"); err != nil { // the rest of the data is only in the log
		t.Fatal(err)
	}
	suite.Agree(t, c)
	values := typesOf(t, left)

	counters := startCounters(t, c)
	wantRecover(t, left, false, "stop the node first")
	for _, n := range lost {
		n.Kill()
	}
	counters.stop()
	had := counters.local(t, left)
	left.Kill()

	before := filesIn(t, left.Dir)
	out := wantRecover(t, left, true, "Nothing was changed", "n1, n2, n3; a majority is 2", "--confirm ")
	clusterID := regexp.MustCompile(`--confirm (\S+)`).FindStringSubmatch(out)[1]
	wantRecover(t, left, false, "nothing was changed", "--confirm", "another")
	wantRecover(t, left.With("--secret-file", left.Dir+"/none"), false, "nothing was changed", "secret-file: no such file", "--confirm", clusterID)
	if after := filesIn(t, left.Dir); !reflect.DeepEqual(after, before) {
		t.Fatalf("recover has changed files without --confirm:\n%v\nbefore:\n%v", after, before)
	}
	oldSecret := secretOf(t, left)
	wantRecover(t, left, true, "only member of cluster "+clusterID, "KEEP ALL OTHER NODES", "--confirm", clusterID)
	wantRecover(t, left, true, "done already", "--confirm", clusterID)
	wantRecover(t, left, false, "needs no other node")
	kept := flagOf(left, "--secret-file") + ".lost-" + clusterID
	if old, err := os.ReadFile(kept); err != nil || string(old) != oldSecret || secretOf(t, left) == oldSecret {
		t.Errorf("%s has %q, %v, want the old secret; the new one is %q", kept, old, err, secretOf(t, left))
	}

	// Its flags still name the lost nodes, and expect three nodes.
	c.Nodes = []*harness.Node{left}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	suite.WaitLog(t, left, `"action":"cluster|recover"`, `"previous":"`+clusterID+`"`, `"removed":["n`)
	if got := typesOf(t, left); !reflect.DeepEqual(got, values) {
		t.Errorf("after the recovery: %v, want %v", got, values)
	}
	conn, err := left.Dial()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for i, want := range sessions.deadlines {
		if got := suite.Do(t, conn, "PEXPIRETIME", fmt.Sprintf("session:lives:%d", i)); got != want {
			t.Fatalf("the deadline of session:lives:%d is %v, was %d", i, got, want)
		}
	}
	for i, got := range counters.local(t, left) {
		if got < had[i] || got > counters.sent[i].Load() {
			t.Errorf("counter %d is %d, the node had %d, and %d were sent", i, got, had[i], counters.sent[i].Load())
		}
	}

	for i, name := range []string{"n4", "n5"} {
		n := c.Add(name, 4+i)
		n.Flags = append(n.Flags, "--join", left.Bus)
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	wantMembers(t, c, 3)
	suite.Agree(t, c)
	if err := left.Kill(); err != nil { // the others have everything
		t.Fatal(err)
	}
	if _, err := c.Nodes[1].Do("SET", "after", "failover"); err != nil {
		t.Fatal(err)
	}
	if got := typesOf(t, c.Nodes[2]); !reflect.DeepEqual(got, values) {
		t.Errorf("after the failover: %v, want %v", got, values)
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}

	// The lost nodes return: first with the secret that they had, then with the new one.
	var old []*harness.Node
	for _, n := range lost {
		old = append(old, n.With("--secret-file", kept))
		startOld(t, old[len(old)-1])
	}
	for _, n := range old {
		suite.WaitLog(t, n, "no connection to a member", "both need the same secret")
	}
	wantMembers(t, c, 3)
	suite.Agree(t, c)
	for _, n := range old {
		n.Kill()
	}
	for _, n := range lost {
		startOld(t, n)
	}
	for _, n := range lost {
		if status, err := n.Wait(20 * time.Second); err != nil || status != 1 {
			t.Errorf("%s: status %d, %v", n.Name, status, err)
		}
		suite.WaitLog(t, n, "replaced cluster", "Keep the node's directory")
	}
	wantMembers(t, c, 3)
	suite.Agree(t, c)
	for _, n := range c.Nodes {
		if got, err := n.Do("GET", "after"); err != nil || got != "failover" {
			t.Errorf("%s: %v, %v", n.Name, got, err)
		}
	}

	// One of them joins anew.
	if err := lost[0].Wipe(); err != nil {
		t.Fatal(err)
	}
	c.Nodes = append(c.Nodes, lost[0])
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	suite.Agree(t, c) // the first node may be a follower that has yet to hear of the new member
	wantMembers(t, c, 4)
}

// recover refuses while the cluster can go on without it, and once another survivor has been recovered.
func TestRecoverAsksTheMembers(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	suite.Agree(t, c)
	a, b, left := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	id, secret := identity(t, left), filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte(secretOf(t, left)), 0o600); err != nil {
		t.Fatal(err)
	}
	left.Kill()
	wantRecover(t, left, false, "the cluster is not lost", "--confirm", id)
	a.Kill()
	wantRecover(t, left, false, "the cluster is not lost", "--confirm", id)

	if err := b.Pause(); err != nil {
		t.Fatal(err)
	}
	wantRecover(t, left, false, "a process listens at "+b.Bus, "--confirm", id) // with this node, it may be a majority
	wantRecover(t, left, true, "To go on", "--ignore", b.Bus)
	b.Kill()
	wantRecover(t, b, true, "only member", "--confirm", id)
	c.Nodes = []*harness.Node{b}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	wantRecover(t, left, false, "has already been recovered", "--confirm", id)
	left.Flags = append([]string{"--secret-file", secret}, left.Flags...) // on another host it would not have the new secret
	wantRecover(t, left, false, "a node answers at "+b.Bus, "--confirm", id)
	wantRecover(t, left, true, "To go on", "--ignore", b.Bus)
}

func TestRecoverRefuses(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	newcomer := c.Add("newcomer", 2)
	newcomer.Flags = append(newcomer.Flags, "--join", newcomer.Bus)
	if err := newcomer.Start(); err != nil {
		t.Fatal(err)
	}
	suite.WaitLog(t, newcomer, "waiting for new nodes")
	newcomer.Kill()
	wantRecover(t, newcomer, false, "never been a member")
	if err := c.Nodes[0].Stop(); err != nil {
		t.Fatal(err)
	}
	wantRecover(t, c.Nodes[0], false, "needs no other node", "--confirm", "something")
	missing := c.Add("missing", 3)
	wantRecover(t, missing, false, "there is no node in")
	if err := os.Mkdir(missing.Dir, 0o700); err != nil {
		t.Fatal(err)
	}
	wantRecover(t, missing, false, "there is no node in")
}

// wantRecover runs "holdfast recover" on a node. want has texts that it prints; flags follow them.
func wantRecover(t *testing.T, n *harness.Node, ok bool, want ...string) string {
	t.Helper()
	args := []string{"recover", "--dir", n.Dir, "--secret-file", flagOf(n, "--secret-file")}
	for i, text := range want {
		if text == "--confirm" || text == "--ignore" {
			args, want = append(args, want[i:]...), want[:i]
			break
		}
	}
	command := exec.Command(suite.Binary, args...)
	command.Env = []string{}
	out, err := command.CombinedOutput()
	if (err == nil) != ok {
		t.Fatalf("%v: %v\n%s", args, err, out)
	}
	for _, text := range want {
		if !strings.Contains(string(out), text) {
			t.Fatalf("%v: want %q in\n%s", args, text, out)
		}
	}
	return string(out)
}

func flagOf(n *harness.Node, name string) string {
	for i, flag := range n.Flags {
		if flag == name {
			return n.Flags[i+1]
		}
	}
	return ""
}

func secretOf(t *testing.T, n *harness.Node) string {
	t.Helper()
	secret, err := os.ReadFile(flagOf(n, "--secret-file"))
	if err != nil {
		t.Fatal(err)
	}
	return string(secret)
}

// filesIn returns a hash of every file in a directory.
func filesIn(t *testing.T, dir string) map[string][32]byte {
	t.Helper()
	files := map[string][32]byte{}
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			files[path] = [32]byte{}
			return err
		}
		data, err := os.ReadFile(path)
		files[path] = sha256.Sum256(data)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// valuesOfTypes has a command that writes a value of each type, and one that reads it.
var valuesOfTypes = [][2]string{
	{"SET string value", "GET string"},
	{"HSET hash f v g w", "HGETALL hash"},
	{"RPUSH list a b c", "LRANGE list 0 -1"},
	{"SADD set 3 1 2", "SMEMBERS set"},
	{"ZADD zset 1 a 2.5 b", "ZRANGE zset 0 -1 WITHSCORES"},
	{"SETBIT bitmap 1000 1", "BITCOUNT bitmap"},
	{"ACL SETUSER keeper on >pass +get ~*", "ACL GETUSER keeper"},
	{"CONFIG SET slowlog-log-slower-than 12345", "CONFIG GET slowlog-log-slower-than"},
}

func setTypes(t *testing.T, n *harness.Node) {
	t.Helper()
	for _, value := range valuesOfTypes {
		if _, err := n.Do(strings.Fields(value[0])...); err != nil {
			t.Fatalf("%s: %v", value[0], err)
		}
	}
}

func typesOf(t *testing.T, n *harness.Node) (values []string) {
	t.Helper()
	for _, value := range valuesOfTypes {
		reply, err := n.Do(strings.Fields(value[1])...)
		if err != nil {
			t.Fatalf("%s: %v", value[1], err)
		}
		values = append(values, fmt.Sprint(reply))
	}
	return values
}

// counters are clients that count, one at each node, until an error or stop.
type counters struct {
	sent    []atomic.Int64
	conns   []*harness.Conn
	clients sync.WaitGroup
}

func startCounters(t *testing.T, c *harness.Cluster) *counters {
	t.Helper()
	load := &counters{sent: make([]atomic.Int64, len(c.Nodes))}
	for i, n := range c.Nodes {
		conn, err := n.Dial()
		if err != nil {
			t.Fatal(err)
		}
		load.conns = append(load.conns, conn)
		load.clients.Go(func() {
			defer conn.Close()
			for {
				load.sent[i].Add(1)
				if _, err := conn.Do("INCR", fmt.Sprint("counter:", i)); err != nil {
					return
				}
			}
		})
	}
	deadline := time.Now().Add(time.Minute)
	for i := range load.sent {
		for ; load.sent[i].Load() < 200; time.Sleep(time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatal("the clients do not get on")
			}
		}
	}
	return load
}

// stop does not wait for replies: without a majority, they take the commit timeout.
func (l *counters) stop() {
	for _, conn := range l.conns {
		conn.Close()
	}
	l.clients.Wait()
}

// local returns the counters in a node's own memory.
func (l *counters) local(t *testing.T, n *harness.Node) (values []int64) {
	t.Helper()
	conn, err := n.Dial()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	suite.Do(t, conn, "READONLY")
	for i := range l.sent {
		var value int64
		if _, err := fmt.Sscan(fmt.Sprint(suite.Do(t, conn, "GET", fmt.Sprint("counter:", i))), &value); err != nil {
			t.Fatal(err)
		}
		values = append(values, value)
	}
	return values
}

// wantMembers checks how many nodes the first node of a cluster knows, itself included.
func wantMembers(t *testing.T, c *harness.Cluster, want int) {
	t.Helper()
	info, err := c.Nodes[0].Info("raft")
	if err != nil {
		t.Fatal(err)
	}
	if info[fmt.Sprint("raft_peer", want-2)] == "" || info[fmt.Sprint("raft_peer", want-1)] != "" {
		t.Errorf("want %d members: %v", want, info)
	}
}

func startOld(t *testing.T, n *harness.Node) {
	t.Helper()
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Kill() })
}
