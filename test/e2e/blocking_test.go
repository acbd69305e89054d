//go:build long

package e2e

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// waitFor starts a client that waits for an element, and returns its answer.
func waitFor(t *testing.T, n *harness.Node, args ...string) <-chan string {
	t.Helper()
	conn, err := n.Dial()
	if err != nil {
		t.Fatal(err)
	}
	answer := make(chan string, 1)
	go func() {
		defer conn.Close()
		reply, err := conn.Do(args...)
		if err != nil {
			reply = err
		}
		answer <- fmt.Sprint(reply)
	}()
	return answer
}

// waiting returns when the cluster has so many clients that wait.
func waiting(t *testing.T, c *harness.Cluster, want int) {
	t.Helper()
	var got string
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(5 * time.Millisecond) {
		info, err := c.Nodes[0].Info("raft")
		if err != nil {
			t.Fatal(err)
		}
		if got = info["raft_waiting_clients"]; got == fmt.Sprint(want) {
			return
		}
	}
	t.Fatalf("%s clients wait, want %d", got, want)
}

// Clients at all nodes and at an agent wait for elements of a list. They are served in the order in which they came, and
// each element goes to one client. A client that has left takes nothing with it.
func TestBlockingClients(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	servers := append([]*harness.Node{suite.StartAgent(t, c, 1)}, c.Nodes...)
	var answers []<-chan string
	for i := range 12 {
		answers = append(answers, waitFor(t, servers[i%4], "BLPOP", "jobs", "0"))
		waiting(t, c, i+1)
	}
	gone, err := servers[2].Dial()
	if err != nil {
		t.Fatal(err)
	}
	go gone.Do("BLPOP", "late", "0")
	waiting(t, c, 13)
	gone.Close()
	waiting(t, c, 12)
	for i := range 12 {
		if _, err := servers[(i+1)%4].Do("RPUSH", "jobs", fmt.Sprint(i)); err != nil {
			t.Fatal(err)
		}
	}
	for i, answer := range answers {
		if got, want := <-answer, fmt.Sprintf("[jobs %d]", i); got != want {
			t.Errorf("client %d: got %s, want %s", i, got, want)
		}
	}
	if n, err := servers[0].Do("RPUSH", "late", "x"); err != nil || n != int64(1) {
		t.Fatal(n, err)
	}
	if n, err := servers[1].Do("LLEN", "late"); err != nil || n != int64(1) {
		t.Errorf("the list that nobody waits for has %v elements, %v", n, err)
	}
	begun := time.Now()
	if got := <-waitFor(t, servers[3], "BZPOPMIN", "z", "0.3"); got != "<nil>" || time.Since(begun) < 300*time.Millisecond {
		t.Errorf("got %s after %v", got, time.Since(begun))
	}
	moved := waitFor(t, servers[1], "BLMOVE", "a", "b", "LEFT", "LEFT", "0")
	chained := waitFor(t, servers[0], "BLPOP", "b", "0")
	waiting(t, c, 2)
	if _, err := servers[2].Do("LPUSH", "a", "x"); err != nil {
		t.Fatal(err)
	}
	if one, two := <-moved, <-chained; one != "x" || two != "[b x]" {
		t.Errorf("BLMOVE: %s, and who waited for that: %s", one, two)
	}
	suite.Agree(t, c)
}

// One command gives away more than the keyspace keeps for clients that ask again. All of them get their elements.
func TestLongElementsThroughAgent(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	agent := suite.StartAgent(t, c, 1)
	suite.MustDo(t, c.Nodes[0], "CONFIG", "SET", "maxmemory", "16mb")
	<-waitFor(t, agent, "BLPOP", "jobs", "1") // meanwhile the agent connects for the answers
	suite.Agree(t, c)                         // or the first node could still count that client
	var answers []<-chan string
	var elements []string
	for i := range 3 {
		answers = append(answers, waitFor(t, agent, "BLPOP", "jobs", "60"))
		elements = append(elements, strings.Repeat(fmt.Sprint(i), 1<<20))
		waiting(t, c, i+1)
	}
	suite.MustDo(t, c.Nodes[0], append([]string{"RPUSH", "jobs"}, elements...)...)
	var got []string
	for _, answer := range answers {
		got = append(got, strings.TrimSuffix(strings.TrimPrefix(<-answer, "[jobs "), "]"))
	}
	slices.Sort(got[1:]) // only the first answer has room, so the other clients lose their places in the queue
	if !slices.Equal(got, elements) {
		t.Errorf("the clients got %.40q", got)
	}
}

