//go:build long

package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

func each(c *harness.Cluster, do func(*harness.Node) error) (err error) {
	for _, n := range c.Nodes {
		err = errors.Join(err, do(n))
	}
	return err
}

// An agent waits for a majority as long as its own --commit-timeout says, and not only as long as the node that
// it uses.
func TestAgentWaitsForMajority(t *testing.T) {
	t.Parallel()
	c := suite.Start(t, "--commit-timeout", "500ms")
	agent := suite.StartAgent(t, c, 1, "--commit-timeout", "20s")
	if _, err := agent.Do("SET", "k", "v"); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		name         string
		fail, repair func() error
	}{
		{"two nodes are killed", func() error { return errors.Join(c.Nodes[0].Kill(), c.Nodes[1].Kill()) }, c.Start},
		{"all nodes are paused", func() error { return each(c, (*harness.Node).Pause) }, func() error { return each(c, (*harness.Node).Resume) }},
	} {
		if err := test.fail(); err != nil {
			t.Fatal(err)
		}
		answers := make(chan error, 4)
		commands := [][]string{{"GET", "k"}, {"EXISTS", "k"}, {"SET", "k", "v"}, {"PUBLISH", "news", "v"}}
		for _, command := range commands {
			go func() {
				_, err := agent.Do(command...)
				answers <- err
			}()
		}
		time.Sleep(1500 * time.Millisecond)
		if err := test.repair(); err != nil {
			t.Fatal(err)
		}
		for range commands {
			if err := <-answers; err != nil {
				t.Errorf("%s: %v", test.name, err)
			}
		}
	}
}

// A node that has just started does not know what the subscribers of an agent have missed. So the agent goes on at another
// node, although it prefers that one.
func TestSubscriberAvoidsNewNode(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	agent, err := c.StartAgentAt(c.Nodes[0], "--nearest", "no")
	if err != nil {
		t.Fatal(err)
	}
	defer agent.Kill()
	subscriber, err := agent.Dial()
	if err != nil {
		t.Fatal(err)
	}
	defer subscriber.Close()
	suite.Do(t, subscriber, "SUBSCRIBE", "news")
	time.Sleep(3 * time.Second) // until then, all nodes are new
	for _, message := range []string{"first", "second"} {
		if err := errors.Join(c.Start(), nodeOf(t, c, agent).Kill()); err != nil {
			t.Fatal(err)
		}
		if _, err := agent.Do("PUBLISH", "news", message); err != nil {
			t.Fatal(err)
		}
		if got := hears(t, subscriber); got != "[message news "+message+"]" {
			t.Fatalf("got %s", got)
		}
	}
}

