package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/cluster"
	"holdfast/fsm"
	"holdfast/resp"
	"holdfast/test/kit/need"
	"holdfast/test/kit/random"
)

const (
	// manyElements is the size of the collections, and the number of keys, with which TestReadsMakeBoundedEntries reads.
	manyElements = 12_000

	// mostReadWork bounds the work of a request that a read causes. A visit of manyElements takes more than that.
	mostReadWork = 700_000
)

// TestReadsMakeBoundedEntries sends every read of the command table, with large values and very many arguments, in all ways
// that have a path to the log. It replays the log beside the cluster, and holds the work of each request to a bound. An
// entry is full after fsm.FullLoad, so that bounds the entries too.
func TestReadsMakeBoundedEntries(t *testing.T) {
	first := need.Seed(t)
	for seed := first; seed < first+uint64(need.Count(1, 6)); seed++ {
		simulate(t, func(t *testing.T) {
			inRoomyStreet(t, seed, func(s *street) { newReadsRun(t, s).readTable() })
		})
	}
}

// inRoomyStreet runs a test in a street whose nodes take large commands and keep their whole log.
func inRoomyStreet(t *testing.T, seed uint64, test func(*street)) {
	s := newStreet(seed)
	s.timeout = time.Minute
	s.alter = func(c *cluster.Config) { c.SnapshotBytes, c.SegmentBytes, c.DigestInterval = 1<<30, 4<<20, 0 }
	s.limits = func(c *resp.Config) { c.RequirePass = adminPassword }
	s.run(t, func(s *street) {
		for s.leader().node().Status().Version < fsm.LatestVersion {
			time.Sleep(time.Second)
		}
		test(s)
	})
}

// readsRun is a cluster with session policies and restricted users, and a copy of its state that measures the log's entries.
type readsRun struct {
	*street
	t      *testing.T
	dice   *rand.Rand
	copy   *fsm.Machine
	copied uint64 // the last log index that copy has seen
}

