package fsm

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"holdfast/test/kit/need"
)

func (m *timedMachine) config(name, value string) {
	m.apply(Call{Args: [][]byte{[]byte("CONFIG"), []byte("SET"), []byte(name), []byte(value)}})
}

// sendReads writes into the log what the reads have noted, as a node does.
func (m *timedMachine) sendReads() {
	for _, call := range m.TakeReads() {
		m.apply(call)
	}
}

// At the limit, keys go in the order that the policy says. What clients use stays.
func TestEvictionOrder(t *testing.T) {
	const keys = 5000
	for _, test := range []struct {
		policy  string
		prepare func(m *timedMachine, i int) // the even keys should stay
		timed   bool
		least   float64 // part of the evicted keys that are odd
	}{
		{"allkeys-lru", func(m *timedMachine, i int) { m.read(fmt.Sprint("GET key:", i)) }, false, 0.97},
		{"volatile-lru", func(m *timedMachine, i int) { m.read(fmt.Sprint("GET key:", i)) }, true, 0.97},
		{"allkeys-lru", func(m *timedMachine, i int) { m.write(fmt.Sprint("EXPIRE key:", i, " 9999")) }, false, 0.97},
		{"allkeys-lfu", func(m *timedMachine, i int) { m.read(fmt.Sprint("GET key:", i)) }, false, 0.97},
		{"allkeys-lfu", func(m *timedMachine, i int) { m.write(fmt.Sprint("APPEND key:", i, " x")) }, false, 0.97},
		{"volatile-ttl", func(m *timedMachine, i int) { m.write(fmt.Sprint("EXPIRE key:", i, " 99999")) }, true, 0.97},
		{"allkeys-lru", func(m *timedMachine, i int) { m.read(fmt.Sprint("TTL key:", i)) }, false, 0.4}, // does not count
		{"allkeys-random", func(m *timedMachine, i int) { m.read(fmt.Sprint("GET key:", i)) }, false, 0.4},
	} {
		t.Run(test.policy, func(t *testing.T) {
			m := newTimedMachine()
			m.now = 1e12
			m.config(MaxMemoryPolicySetting, test.policy)
			for i := range keys {
				line := fmt.Sprintf("SET key:%d %s", i, strings.Repeat("x", 100))
				if test.timed {
					line += " EX 5000"
				}
				m.write(line)
			}
			m.write("SET for-ever x")
			m.now += 60_000
			for i := 0; i < keys; i += 2 {
				test.prepare(m, i)
				if i%100 == 0 {
					m.sendReads()
				}
			}
			m.sendReads()
			m.now += 1000
			used := m.Memory().Used
			m.config(MaxMemorySetting, fmt.Sprint(used*3/4))
			for at, more := m.NextDeadline(); more && at <= m.now; at, more = m.NextDeadline() {
				m.reap()
			}
			odd, even := 0, 0
			for i := range keys {
				if reply, _ := m.read(fmt.Sprint("EXISTS key:", i)); reply != ":0\r\n" {
				} else if i%2 == 0 {
					even++
				} else {
					odd++
				}
			}
			after := m.Memory()
			if after.Used > after.Limit || after.Used < after.Limit*98/100 || after.Evicted-uint64(odd+even) > 1 {
				t.Errorf("%+v after %d keys are gone", after, odd+even)
			}
			if part := float64(odd) / float64(odd+even); part < test.least {
				t.Errorf("only %.3f of the evicted keys should have gone", part)
			}
			if reply, _ := m.read("EXISTS for-ever"); test.timed && reply != ":1\r\n" {
				t.Error("a key without a deadline is gone")
			}
		})
	}
}

// When memory is full and nothing may be deleted, commands that take memory are refused with Redis's error. All
// others go on.
func TestMemoryFull(t *testing.T) {
	m := newTimedMachine()
	m.write("SET a " + strings.Repeat("x", 5000))
	m.write("RPUSH l a b c")
	m.config(MaxMemorySetting, "1000")
	const oom = "-OOM command not allowed when used memory > 'maxmemory'.\r\n"
	for _, test := range []struct{ line, want string }{
		{"SET b x", oom}, {"SETBIT b 1 1", oom}, {"INCR n", oom}, {"HSET h f v", oom}, {"COPY a b", oom}, {"AWAIT 1 BLMOVE l m LEFT LEFT 0", oom},
		{"EXPIRE a 100", ":1\r\n"}, {"LPOP l", "$1\r\na\r\n"}, {"PERSIST a", ":1\r\n"}, {"GETEX l", "-WRONGTYPE"},
		{"EVAL return(redis.call('set','k','v')) 0", "-OOM command not allowed when used memory > 'maxmemory'. script:"},
		{"EVAL return(redis.call('lpop','l')..redis.call('rpush','l','x')) 0", "$2\r\nb2"}, // not stopped in the middle
		{"DEL a", ":1\r\n"}, {"SET b x", "+OK"},
	} {
		if got := m.write(test.line); !strings.HasPrefix(got, test.want) {
			t.Errorf("%s: %q", test.line, got)
		}
	}
	m.config(MaxMemoryPolicySetting, "volatile-lru") // nothing has a deadline
	m.config(MaxMemorySetting, "10")
	if got := m.write("SET b y"); got != oom {
		t.Errorf("without volatile keys: %q", got)
	}
	if _, more := m.NextDeadline(); more {
		t.Error("entries without requests are wanted, although nothing may be deleted")
	}
}