// Clients of agents get every message and every keyspace event once, and in order, although their nodes die, and
// those of the publishers as well.
func TestMessagesOutliveNodes(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	agents := []*harness.Node{suite.StartAgent(t, c, 1), suite.StartAgent(t, c, 2)}
	if _, err := agents[0].Do("CONFIG", "SET", "notify-keyspace-events", "E$"); err != nil {
		t.Fatal(err)
	}
	var subscribers []*harness.Conn
	for _, agent := range agents {
		conn, err := agent.Dial()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		suite.Do(t, conn, "SUBSCRIBE", "news", "__keyevent@0__:incrby")
		hears(t, conn)
		suite.Do(t, conn, "PSUBSCRIBE", "new*")
		subscribers = append(subscribers, conn)
	}
	stop := make(chan struct{})
	var publishers sync.WaitGroup
	var published [2]int
	for i, agent := range agents {
		publishers.Go(func() {
			conn, err := agent.Dial()
			if err != nil {
				t.Error(err)
				return
			}
			defer conn.Close()
			for {
				select {
				case <-stop:
					return
				default:
				}
				published[i]++
				if _, err := conn.Do("PUBLISH", "news", fmt.Sprintf("%d:%d", i, published[i])); err != nil {
					t.Error(err)
				}
				if _, err := conn.Do("INCR", fmt.Sprint("counter", i)); err != nil {
					t.Error(err)
				}
			}
		})
	}
	for round := range 4 {
		time.Sleep(2 * time.Second) // a node that has just started does not know older messages
		victim := nodeOf(t, c, agents[round%2])
		if err := victim.Kill(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(watch)
		if err := c.Start(); err != nil {
			t.Fatal(err)
		}
	}
	close(stop)
	publishers.Wait()
	for _, agent := range agents {
		if _, err := agent.Do("PUBLISH", "news", "end"); err != nil {
			t.Fatal(err)
		}
	}
	for i, conn := range subscribers {
		messages, patterns, events := map[string]int{}, map[string]int{}, 0
		for ends := 0; ends < 4 || events < published[0]+published[1]; { // a node may hear late that an entry is committed
			got := hears(t, conn)
			switch {
			case strings.HasSuffix(got, " end]"):
				ends++
			case strings.Contains(got, "incrby"):
				events++
			default:
				heard, text := messages, strings.TrimSuffix(strings.TrimPrefix(got, "[message news "), "]")
				if strings.HasPrefix(got, "[pmessage") {
					heard, text = patterns, strings.TrimSuffix(strings.TrimPrefix(got, "[pmessage new* news "), "]")
				}
				from, number, _ := strings.Cut(text, ":")
				heard[from]++
				if number != fmt.Sprint(heard[from]) {
					t.Fatalf("subscriber %d: got %s, want number %d", i+1, got, heard[from])
				}
			}
		}
		if messages["0"] != published[0] || messages["1"] != published[1] || patterns["0"] != published[0] || patterns["1"] != published[1] {
			t.Errorf("subscriber %d: got %v and %v, published %v", i+1, messages, patterns, published)
		}
		if events > published[0]+published[1] {
			t.Errorf("subscriber %d: %d events of %d", i+1, events, published[0]+published[1])
		}
	}
	t.Logf("%v messages", published)
	suite.Agree(t, c)
}

// Agents that come and go leave nothing behind, also if they are killed. HOLDFAST_TEST_MANY_AGENTS says how many.
// Default: 20.
func TestAgentsLeaveNothing(t *testing.T) {
	t.Parallel()
	count := harness.Setting(t, "HOLDFAST_TEST_MANY_AGENTS", 20, strconv.Atoi)
	c := suite.Start(t)
	do := func(n *harness.Node, args ...string) {
		t.Helper()
		if _, err := n.Do(args...); err != nil {
			t.Fatal(err)
		}
	}
	do(c.Nodes[0], "SET", "k", "v")
	var before int
	wait.Until(t, "each node to record the flags of its start", func() bool {
		state := snapshotOf(t, c.Nodes[0])
		before = len(state)
		return bytes.Count(state, []byte("started-with:")) == len(c.Nodes)
	})
	for i := range count {
		agent, err := c.StartAgent(1)
		if err != nil {
			t.Fatal(err)
		}
		do(agent, "SET", "k", "v")
		do(agent, "WATCH", "k")
		if i%2 == 0 {
			err = agent.Kill()
		} else {
			err = agent.Stop()
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	full := len(snapshotOf(t, c.Nodes[0]))
	known := func() string {
		info, err := c.Nodes[1].Info("raft")
		if err != nil {
			t.Fatal(err)
		}
		return info["raft_agents"]
	}
	killed := fmt.Sprint((count + 1) / 2) // those that have ended properly are gone, as soon as the node has heard of it
	for deadline := time.Now().Add(20 * time.Second); count < 100 && known() != killed; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%s agents are known, want %s", known(), killed)
		}
	}
	for deadline := time.Now().Add(90*time.Second + time.Duration(count)*100*time.Millisecond); known() != "0"; time.Sleep(time.Second) {
		if time.Now().After(deadline) {
			t.Fatalf("%s agents are still known", known())
		}
	}
	after := len(snapshotOf(t, c.Nodes[0]))
	t.Logf("%d agents: a snapshot has %d bytes before, %d with those that were killed, %d when they are forgotten", count, before, full, after)
	if after > before+100 { // some numbers in it have become longer
		t.Errorf("a snapshot has grown from %d to %d bytes", before, after)
	}
	suite.Agree(t, c)
}

// snapshotOf makes a node take a snapshot, and returns it.
func snapshotOf(t *testing.T, n *harness.Node) (state []byte) {
	t.Helper()
	if _, err := n.Do("SAVE"); err != nil {
		t.Fatal(err)
	}
	var newest time.Time
	err := filepath.WalkDir(filepath.Join(n.Dir, "raft", "snapshots"), func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		if info, err := entry.Info(); err == nil && strings.HasSuffix(path, "state.bin") && info.ModTime().After(newest) {
			newest = info.ModTime()
			state, _ = os.ReadFile(path) // an older snapshot may just have been removed
		}
		return nil
	})
	if err != nil || len(state) == 0 {
		t.Fatalf("no snapshot of %s: %v", n.Name, err)
	}
	return state
}

