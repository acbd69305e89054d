package sim

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/resp"
)

// atBoth runs a test at an agent and at a node, with a touch policy for the prefix s:. dial connects there.
func atBoth(t *testing.T, policy string, test func(t *testing.T, s *street, server *resp.Server, dial func() *respClient)) {
	for _, where := range []string{"agent", "node"} {
		t.Run(where, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				inStreet(t, 1, func(s *street) {
					s.admin("POLICY", "SET", "s:", "TOUCH", policy)
					server, ip := s.agent.server, s.agent.ip
					if where == "node" {
						server, ip = s.leader().alive().server, s.leader().setupNow().ip
					}
					var conns crowd
					defer conns.stop()
					test(t, s, server, func() *respClient {
						c := s.dial(ip)
						c.do("AUTH", "shop", "first")
						conns.conns = append(conns.conns, c)
						return c
					})
				})
			})
		})
	}
}

// fillSessions leaves the sessions s:1 to s:20 and the hash s:h with 1000 s and some slack. It then waits until every node and agent
// knows all, and no grant is left.
func (s *street) fillSessions() {
	c := s.dialAdmin()
	defer c.close()
	c.pipeline("FLUSHALL; HSET s:h f v; EXPIRE s:h 1; EXPIRE s:h 1000;" + forSessions("SET s:# v EX 1; EXPIRE s:# 1000;"))
	time.Sleep(3 * time.Second)
}

// forSessions repeats commands for the 20 sessions.
func forSessions(commands string) (all string) {
	for i := range 20 {
		all += strings.ReplaceAll(commands, "#", fmt.Sprint(i+1))
	}
	return all
}

// pipeline sends commands that are separated by semicolons at once. It returns the replies, and of errors the codes.
func (c *respClient) pipeline(commands string) string {
	lines := strings.Split(strings.TrimSuffix(commands, ";"), ";")
	for _, line := range lines {
		c.AddWords(strings.Fields(line)...)
	}
	c.Flush()
	var replies []string
	for range lines {
		reply, err := c.within(3 * deadline)
		if err != nil {
			reply, _, _ = strings.Cut(err.Error(), " ")
		}
		replies = append(replies, reply)
	}
	return strings.Join(replies, " ")
}

