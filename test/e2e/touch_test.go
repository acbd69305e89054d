//go:build long

package e2e

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

const (
	touchedTTL  = 4 * time.Second
	touchedLate = touchedTTL / 10 // by the policy
	clockError  = 100 * time.Millisecond
)

// touchedSession is a key that is prolonged all the time.
type touchedSession struct {
	key              string
	earliest, latest time.Time // when it may expire
	touches          int
	early            bool // a command has not found it
}

func (s *touchedSession) touch(conn *harness.Conn) error {
	begun := time.Now()
	reply, err := conn.Do("PEXPIRE", s.key, fmt.Sprint(touchedTTL.Milliseconds()))
	if err != nil {
		return err
	}
	s.earliest, s.latest = begun.Add(touchedTTL), time.Now().Add(touchedTTL+touchedLate)
	s.touches++
	s.early = s.early || reply != int64(1)
	return nil
}

// With the policy touch, few of the commands that prolong sessions are in the log. Sessions still expire
// on time, although the leader is killed meanwhile.
func TestSessionsAreTouched(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	leader, err := c.Leader()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := leader.Do("POLICY", "SET", "sess:", "touch", "10%"); err != nil {
		t.Fatal(err)
	}
	survivors := c.Others(leader)
	before, err := survivors[0].Index("raft_applied_index")
	if err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	var sessions []*touchedSession
	stop := make(chan struct{})
	var clients sync.WaitGroup
	for i, n := range survivors {
		conn, err := n.Dial()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		var own []*touchedSession
		for k := range 20 {
			s := &touchedSession{key: fmt.Sprintf("sess:%d:%d", i, k)}
			suite.Do(t, conn, "SET", s.key, "v", "PX", fmt.Sprint(touchedTTL.Milliseconds()))
			own = append(own, s)
		}
		sessions = append(sessions, own...)
		clients.Go(func() {
			for {
				for _, s := range own {
					if err := s.touch(conn); err != nil {
						t.Errorf("%s: %v", s.key, err)
						return
					}
				}
				select {
				case <-stop:
					return
				case <-time.After(20 * time.Millisecond):
				}
			}
		})
	}
	time.Sleep(time.Second)
	leader.Kill()
	time.Sleep(2 * touchedTTL)
	close(stop)
	clients.Wait()
	after, err := survivors[0].Index("raft_applied_index")
	if err != nil {
		t.Fatal(err)
	}
	touches := 0
	for _, s := range sessions {
		touches += s.touches
	}
	t.Logf("%d touches, %d log entries", touches, after-before)
	// Each session needs more time once in touchedLate. The other entries are those of the cluster itself.
	most := len(sessions)*int(time.Since(began)/touchedLate+2) + 100
	if after-before > uint64(most) || touches == 0 {
		t.Errorf("%d touches made %d log entries, want %d at most", touches, after-before, most)
	}
	expireOnTime(t, survivors, sessions)
	if err := leader.Start(); err != nil {
		t.Fatal(err)
	}
	suite.Agree(t, c)
}

// expireOnTime reads sessions until all have expired.
func expireOnTime(t *testing.T, nodes []*harness.Node, sessions []*touchedSession) {
	t.Helper()
	for round := 0; len(sessions) > 0; round++ {
		var left []*touchedSession
		for _, s := range sessions {
			begun := time.Now()
			value, err := nodes[round%len(nodes)].Do("GET", s.key)
			switch {
			case err != nil:
				t.Fatal(err)
			case value == nil && (s.early || time.Now().Before(s.earliest.Add(-clockError))):
				t.Errorf("%s has expired %v early", s.key, time.Until(s.earliest))
			case value == nil:
			case begun.After(s.latest.Add(clockError)):
				t.Errorf("%s is still there %v after the latest time at which it may expire", s.key, time.Since(s.latest))
			default:
				left = append(left, s)
			}
		}
		sessions = left
	}
}