// A short command cannot take much more memory than there is. In Redis it can.
func TestShortCommandTakesMuch(t *testing.T) {
	m := newTimedMachine()
	m.config(MaxMemorySetting, "50000000")
	m.write("SET a " + strings.Repeat("x", 30_000_000))
	for _, line := range []string{"SETBIT b 4000000000 1", "SETRANGE b 400000000 x", "BITFIELD b SET u8 4000000000 1", "BITOP NOT b a", "COPY a b",
		"SETBIT a 4000000000 1", "BITFIELD a SET u8 4000000000 1"} {
		if got := m.write(line); !strings.HasPrefix(got, "-OOM") {
			t.Errorf("%s: %.50q", line, got)
		}
	}
	m.write("SET big1 " + strings.Repeat("x", 1_000_000))
	m.write("RPUSH l" + strings.Repeat(" 1", 100))
	if got := m.write("SORT l BY nosort GET big* STORE d"); !strings.HasPrefix(got, "-OOM") {
		t.Errorf("SORT STORE: %.50q", got)
	}
	if used := m.Memory().Used; used > 40_000_000 {
		t.Errorf("%d bytes are used", used)
	}
	if got := m.write("SETBIT b 40000000 1"); got != ":0\r\n" {
		t.Errorf("a bit for which there is room: %q", got)
	}
}

// The policy "evict" says what goes first and what never goes.
func TestEvictionClasses(t *testing.T) {
	m := newTimedMachine()
	m.config(MaxMemoryPolicySetting, "allkeys-lru")
	for _, line := range []string{"POLICY SET cache: EVICT first", "POLICY SET session: EVICT never"} {
		if got := m.write(line); got != "+OK\r\n" {
			t.Fatalf("%s: %q", line, got)
		}
	}
	const each = 3000
	kinds := []string{"session:", "other:", "cache:"}
	count := func() (left [3]int) {
		for k, kind := range kinds {
			for i := range each {
				if reply, _ := m.read(fmt.Sprint("EXISTS ", kind, i)); reply == ":1\r\n" {
					left[k]++
				}
			}
		}
		return left
	}
	for _, kind := range kinds { // the caches are the last ones used
		for i := range each {
			m.write(fmt.Sprintf("SET %s%d %s", kind, i, strings.Repeat("x", 100)))
		}
		m.now += 10_000
	}
	full := m.Memory().Used
	for _, test := range []struct {
		limit int64
		want  [3]int // at least
		most  [3]int
	}{
		{full * 5 / 6, [3]int{each, each, each / 3}, [3]int{each, each, each * 2 / 3}},
		{full * 3 / 6, [3]int{each, each / 3, 0}, [3]int{each, each * 2 / 3, each / 50}},
		{full / 6, [3]int{each, 0, 0}, [3]int{each, each / 50, each / 50}},
	} {
		m.config(MaxMemorySetting, fmt.Sprint(test.limit))
		for range 20 {
			m.reap()
		}
		left := count()
		for i := range kinds {
			if left[i] < test.want[i] || left[i] > test.most[i] {
				t.Errorf("at %d of %d bytes: %v are left of %v, want %v to %v", test.limit, full, left, kinds, test.want, test.most)
			}
		}
	}
	if got := m.write("SET x " + strings.Repeat("x", 100)); !strings.HasPrefix(got, "-OOM") {
		t.Errorf("only sessions are left, and SET says %q", got)
	}
}