// Which touches are local. The steps of a case are pipelines of one connection, or with "other:" of another one at the same server,
// and with "far:" at another node. want has the replies to the last one.
func TestWhichTouchesAreLocal(t *testing.T) {
	const touch = "|EXPIRE s:1 1000"
	atBoth(t, "10%,local", func(t *testing.T, s *street, server *resp.Server, dial func() *respClient) {
		s.admin("ACL", "SETUSER", "writer", "on", "nopass", "%W~*", "+@all")
		s.admin("ACL", "SETUSER", "reader", "on", "nopass", "~*", "+@read", "+psetex")
		s.admin("ACL", "SETUSER", "saver", "on", "nopass", "~s:*", "+get", "+set")
		s.admin("ACL", "SETUSER", "viewer", "on", "nopass", "%R~s:*", "+@all")
		far := s.dial(s.others(s.leader())[0].setupNow().ip)
		defer far.close()
		far.do("AUTH", adminPassword)
		for _, test := range []struct {
			name, steps, want string
			local             int64
		}{
			{"Express", "GET s:1" + touch, "1", 1},
			{"Flask", "GET s:1|SET s:1 v EX 1000", "OK", 1},
			{"ASP.NET", "HMGET s:h f g|EXPIRE s:h 1000|HMGET s:h f|EXPIRE s:h 1000", "1", 2},
			{"Spring", "HGETALL s:h|EXISTS s:h|HMSET s:h at 1|PEXPIREAT s:h SOON", "1", 1},
			{"Spring after a logout", "HGETALL s:h|far:DEL s:h|HMSET s:h at 1|PEXPIREAT s:h SOON|TTL s:h", "1000", 0},
			{"a pool", "GET s:1|other:EXPIRE s:1 1000", "1", 1},
			{"many requests on one connection", forSessions("GET s:#;") + "|" + forSessions("EXPIRE s:# 1000;"), forSessions("1 "), 20},
			{"among real saves", "GET s:1; SET s:2 w EX 1000; GET s:3; SET s:4 w EX 1000; GET s:5|" +
				"EXPIRE s:1 1000; SET s:3 w EX 1000; GET s:3; EXPIRE s:5 1000; GET s:6", "1 OK w 1 v", 2},
			{"the relaxation", "GET s:1|far:DEL s:1|SET s:1 v EX 1000; EXISTS s:1", "OK 0", 1},
			{"a changed value", "GET s:1|SET s:1 w EX 1000|GET s:1", "w", 0},
			{"more time", "GET s:1|EXPIRE s:1 2000|TTL s:1", "2200", 0},
			{"less time", "GET s:1|EXPIRE s:1 10|TTL s:1", "10", 0},
			{"another database", "GET s:1|SELECT 1" + touch, "0", 0},
			{"a deletion", "GET s:1|other:DEL s:1" + touch, "0", 0},
			{"one in the same pipeline", "GET s:1|DEL s:1; EXPIRE s:1 1000", "1 0", 0},
			{"one behind the read", "GET s:1; DEL s:1" + touch, "0", 0},
			{"a transaction", "GET s:1|other:MULTI; DEL s:1; EXEC" + touch, "0", 0},
			{"a script", "GET s:1|other:EVAL redis.call('del','s:1') 0" + touch, "0", 0},
			{"a flush", "GET s:1|other:FLUSHALL" + touch, "0", 0},
			{"a move to this database", "GET s:1|other:SELECT 1; SET s:1 w; COPY s:1 s:1 DB 0 REPLACE|SET s:1 v EX 1000|GET s:1", "v", 0},
			{"a blocking command", "GET s:1|far:DEL s:1; RPUSH l x|other:BLMOVE l s:1 LEFT LEFT 1" + touch + "|TTL s:1", "1000", 0},
			{"a change of the policies", "GET s:1|other:POLICY SET cache: EVICT first" + touch, "1", 0},
			{"a later read", "GET s:1|far:SET s:1 w EX 1000|other:MGET s:1|SET s:1 v EX 1000|GET s:1", "v", 0},
			{"one in a transaction", "GET s:1|far:DEL s:1|other:MULTI; GET s:1; EXEC" + touch, "0", 0},
			{"one in the same pipeline", "GET s:1|far:DEL s:1|GET s:1; EXPIRE s:1 1000", "<nil> 0", 0},
			{"a stale read", "READONLY STALE|GET s:1" + touch, "1", 0},
			{"a read that is no use", "CLIENT NO-TOUCH ON|GET s:1" + touch, "1", 0},
			{"a user who may not read", "GET s:1|AUTH writer x|SET s:1 v EX 1000", "OK", 0},
			{"a user who may not extend", "AUTH reader x|GET s:1" + touch, "NOPERM", 0},
			{"but may save", "AUTH reader x|GET s:1|PSETEX s:1 1000000 v", "OK", 1},
			{"a user with SET for some keys", "AUTH saver x|GET s:1|SET s:1 v EX 1000", "OK", 1},
			{"one who may only read them", "AUTH viewer x|GET s:1|GET s:1; SET s:1 v EX 1000", "v NOPERM", 0},
			{"a permission that was just taken", "AUTH reader x|far:ACL SETUSER reader -psetex +setex|GET s:1|PSETEX s:1 1000000 v", "NOPERM", 0},
		} {
			s.fillSessions()
			conns := map[string]*respClient{"": dial(), "other": dial(), "far": far}
			before, got := server.LocalTouches(), ""
			for step := range strings.SplitSeq(test.steps, "|") {
				who, commands, _ := strings.Cut(step, ":")
				if conns[who] == nil {
					who, commands = "", step
				}
				got = conns[who].pipeline(strings.ReplaceAll(commands, "SOON", fmt.Sprint(time.Now().UnixMilli()+1_000_000)))
			}
			if local := server.LocalTouches() - before; got != strings.TrimSpace(test.want) || local != test.local {
				t.Errorf("%s: got %q and %d local touches, want %q and %d", test.name, got, local, test.want, test.local)
			}
		}
	})
}