// Whether it needs the log or not, a command that prolongs a key counts as a write: for permissions, for
// CLIENT PAUSE and after READONLY. If it changes nothing, it disturbs no transaction.
func TestTouchesCountAsWrites(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	conn, err := c.Nodes[0].Dial()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	suite.Do(t, conn, "POLICY", "SET", "sess:", "touch", "10%")
	suite.Do(t, conn, "SET", "sess:1", "v", "EX", "100")
	suite.Do(t, conn, "EXPIRE", "sess:1", "1000")
	suite.Agree(t, c) // a node that is behind would use the log

	suite.Do(t, conn, "WATCH", "sess:1")
	if _, err := c.Nodes[1].Do("EXPIRE", "sess:1", "1000"); err != nil {
		t.Fatal(err)
	}
	suite.Do(t, conn, "MULTI")
	suite.Do(t, conn, "EXPIRE", "sess:1", "1000")
	if got := suite.Do(t, conn, "EXEC"); fmt.Sprint(got) != "[1]" {
		t.Errorf("EXEC after a touch that changed nothing: %v", got)
	}

	suite.Do(t, conn, "READONLY")
	if _, err := c.Nodes[1].Do("DEL", "sess:1"); err != nil {
		t.Fatal(err)
	}
	if got := suite.Do(t, conn, "EXPIRE", "sess:1", "1000"); got != int64(0) {
		t.Errorf("EXPIRE of a deleted key after READONLY: %v", got)
	}

	const pause = 300 * time.Millisecond
	begun := time.Now() // the pause starts before its reply arrives
	suite.Do(t, conn, "CLIENT", "PAUSE", fmt.Sprint(pause.Milliseconds()), "WRITE")
	if suite.Do(t, conn, "EXPIRE", "sess:1", "1000"); time.Since(begun) < pause*9/10 {
		t.Errorf("EXPIRE returned after %v of a pause", time.Since(begun))
	}

	suite.Do(t, conn, "ACL", "SETUSER", "reader", "on", "nopass", "~*", "+@read")
	suite.Do(t, conn, "AUTH", "reader", "x")
	if got, err := conn.Do("EXPIRE", "sess:1", "1000"); err == nil {
		t.Errorf("EXPIRE of a user who may only read: %v", got)
	}
}

// Agents and nodes answer touches from the reads before them, and count that. An agent of the first release goes on asking its node.
func TestLocalTouchesAreCounted(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	admin := suite.DialNode(t, c.Nodes[0])
	suite.Do(t, admin, "POLICY", "SET", "sess:", "TOUCH", "50%,local")
	suite.Do(t, admin, "SET", "sess:1", "v", "EX", "100")
	suite.Do(t, admin, "EXPIRE", "sess:1", "10000")
	page := func(conn *harness.Conn) {
		expect(t, conn, "GET sess:1", "v")
		expect(t, conn, "EXPIRE sess:1 10000", "1")
	}
	counter := func(n *harness.Node, name string) (count int) {
		info, err := n.Info("everything")
		if err != nil {
			t.Fatal(err)
		}
		fmt.Sscan(info[name], &count)
		return count
	}
	for _, server := range []*harness.Node{suite.StartAgent(t, c, 1), c.Nodes[1]} {
		conn := suite.DialNode(t, server)
		wait.Until(t, "local touches at "+server.Name, func() bool {
			page(conn)
			return counter(server, "local_touches") >= 20
		})
	}
	if local := counter(c.Nodes[0], "local_touches") + counter(c.Nodes[2], "local_touches"); local != 0 {
		t.Errorf("nodes without clients have counted %d local touches", local)
	}

	old, err := c.StartAgentOf(format3.binary(t), 2)
	if err != nil {
		t.Fatal(err)
	}
	defer old.Kill()
	conn, before := suite.DialNode(t, old), counter(old, "raft_touches_without_log")
	wait.Until(t, "touches without the log through an old agent", func() bool {
		page(conn)
		return counter(old, "raft_touches_without_log") >= before+20
	})
}
