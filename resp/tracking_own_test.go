package resp

import (
	"context"
	"math"
	"strings"
	"testing"
	"testing/synctest"

	"holdfast/fsm"
)

// A connection hears of its own change of the key a, and then of another client's, only if it may have an older copy.
func TestOwnChanges(t *testing.T) {
	const (
		setA  = "EVAL redis.call('SET','a',1) "
		login = "POLICY SET a USER @text; SET a ann|GET a|"
	)
	for _, test := range []struct {
		mode, pipelines string
		own, later      bool
	}{
		{"NOLOOP", "GET a|" + setA + "1 a", false, true},
		{"NOLOOP", "GET a|" + setA + "0", false, false},
		{"NOLOOP", "GET a|MULTI; " + setA + "0; EXEC", false, false},
		{"NOLOOP", "GET a|SET a 1; EVAL return 0", false, false},
		{"NOLOOP", login + "MULTI; SESSION REVOKE USER ann; EVAL return 0; EXEC", true, false},
		{"NOLOOP", "GET a; SET a 1", false, true},
		{"NOLOOP BCAST", "SET a 1; EVAL return 0", false, true},
		{"NOLOOP BCAST", "SET a 1; " + setA + "1 a", true, true},
		{"", "SET a 1; GET a", false, true},
		{"", "MULTI; SET a 1; GET a; EXEC", false, true},
		{"", "GET a|SET a 1; GET a", true, true},
		{"", "GET a; SET a 1", true, false},
		{"", "GET a; SET a 1 XX", false, true},
		{"", "GET a; SET a 1; GET a", true, true},
		{"", "SET a 1; GET a; SET a 2", true, true},
		{"", "EVAL redis.call('GET','a')redis.call('SET','a',1) 1 a", true, true},
		{"", "SORT a", false, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			_, l := serveInMemory(t, DefaultConfig(), newMemoryStore())
			client := l.dial(t)
			client.do("HELLO", "3")
			client.do(strings.Fields("CLIENT TRACKING ON " + test.mode)...)
			hears := func(pipeline string) (heard bool) {
				var commands string
				for line := range strings.SplitSeq(pipeline, ";") {
					commands += command(strings.Fields(line)...)
				}
				client.send(commands)
				synctest.Wait()
				for reply := client.do("PING"); reply != "+PONG\r\n"; reply = client.reply() {
					if reply[0] == '-' {
						t.Fatalf("%s: %q", pipeline, reply)
					}
					heard = heard || reply == invalidateA
				}
				return heard
			}
			own := false
			for pipeline := range strings.SplitSeq(test.pipelines, "|") {
				own = hears(pipeline)
			}
			l.dial(t).do("SET", "a", "other")
			if later := hears("DBSIZE"); own != test.own || later != test.later {
				t.Errorf("%+v: got %v and %v", test, own, later)
			}
		})
	}
}

// doubtingStore answers the first write of a group with UNCERTAIN, and applies it behind the next read.
type doubtingStore struct {
	*memoryStore
	server *Server
	id     fsm.RequestID
}

func (s *doubtingStore) Write(_ context.Context, group []fsm.Request, _ int) ([]fsm.Reply, error) {
	group[0].OnSend(s.id, 1)
	return []fsm.Reply{fsm.Reply("-UNCERTAIN\r\n")}, nil
}

func (s *doubtingStore) Read(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, error) {
	defer s.server.ChangedBy(math.MaxUint64, []string{"a"}, fsm.Authors{s.id}, false)
	return s.memoryStore.Read(ctx, calls, limit)
}

func TestLateOwnWrite(t *testing.T) { synctest.Test(t, testLateOwnWrite) }

func testLateOwnWrite(t *testing.T) {
	store := &doubtingStore{memoryStore: newMemoryStore(), id: fsm.RequestID{Incarnation: 2, Seq: 1}}
	server, l := serveInMemory(t, DefaultConfig(), store)
	store.server = server
	client := l.dial(t)
	client.do("HELLO", "3")
	client.do("CLIENT", "TRACKING", "ON")
	client.send("SET a 1\r\nGET a\r\n")
	client.reply()
	client.reply()
	client.want(invalidateA, "PING")
}