// Clients of agents follow a stream with XREAD while nodes die. Each sees every entry once, in order, and no error.
func TestFollowersThroughFailover(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	agents := []*harness.Node{suite.StartAgent(t, c, 1), suite.StartAgent(t, c, 2)}
	const last = "last"
	seen := make([][]string, 4)
	var followers sync.WaitGroup
	for i := range seen {
		conn, err := agents[i%2].Dial()
		if err != nil {
			t.Fatal(err)
		}
		followers.Go(func() {
			defer conn.Close()
			for id := "0"; len(seen[i]) == 0 || seen[i][len(seen[i])-1] != last; {
				reply, err := conn.Do("XREAD", "COUNT", "10", "BLOCK", "0", "STREAMS", "news", id)
				if err != nil {
					t.Errorf("follower %d: %v", i, err)
					return
				}
				for _, entry := range reply.([]any)[0].([]any)[1].([]any) {
					id = entry.([]any)[0].(string)
					seen[i] = append(seen[i], entry.([]any)[1].([]any)[1].(string))
				}
			}
		})
	}
	conn, err := agents[0].Dial()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	var want []string
	add := func(text string) {
		want = append(want, text)
		suite.Do(t, conn, "XADD", "news", "*", "text", text)
	}
	for round := range 3 {
		for i := range 50 {
			add(fmt.Sprint(round, ".", i))
			time.Sleep(time.Millisecond)
		}
		victim := nodeOf(t, c, agents[round%2])
		if err := victim.Kill(); err != nil {
			t.Fatal(err)
		}
		for i := range 50 {
			add(fmt.Sprint(round, ".", 50+i))
		}
		if err := c.Start(); err != nil {
			t.Fatal(err)
		}
	}
	add(last)
	followers.Wait()
	for i, got := range seen {
		if !slices.Equal(got, want) {
			t.Errorf("follower %d has seen %d entries, and %d were added", i, len(got), len(want))
		}
	}
}

// A queue whose workers wait at all nodes and at agents, while the leader is killed again and again. Clients of agents and
// of surviving nodes get every job once.
func TestBlockingThroughFailover(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	agents := []*harness.Node{suite.StartAgent(t, c, 1), suite.StartAgent(t, c, 2)}
	var mu sync.Mutex
	done := map[string]int{}
	stop := make(chan struct{})
	var workers sync.WaitGroup
	for i := range 10 {
		workers.Go(func() {
			conn, err := agents[i%2].Dial()
			if err != nil {
				t.Error(err)
				return
			}
			defer conn.Close()
			for {
				reply, err := conn.Do("BRPOP", "jobs", "1")
				if err != nil {
					t.Errorf("worker %d: %v", i, err)
					return
				}
				if reply != nil {
					mu.Lock()
					done[fmt.Sprint(reply.([]any)[1])]++
					mu.Unlock()
					continue
				}
				select {
				case <-stop:
					return
				default:
				}
			}
		})
	}
	jobs := 0
	push := func(d time.Duration) {
		conn, err := agents[0].Dial()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Millisecond) {
			jobs++
			suite.Do(t, conn, "LPUSH", "jobs", fmt.Sprint("job", jobs))
		}
	}
	push(watch)
	for round := range 6 {
		victim := nodeOf(t, c, agents[round%2])
		if leader, err := c.Leader(); err == nil && round%3 == 2 {
			victim = leader
		}
		if err := victim.Kill(); err != nil {
			t.Fatal(err)
		}
		push(3 * watch)
		if err := c.Start(); err != nil {
			t.Fatal(err)
		}
		push(watch)
	}
	close(stop)
	workers.Wait()
	var wrong []string
	for i := 1; i <= jobs; i++ {
		if n := done[fmt.Sprint("job", i)]; n != 1 {
			wrong = append(wrong, fmt.Sprintf("job%d: %d", i, n))
		}
	}
	t.Logf("%d jobs", jobs)
	if len(wrong) > 0 {
		t.Errorf("jobs that were not done once: %s", strings.Join(wrong, ", "))
	}
	suite.Agree(t, c)
}