// An agent logs in as the user of its application. Without a password its clients have to log in themselves, as at a
// node. Each may do what its user may do.
func TestUsersOfAgents(t *testing.T) {
	t.Parallel()
	c := suite.Start(t, "--requirepass", "first")
	for _, n := range c.Nodes {
		n.Password = "first"
	}
	admin, err := c.Nodes[0].Dial()
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	suite.Do(t, admin, "ACL", "SETUSER", "app", "on", ">pw", "~app:*", "+@all", "-@dangerous")
	file := filepath.Join(t.TempDir(), "password")
	write := func(password string) {
		if err := os.WriteFile(file, []byte(password+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("pw")
	open, closed := suite.StartAgent(t, c, 1, "--user", "app", "--password-file", file), suite.StartAgent(t, c, 2)
	dial := func(agent *harness.Node) *harness.Conn {
		conn, err := harness.Dial(agent.Addr)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		return conn
	}
	want := func(conn *harness.Conn, want string, args ...string) {
		t.Helper()
		reply, err := conn.Do(args...)
		if err != nil {
			reply = err
		}
		if got := fmt.Sprint(reply); !strings.HasPrefix(got, want) {
			t.Errorf("%v: got %s, want %s", args, got, want)
		}
	}
	app, stranger := dial(open), dial(closed)
	want(app, "app", "ACL", "WHOAMI")
	want(app, "OK", "SET", "app:k", "v")
	want(app, "NOPERM", "SET", "k", "v")
	want(app, "NOPERM", "CONFIG", "GET", "*")
	want(app, "NOPERM", "INFO")
	want(stranger, "NOAUTH", "GET", "app:k")
	want(stranger, "WRONGPASS", "AUTH", "app", "wrong")
	want(stranger, "OK", "AUTH", "app", "pw")
	want(stranger, "v", "GET", "app:k")
	want(stranger, "OK", "AUTH", "first")
	want(stranger, "OK", "SET", "k", "v")
	want(stranger, "RESET", "RESET")
	want(stranger, "NOAUTH", "GET", "k")
	suite.Do(t, admin, "ACL", "SETUSER", "reader", "on", ">pw", "~app:*", "+get") // not even CLIENT SETNAME
	want(stranger, "OK", "AUTH", "reader", "pw")
	want(stranger, "v", "GET", "app:k")
	if log := closed.Log(); strings.Contains(log, "disconnecting from node") {
		t.Errorf("a user with few rights made the agent leave its node:\n%s", log)
	}

	// The password is replaced while the agent runs.
	write("new")
	suite.Do(t, admin, "ACL", "SETUSER", "app", ">new", "<pw")
	open.Password = "first" // its own user may not run INFO
	victim := nodeOf(t, c, open)
	if err := victim.Kill(); err != nil {
		t.Fatal(err)
	}
	want(app, "v", "GET", "app:k")
	want(dial(closed), "WRONGPASS", "AUTH", "app", "pw")

	if _, err := c.Others(victim)[0].Do("ACL", "DELUSER", "app"); err != nil {
		t.Fatal(err)
	}
	if reply, err := app.Do("GET", "app:k"); err == nil {
		t.Errorf("a deleted user reads %v", reply)
	}
}

// A client that keeps copies of what it reads never keeps an old one, at a node or at an agent whose node dies.
func TestTrackedCopies(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	agent := suite.StartAgent(t, c, 1)
	stop := make(chan struct{})
	var writers sync.WaitGroup
	for i := range 2 {
		writers.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				if _, err := agent.Do("INCR", fmt.Sprint("k", i)); err != nil {
					t.Error(err)
				}
			}
		})
	}
	type reader struct {
		*harness.Conn
		copies map[string]string
	}
	var readers []*reader
	victims := []*harness.Node{nodeOf(t, c, agent)}
	for _, n := range c.Nodes {
		if n != victims[0] {
			victims = append(victims, n)
		}
	}
	survivor := victims[2]
	for _, server := range []*harness.Node{agent, survivor} {
		conn, err := server.Dial()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		suite.Do(t, conn, "HELLO", "3")
		readers = append(readers, &reader{conn, map[string]string{}})
	}
	// ask returns the reply, after the messages before it.
	ask := func(r *reader, args ...string) any {
		t.Helper()
		if err := r.Send(args...); err != nil {
			t.Fatal(err)
		}
		for {
			reply, err := r.Receive()
			if err != nil {
				t.Fatal(err)
			}
			push, ok := reply.(harness.Push)
			if !ok {
				return reply
			}
			if keys, ok := push[1].([]any); ok {
				for _, key := range keys {
					delete(r.copies, fmt.Sprint(key))
				}
			} else {
				clear(r.copies)
			}
		}
	}
	for _, r := range readers {
		ask(r, "CLIENT", "TRACKING", "ON")
	}
	hits := 0
	read := func(d time.Duration) {
		for end := time.Now().Add(d); time.Now().Before(end); {
			for _, r := range readers {
				for _, key := range []string{"k0", "k1"} {
					if _, ok := r.copies[key]; ok {
						hits++
					} else {
						r.copies[key] = fmt.Sprint(ask(r, "GET", key))
					}
				}
				ask(r, "PING")
			}
		}
	}
	for _, victim := range victims[:2] {
		read(watch)
		if err := victim.Kill(); err != nil {
			t.Fatal(err)
		}
		read(3 * watch)
		if err := c.Start(); err != nil {
			t.Fatal(err)
		}
	}
	close(stop)
	writers.Wait()
	for i, r := range readers {
		wait.For(t, func() error { // a follower hears late what is committed
			ask(r, "PING")
			for key, kept := range r.copies {
				if now, err := agent.Do("GET", key); err != nil || now != kept {
					return fmt.Errorf("reader %d keeps %s=%s, but it is %v, %v", i, key, kept, now, err)
				}
			}
			return nil
		})
	}
	t.Logf("%d reads from copies", hits)
}

// The cluster is built anew at the same addresses, with a shorter log than the one that the agent registered in.
func TestAgentOutlivesCluster(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	for range 30 {
		if _, err := c.Nodes[0].Do("INCR", "n"); err != nil {
			t.Fatal(err)
		}
	}
	agent := suite.StartAgent(t, c, 1)
	if _, err := agent.Do("INCR", "n"); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(each(c, (*harness.Node).Kill), each(c, (*harness.Node).Wipe), c.Start()); err != nil {
		t.Fatal(err)
	}
	if n, err := agent.Do("GET", "n"); n != nil || err != nil { // a write into a connection that is dead would be uncertain
		t.Errorf("got %v, %v", n, err)
	}
	if n, err := agent.Do("INCR", "n"); n != int64(1) {
		t.Errorf("got %v, %v; want 1", n, err)
	}
	suite.WaitLog(t, agent, "a new cluster has replaced the old one")
}