// Machines that apply the same entries delete the same keys, also if they were restored from a snapshot, have written
// one, or have answered the reads.
func TestEvictionAgrees(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}
	for _, policy := range []string{"allkeys-lru", "allkeys-lfu", "volatile-lru", "volatile-lfu", "volatile-ttl", "allkeys-random", "volatile-random"} {
		t.Run(policy, func(t *testing.T) {
			r := rand.New(rand.NewPCG(1, 2))
			nodes := []*timedMachine{newTimedMachine(), newTimedMachine(), newTimedMachine()}
			all := func(line string) {
				var first string
				for i, m := range nodes {
					if got := m.write(line); i == 0 {
						first = got
					} else if got != first {
						t.Fatalf("%s: %q and %q", line, got, first)
					}
				}
			}
			for _, m := range nodes {
				m.config(MaxMemoryPolicySetting, policy)
				m.config(MaxMemorySetting, "300000")
			}
			for i := range need.Count(5000, 20_000) {
				key := fmt.Sprint("key:", int(r.ExpFloat64()*500))
				switch r.IntN(10) {
				case 0:
					all(fmt.Sprintf("HSET h%s f%d v", key, i))
				case 1:
					all("EVAL redis.call('get',KEYS[1]) 1 " + key)
				case 2, 3, 4, 5:
					nodes[r.IntN(3)].read("GET " + key)
				default:
					all(fmt.Sprintf("SET %s %s EX %d", key, strings.Repeat("x", r.IntN(2000)), 100+r.IntN(100)))
				}
				if i%50 == 0 {
					for _, m := range nodes {
						for _, call := range m.TakeReads() {
							for _, m := range nodes {
								m.apply(call)
							}
						}
					}
					for _, m := range nodes {
						m.now += 500
					}
				}
				if i%1000 == 500 {
					restored := newTimedMachine()
					if err := restored.Restore(bytes.NewReader(snapshotOf(t, nodes[1].Machine))); err != nil {
						t.Fatal(err)
					}
					restored.index, restored.seq, restored.now = nodes[2].index, nodes[2].seq, nodes[2].now
					nodes[2] = restored
				}
			}
			a, b, c := snapshotOf(t, nodes[0].Machine), snapshotOf(t, nodes[1].Machine), snapshotOf(t, nodes[2].Machine)
			if !bytes.Equal(a, b) || !bytes.Equal(a, c) {
				t.Error("the snapshots differ")
			}
			if m := nodes[0].Memory(); m.Evicted < 1000 || m.Used > m.Limit+5000 {
				t.Errorf("%+v", m)
			}
		})
	}
}

// A machine that was restored writes the same snapshot, also if nobody has used a key since 1970.
func TestUseInSnapshots(t *testing.T) {
	for _, policy := range []string{"allkeys-lru", "allkeys-lfu"} {
		m := newTimedMachine()
		m.now = 1_700_000_000_000
		m.config(MaxMemoryPolicySetting, policy)
		m.write("SET a x")
		m.now += 5000
		option := map[string]string{"allkeys-lru": "IDLETIME", "allkeys-lfu": "FREQ"}[policy]
		for key, value := range map[string]string{"b": "0", "c": "250", "d": "99999999999"} {
			m.apply(Call{Args: [][]byte{[]byte("RESTORE"), []byte(key), []byte("0"), dumpOf(&str{b: []byte("x")}), []byte(option), []byte(value)}})
		}
		written, restored := snapshotOf(t, m.Machine), New()
		if err := restored.Restore(bytes.NewReader(written)); err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(written, snapshotOf(t, restored)) {
			t.Errorf("%s: the snapshots differ", policy)
		}
	}
}

// A command that is refused does not search all keys for one that may be deleted.
func TestSearchForVictimEnds(t *testing.T) {
	for _, policy := range []string{"allkeys-lru", "volatile-lru"} {
		m := newTimedMachine()
		m.config(MaxMemoryPolicySetting, policy)
		m.write("POLICY SET session: EVICT never")
		for i := range need.Count(30_000, 200_000) {
			m.write(fmt.Sprintf("SET session:%d x", i))
		}
		m.config(MaxMemorySetting, "1000000")
		start, commands := time.Now(), 50
		for range commands {
			if got := m.write("SET x y"); !strings.HasPrefix(got, "-OOM") {
				t.Fatal(got)
			}
		}
		// To look at all keys takes 30 ms.
		if took := time.Since(start) / time.Duration(commands); took > 10*time.Millisecond {
			need.TooSlow(t, "%s: a refused command takes %v", policy, took)
		}
	}
}

// The policies for random keys find those that may be deleted, whatever database has them.
func TestRandomVictimInAnyDatabase(t *testing.T) {
	m := newTimedMachine()
	m.config(MaxMemoryPolicySetting, "allkeys-random")
	m.write("POLICY SET session: EVICT never")
	for i := range 1000 {
		m.write(fmt.Sprintf("SET session:%d x", i))
		call := callOf(fmt.Sprintf("SET cache:%d x", i))
		call.DB = 1
		m.apply(call)
	}
	m.config(MaxMemorySetting, fmt.Sprint(m.Memory().Used*9/10))
	for i := range 100 {
		if got := m.write(fmt.Sprintf("SET new:%d x", i)); got != "+OK\r\n" {
			t.Fatalf("%q, although %d keys may be deleted", got, m.dbs[1].keys.keys)
		}
	}
}