// A local touch is a write for CLIENT PAUSE, and a command for the statistics. The GRANT behind the read is none.
func TestLocalTouchesAreCommands(t *testing.T) {
	atBoth(t, "10%,local", func(t *testing.T, s *street, server *resp.Server, dial func() *respClient) {
		s.fillSessions()
		c, monitor := dial(), dial()
		monitor.do("MONITOR")
		atNodes := func() (commands int64) {
			for _, h := range s.hosts {
				commands += int64(h.alive().server.CommandLatency().Read.Count())
			}
			return commands
		}
		before := atNodes()
		c.pipeline("GET s:1; CLIENT PAUSE 300 WRITE")
		began := time.Now()
		if got := c.pipeline("EXPIRE s:1 1000"); got != "1" || time.Since(began) < 250*time.Millisecond || server.LocalTouches() != 1 {
			t.Errorf("got %q after %v of a pause, and %d local touches", got, time.Since(began), server.LocalTouches())
		}
		for _, want := range []string{`"GET" "s:1"`, `"EXPIRE" "s:1" "1000"`} {
			got, err := monitor.within(time.Second)
			for strings.Contains(got, `"CLIENT" "SETNAME"`) { // the agent may connect to this node meanwhile
				got, err = monitor.within(time.Second)
			}
			if !strings.HasSuffix(got, want) {
				t.Errorf("MONITOR shows %q (%v), want %s", got, err, want)
			}
		}
		if reads := atNodes() - before; reads != 1 {
			t.Errorf("the nodes have counted %d reads", reads)
		}
	})
}

func (s *street) touchesWithoutLog() (sum uint64) {
	for _, h := range s.hosts {
		sum += h.node().Status().Counts.Touches
	}
	return sum
}

// A pipeline avoids the log wholly or not at all, and the order of its commands holds.
func TestTouchesShareEntryOfWrite(t *testing.T) {
	touches, ones := forSessions("EXPIRE s:# 1000;"), forSessions("1 ")
	atBoth(t, "10%", func(t *testing.T, s *street, _ *resp.Server, dial func() *respClient) {
		for _, test := range []struct {
			commands, want string
			saved          uint64
		}{
			{touches + "GET s:1", ones + "v", 20},
			{touches + "SET s:1 w EX 1000", ones + "OK", 0},
			{touches + "SET other w", ones + "OK", 0},
			{"SET s:0 w EX 1000;" + touches, "OK " + ones, 0},
			{"SET other w;" + touches, "OK " + ones, 0},
			{forSessions("EXPIRE s:# 1000; SET s:new# w EX 1000;"), forSessions("1 OK "), 0},
			{forSessions("SET other# w; SET s:# v EX 1000;"), forSessions("OK OK "), 0},
			{"EXPIRE s:1 1000; DEL s:1; GET s:1; EXPIRE s:1 1000", "1 1 <nil> 0", 0},
			{"SET s:1 w EX 1000; SET s:1 v EX 1000; GET s:1", "OK OK v", 0},
		} {
			s.fillSessions()
			before, index := s.touchesWithoutLog(), s.leader().node().Status().AppliedIndex
			got := dial().pipeline(test.commands)
			saved, entries := s.touchesWithoutLog()-before, s.leader().node().Status().AppliedIndex-index
			if got != strings.TrimSpace(test.want) || saved != test.saved || entries > 5 { // logins and checks are entries too
				t.Errorf("%.60s: got %q, %d writes saved and %d entries, want %q and %d saved", test.commands, got, saved, entries, test.want, test.saved)
			}
		}
	})
}

// While slow disks hold up the writes of other connections, touches are answered.
func TestTouchesDoNotWaitForOthers(t *testing.T) {
	const fsync = 100 * time.Millisecond
	atBoth(t, "10%", func(t *testing.T, s *street, _ *resp.Server, dial func() *respClient) {
		s.fillSessions()
		var clients crowd
		defer clients.stop()
		conns := []*respClient{dial(), dial(), dial(), dial()}
		for _, h := range s.hosts {
			h.alive().disk.Pace.Store(int64(fsync))
		}
		clients.repeat(0, func() { conns[0].do("INCR", "n") })
		clients.repeat(0, func() { conns[1].do("SET", "s:0", fmt.Sprint(time.Now().UnixNano()), "EX", "1000") })
		var took []time.Duration
		before := s.touchesWithoutLog()
		for i := range 40 {
			began := time.Now()
			if got := conns[2+i%2].pipeline([]string{"EXPIRE s:1 1000", "SET s:2 v EX 1000"}[i%2]); got != "1" && got != "OK" {
				t.Errorf("got %q", got)
			}
			took = append(took, time.Since(began))
			time.Sleep(17 * time.Millisecond)
		}
		slices.Sort(took)
		if saved := s.touchesWithoutLog() - before; saved != 40 || took[30] >= fsync/4 { // any read may have to wait for an entry now and then
			t.Errorf("%d of 40 touches were answered without the log, after %v", saved, took)
		}
	})
}