func newReadsRun(t *testing.T, s *street) *readsRun {
	r := &readsRun{street: s, t: t, dice: s.dice(60), copy: fsm.New()}
	s.admin("ACL", "SETUSER", "limited", "on", "nopass", "~*", "+@all", "-flushall")
	s.admin("ACL", "SETUSER", "confined", "on", "nopass", "~[a-z]*", "+@all", fsm.ConfiningRule)
	s.admin("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
	s.admin("POLICY", "SET", "guest:", "USER", "@json.user", "ANONYMOUS", "unread", "TOUCH", "5%")
	s.admin("POLICY", "SET", "idle:", "USER", "@json.user", "IDLE", "1h")
	s.admin("POLICY", "SET", "trial:", "USER", "@json.user", "PROBATION", "1h")
	return r
}

// storeLargeValues stores a large value of each type, under the names that package random uses, and scripts that visit all keys.
func (r *readsRun) storeLargeValues() {
	s := r.street
	s.admin("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function{function_name='f', flags={'no-writes'}, callback=function() "+scanAll+" end}")
	s.admin("SCRIPT", "LOAD", scanAll)
	r.forEachElement(`redis.call('RPUSH', 'l0', i) redis.call('SADD', 'e0', 'm' .. i) redis.call('HSET', 'h0', i, i)
		redis.call('ZADD', 'z0', i, i) redis.call('XADD', 'x0', '*', 'a', i) redis.call('SET', 'plain:' .. i, i)`)
	s.admin("SETRANGE", "s0", "50000", "x") // a logged read copies its reply, which only the limit on replies bounds
	for _, key := range []string{"y0", "g0"} {
		s.admin("COPY", "z0", key)
	}
}

const scanAll = "return #redis.call('KEYS', '*')"

func (r *readsRun) forEachElement(code string) {
	r.admin("EVAL", fmt.Sprintf("for i = 1, %d do %s end", manyElements, code), "0")
}

// freshSessions stores sessions whose next read has to be recorded, and returns their keys.
func (r *readsRun) freshSessions(prefix string) []string {
	r.forEachElement(fmt.Sprintf("redis.call('DEL', '%s' .. i) redis.call('SET', '%[1]s' .. i, '{}', 'EX', 9000)", prefix))
	if prefix == "idle:" {
		r.admin("POLICY", "SET", "idle:", "IDLE", "4s")
		time.Sleep(time.Second)
	}
	time.Sleep(500 * time.Millisecond) // a node that does not have a session yet records its read only afterwards
	return numbered(prefix)
}

func numbered(prefix string) []string {
	words := make([]string, manyElements)
	for i := range words {
		words[i] = fmt.Sprint(prefix, i+1)
	}
	return words
}

// newEntries applies the entries since the last call to the copy, and returns the greatest work of a request and of an entry.
func (r *readsRun) newEntries() (ofRequest, ofEntry int) {
	node := r.leader().node()
	last, _ := node.Applied()
	for r.copied < last {
		r.copied++
		entry, err := node.Entry(r.copied)
		if err != nil {
			r.t.Fatal(err)
		}
		if entry == nil {
			continue
		}
		sum := 0
		for _, result := range r.copy.Apply(r.copied, entry) {
			sum += result.Load
			ofRequest = max(ofRequest, min(result.Load, 8*r.copy.Effort())) // Load also counts a long reply, which has its own limit
		}
		ofEntry = max(ofEntry, sum)
	}
	return ofRequest, ofEntry
}

// readWay is a way to send a read, as the commands before and after it.
type readWay struct{ name, before, after string }

var readWays = []readWay{
	{name: "alone"},
	{"between writes", "INCR n", "INCR n"},
	{"in a transaction", "MULTI", "EXEC"},
	{"in a watched transaction", "WATCH other;MULTI", "EXEC"},
}

// readTable reads with each row of the command table, at a random place and as a random user. A long run takes each way.
func (r *readsRun) readTable() {
	r.storeLargeValues()
	monitor := r.dialAs(r.others(r.leader())[0].setupNow().ip, "guest")
	defer monitor.close()
	monitor.do("MONITOR")
	go func() {
		for _, err := monitor.within(time.Hour); err == nil; _, err = monitor.within(time.Hour) {
		}
	}()
	for _, line := range r.largeReads() {
		cmd, _ := fsm.Lookup(call(line).Args)
		ways, users := readWays, []string{"limited", "confined", "guest"}
		if cmd.Group != "scripting" && !cmd.Keys.Derived && !cmd.ListsKeys() {
			users = users[r.dice.IntN(len(users)):][:1] // the keyspace does not check this command's permissions
		}
		if !need.IsLong && !slices.Contains([]string{"MGET", "KEYS", "EVAL_RO"}, cmd.Name) {
			ways = ways[r.dice.IntN(len(ways)):][:1]
		}
		for _, way := range ways {
			for _, user := range users {
				r.try(line, way, user)
			}
		}
	}
}

func (r *readsRun) dialAs(ip, user string) *respClient {
	c := r.dial(ip)
	if _, err := c.do("AUTH", user, "any"); err != nil {
		r.t.Fatal(err)
	}
	return c
}

// try sends a read, and checks its reply and the entries that follow.
func (r *readsRun) try(line []string, way readWay, user string) {
	ip := append(addresses(r.hosts), r.agent.ip)[r.dice.IntN(len(r.hosts)+1)]
	c := r.dialAs(ip, user)
	defer c.close()
	r.newEntries()
	commands := slices.DeleteFunc(slices.Concat(lines(way.before), [][]string{line}, lines(way.after)), func(words []string) bool { return len(words) == 0 })
	for _, words := range commands {
		c.AddWords(words...)
	}
	go c.Flush()
	what := fmt.Sprintf("%.60q with %d words, %s, as %s at %s", strings.Join(line, " "), len(line), way.name, user, ip)
	for range commands {
		c.nc.SetReadDeadline(time.Now().Add(time.Minute))
		reply, err := c.Receive()
		if err != nil || strings.HasPrefix(string(reply), "-CLUSTERDOWN") || strings.Contains(string(reply[:min(len(reply), 80)]), "agent") {
			r.t.Errorf("%s: got %.100q, %v", what, reply, err)
		}
	}
	if work, _ := r.newEntries(); work > mostReadWork {
		r.t.Errorf("%s: a request in the log took %d instructions", what, work)
	}
}

// largeReads returns a line for each read of the command table that names the large values, and another with very many
// arguments if the command takes them.
func (r *readsRun) largeReads() (reads [][]string) {
	missing := map[string]bool{}
	for _, cmd := range fsm.Commands() {
		if cmd.Flags&fsm.ReadOnly != 0 && cmd.Flags&fsm.Internal == 0 && cmd.Name != "PFCOUNT" {
			missing[cmd.FullName()] = true
		}
	}
	source := random.New(r.seed)
	for len(missing) > 0 {
		line := source.Command()
		cmd, err := fsm.Lookup(call(line).Args)
		if err != nil || !missing[cmd.FullName()] || !cmd.Accepts(len(line)) || cmd.MayWait(call(line).Args) {
			continue
		}
		delete(missing, cmd.FullName())
		for i, word := range line[1:] {
			if len(word) == 2 && strings.Contains("slehzygx", word[:1]) {
				line[i+1] = word[:1] + "0"
			}
		}
		reads = append(reads, line)
		if cmd.Arity < 0 && cmd.Flags&fsm.Fast != 0 {
			reads = append(reads, slices.Concat(line, numbered("plain:")))
		}
	}
	return append(reads, []string{"KEYS", "*"}, []string{"SORT", "l0"}, []string{"SORT_RO", "l0", "BY", "plain:*"},
		[]string{"EVAL_RO", scanAll, "0"}, []string{"EVALSHA_RO", sha1Of(scanAll), "0"}, []string{"FCALL_RO", "f", "0"})
}

// A read of very many sessions is recorded in small entries, between which other clients write, and counts for each session.
func TestLargeReadIsRecordedInPieces(t *testing.T) {
	simulate(t, func(t *testing.T) {
		inRoomyStreet(t, need.Seed(t), func(s *street) {
			r := newReadsRun(t, s)
			for i, prefix := range []string{"guest:", "trial:", "idle:"} {
				keys := r.freshSessions(prefix)
				line := [][]string{{"MGET"}, {"TOUCH"}, {"EVAL_RO", "return 1", fmt.Sprint(len(keys))}}[(i+int(s.seed%3))%3]
				r.try(append(line, keys...), readWays[r.dice.IntN(len(readWays))], "limited")
				left := 0
				for group := range r.copy.Unseen(r.copy.Clock()-200, []fsm.Call{call(append([]string{"MGET"}, keys...))}, false) {
					left += len(group[0].Calls[0].Args[1]) / 8
				}
				if left > 0 {
					t.Errorf("after %s, the reads of %d sessions under %s are not recorded", line[0], left, prefix)
				}
			}
		})
	})
}

// On slow disks, recording a large read outlasts an agent's timeout. The read then gets TRYAGAIN until it is answered, and
// other clients write meanwhile.
func TestLargeReadOutlastsAgentsTimeout(t *testing.T) {
	const fsync, timeout = 60 * time.Millisecond, 500 * time.Millisecond
	simulate(t, func(t *testing.T) {
		inRoomyStreet(t, need.Seed(t), func(s *street) {
			r := newReadsRun(t, s)
			read := append([]string{"TOUCH"}, r.freshSessions("guest:")...)
			s.timeout = timeout
			hasty := s.startAgent("10.0.1.2")
			defer hasty.close()
			reader, writer := r.dialAs(hasty.ip, "guest"), r.dialAs(s.agent.ip, "guest")
			for _, h := range s.hosts {
				h.alive().disk.Pace.Store(int64(fsync))
			}
			writers := crowd{conns: []*respClient{reader, writer}}
			defer writers.stop()
			writers.repeat(fsync, func() {
				began := time.Now()
				if _, err := writer.do("INCR", "n"); err != nil || time.Since(began) > 10*fsync {
					t.Errorf("a write took %v: %v", time.Since(began), err)
				}
			})
			attempts := 1
			for _, err := reader.do(read...); err != nil; _, err = reader.do(read...) {
				attempts++
				if !strings.HasPrefix(err.Error(), "TRYAGAIN a read of so many keys") || attempts > 12 {
					t.Fatalf("before attempt %d: %v", attempts, err)
				}
			}
			if attempts == 1 {
				t.Error("the read has not outlasted the timeout")
			}
		})
	})
}

// However many clients read sessions for the first time, an entry records only as many as a full entry has time for.
func TestFirstReadsFillEntries(t *testing.T) {
	simulate(t, func(t *testing.T) {
		inRoomyStreet(t, need.Seed(t), func(s *street) {
			r := newReadsRun(t, s)
			keys := r.freshSessions("guest:")
			r.newEntries()
			var readers crowd
			for part := range slices.Chunk(keys, 200) {
				c := r.dialAs(s.leader().setupNow().ip, "guest")
				readers.conns = append(readers.conns, c)
				readers.running.Go(func() {
					time.Sleep(time.Until(s.start.Add(time.Minute)))
					if _, err := c.do(append([]string{"TOUCH"}, part...)...); err != nil {
						t.Error(err)
					}
				})
			}
			readers.stop()
			if _, work := r.newEntries(); work < fsm.FullLoad || work > fsm.FullLoad+mostReadWork {
				t.Errorf("the longest entry took %d instructions, want a full one", work)
			}
		})
	})
}

// A connection that overlaps its commands at a distant cluster sends reads through the log, but no large ones.
func TestLargeReadsStayOutOfChains(t *testing.T) {
	simulate(t, func(t *testing.T) {
		inRoomyStreet(t, need.Seed(t), func(s *street) {
			r := newReadsRun(t, s)
			for _, h := range s.hosts {
				s.place(h.setupNow().ip, 5*time.Millisecond, h)
			}
			time.Sleep(35 * time.Second) // until the nodes have forgotten the short way
			c := r.dialAs(s.others(s.leader())[0].setupNow().ip, "guest")
			defer c.close()
			r.newEntries()
			large := "EXISTS" + strings.Repeat(" k", 2*manyElements)
			c.stream(105, 2*time.Millisecond, append(slices.Repeat([]string{"INCR n"}, 20), large)...)
			if work, _ := r.newEntries(); work > mostReadWork {
				t.Errorf("a request in the log took %d instructions", work)
			}
		})
	})
}

// Below fsm.VersionUserReads, the script of a restricted user goes through the log. From then on it runs as a read, and the
// user's permissions hold wherever that runs: at the client's node, or at the leader for a follower that lags.
func TestRestrictedReadsByVersion(t *testing.T) {
	for _, version := range []fsm.Version{fsm.VersionUserReads - 1, fsm.VersionUserReads} {
		simulate(t, func(t *testing.T) {
			s := newStreet(need.Seed(t))
			s.alter = func(c *cluster.Config) { c.MaxClusterVersion, c.RollbackWindow = int(version), 0 }
			s.run(t, func(s *street) {
				s.admin("ACL", "SETUSER", "limited", "on", "nopass", "~own:*", "+@all", fsm.ConfiningRule)
				s.admin("MSET", "own:1", "a", "other", "secret")
				time.Sleep(3 * time.Second)
				for _, ip := range append(addresses(s.hosts), s.agent.ip) {
					checkRestrictedReads(t, s, ip, version < fsm.VersionUserReads)
				}
			})
		})
	}
}

func checkRestrictedReads(t *testing.T, s *street, ip string, wantEntries bool) {
	const rounds, script = 10, "return redis.call('GET', 'other')"
	c := s.dial(ip)
	defer c.close()
	c.do("AUTH", "limited", "any")
	entries := s.entriesDuring(func() {
		for range rounds {
			c.do("SET", "own:1", "b") // a follower then lags, and forwards the next read
			if got, err := c.do("EVAL_RO", script, "0"); err == nil || !strings.Contains(err.Error(), "can't access") {
				t.Errorf("EVAL_RO at %s: got %q, %v", ip, got, err)
			}
			c.do("MULTI")
			c.do("KEYS", "*")
			if got, err := c.do("EXEC"); got != "own:1" {
				t.Errorf("KEYS at %s: got %q, %v", ip, got, err)
			}
		}
	})
	if logged := entries > 2*rounds; logged != wantEntries {
		t.Errorf("%d writes and %d reads at %s took %d entries", rounds, 2*rounds, ip, entries)
	}
}

// A transaction that only reads obeys WATCH, although it runs outside the log.
func TestWatchedReadAborts(t *testing.T) {
	simulate(t, func(t *testing.T) {
		inStreet(t, need.Seed(t), func(s *street) {
			for _, ip := range append(addresses(s.hosts), s.agent.ip) {
				c := s.dial(ip)
				c.do("AUTH", "guest", "any")
				c.do("READONLY")
				for _, changed := range []string{"other", "k"} {
					s.admin("SET", "k", ip)
					c.do("WATCH", "k")
					s.admin("SET", changed, "new")
					c.do("MULTI")
					c.do("GET", "k")
					if got, err := c.do("EXEC"); err != nil || (got == ip) != (changed == "other") || got == "new" {
						t.Errorf("at %s, after a change of %s: got %q, %v", ip, changed, got, err)
					}
				}
				c.close()
			}
		})
	})
}

// A read of many keys is answered soon, although another of them expires during each attempt.
func TestReadAmongExpiringKeys(t *testing.T) {
	farApart(t, func(s *street) {
		s.admin("EVAL", "for i = 1, 3000 do redis.call('SET', 'k' .. i, 1, 'PX', i) end", "0")
		began := time.Now()
		s.admin(append([]string{"EXISTS"}, numbered("k")[:3000]...)...)
		if took := time.Since(began); took > 10*farTrip {
			t.Errorf("the read took %v", took)
		}
	})
}