// A short read with a long reply is refused: in a transaction, every node would have the reply.
func TestReplyTakesMuch(t *testing.T) {
	m := newTimedMachine()
	m.config(MaxMemorySetting, "50000000")
	m.write("SET k " + strings.Repeat("x", 1_000_000))
	m.write("SADD s " + strings.Repeat("x", 1000))
	for _, line := range []string{"MGET" + strings.Repeat(" k", 100), "SRANDMEMBER s -1000000"} {
		const want = "-ERR the reply would take too much memory"
		if got, _ := m.read(line); !strings.HasPrefix(got, want) {
			t.Errorf("%.20s: %.60q", line, got)
		}
		if got := m.write(line); !strings.HasPrefix(got, want) {
			t.Errorf("%.20s in the log: %.60q", line, got)
		}
	}
	for _, line := range []string{"MGET" + strings.Repeat(" k", 3), "SRANDMEMBER s -1000", "GET k"} {
		if got, _ := m.read(line); strings.HasPrefix(got, "-") {
			t.Errorf("%.20s: %.60q", line, got)
		}
	}
}

// Collections give memory back when their elements become fewer or shorter.
func TestCollectionsShrink(t *testing.T) {
	m := newTimedMachine()
	before := heapBytes()
	const keys = 300
	long := strings.Repeat("x", 100_000) // 30 MB together
	for i := range keys {
		m.write(fmt.Sprintf("RPUSH l%d %s", i, long))
		m.write(fmt.Sprintf("LSET l%d 0 x", i))
	}
	if took := int(heapBytes()) - int(before); took > 2_000_000 {
		t.Errorf("%d short lists take %d bytes", keys, took)
	}
	if got, _ := m.read("LRANGE l0 0 -1"); got != "*1\r\n$1\r\nx\r\n" {
		t.Errorf("%.50q", got)
	}
}

// A short part of a long value has a short reply. It is not refused because of the rest.
func TestPartsOfLongValues(t *testing.T) {
	m := New()
	m.settings = settings{{"maxmemory", "33554432"}}
	m.applySettings()
	m.Apply(1, AppendRegistration(nil, 1, "n", 1, 0))
	var seq uint64
	write := func(args ...string) {
		seq++
		section := Section{Incarnation: 1, LowWater: seq - 1, Count: 1, Requests: AppendRequest(nil, seq, line(args...))}
		if reply := m.Apply(m.Index()+1, Stamp(AppendEntry(nil, 1, 1, []Section{section}), LatestVersion))[0].Reply; reply.IsError() {
			t.Fatalf("%.50q: %s", args, reply)
		}
	}
	long := strings.Repeat("x", 40<<10)
	for i := range 230 {
		element := fmt.Sprintf("%04d", i) + long
		write("RPUSH", "l", element)
		write("ZADD", "z", fmt.Sprint(i), element)
	}
	write("SETRANGE", "b", "9000000", "x")
	for _, test := range []struct {
		line    string
		refused bool
	}{
		{"LRANGE l 0 9", false}, {"LRANGE l 0 -1", true}, {"LINDEX l 0", false}, {"LPOS l x", false},
		{"ZRANGE z 0 9", false}, {"ZRANGE z 0 -1", true}, {"ZREVRANGEBYSCORE z +inf -inf LIMIT 0 3", false}, {"ZREVRANGEBYSCORE z +inf -inf", true},
		{"ZSCAN z 0 COUNT 5", false}, {"ZSCAN z 0 COUNT 1000", true},
		{"GETRANGE b 0 9", false}, {"BITCOUNT b", false}, {"BITPOS b 1", false},
		{"MEMORY USAGE l", false}, {"OBJECT ENCODING l", false},
	} {
		replies, _ := m.Read(1, 1, []Call{callOf(test.line)})
		if refused := string(replies[0]) == string(ErrorReply(withSetting(errLongReply, MaxMemorySetting))); refused != test.refused || !refused && replies[0].IsError() {
			t.Errorf("%s: %.100q", test.line, replies[0])
		}
	}
}

// A read of a client with NO-TOUCH does not count as a use, except for TOUCH.
func TestNoTouch(t *testing.T) {
	m := newTimedMachine()
	m.write("CONFIG SET maxmemory-policy allkeys-lru")
	m.write("SET k v")
	m.now += 5000
	for _, test := range []struct {
		line    string
		noTouch bool
		noted   int
	}{{"GET k", true, 0}, {"TOUCH k", true, 1}, {"GET k", false, 1}} {
		call := callOf(test.line)
		call.NoTouch = test.noTouch
		m.Read(m.now, 1, []Call{call})
		if noted := m.TakeReads(); len(noted) != test.noted {
			t.Errorf("%s, %v: %d uses are noted", test.line, test.noTouch, len(noted))
		}
	}
}
