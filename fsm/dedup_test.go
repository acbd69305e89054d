package fsm

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"holdfast/test/kit/need"
)

// dedupModel is a naive model of client registrations: it keeps every reply for ever.
type dedupModel struct {
	present map[string]uint64 // the incarnation of a node
	nonces  map[uint64]uint64
	low     map[uint64]uint64
	replies map[[2]uint64]string
}

// A registration answers exactly the requests that were applied, drops the replies that the node
// has, and is the same after a snapshot.
func TestDedup(t *testing.T) {
	rand := Rand{9}
	o := newDedupTable()
	m := dedupModel{map[string]uint64{}, map[uint64]uint64{}, map[uint64]uint64{}, map[[2]uint64]string{}}
	for index := uint64(1); index < 30_000; index++ {
		node := fmt.Sprint("n", rand.IntN(4))
		id, known := m.present[node]
		switch rand.IntN(20) {
		case 0:
			nonce, prev := uint64(rand.IntN(3)), id
			if rand.IntN(3) == 0 {
				prev = uint64(rand.IntN(int(index)))
			}
			o.register(index, node, nonce, prev, Version6)
			if prev == id && !(known && m.nonces[id] == nonce) {
				m.present[node], m.nonces[index] = index, nonce
			}
		case 1:
			if rand.IntN(4) == 0 {
				o.drop(node)
				delete(m.present, node)
			}
		}
		id, known = m.present[node]
		inc := o.byNode(node)
		if (inc != nil) != known || known && (inc.id != id || o.byID(id) != inc) {
			t.Fatalf("%d: %s is %+v, want %d", index, node, inc, id)
		}
		if !known {
			continue
		}
		if rand.IntN(3) == 0 {
			low := m.low[id] + uint64(rand.IntN(5)) - min(2, m.low[id])
			inc.raiseLowWater(low)
			m.low[id] = max(m.low[id], low)
		}
		seq := max(1, m.low[id]+uint64(rand.IntN(12))-min(3, m.low[id]))
		found, answered := inc.answered(seq)
		reply := found.reply
		switch want, applied := m.replies[[2]uint64{id, seq}]; {
		case seq <= m.low[id]:
			if !answered || reply != nil {
				t.Fatalf("%d: request %d, not above %d, has the reply %q, %v", index, seq, m.low[id], reply, answered)
			}
		case answered != applied || string(reply) != want:
			t.Fatalf("%d: request %d has the reply %q, %v; want %q, %v", index, seq, reply, answered, want, applied)
		case !applied:
			text := fmt.Sprint("+", index)
			inc.retain(retainedReply{seq: seq, reply: Reply(text)})
			m.replies[[2]uint64{id, seq}] = text
		}
		if index%100 == 0 {
			before, encoded := o.freeze(), o.freeze().encode()
			decoded, err := decodeDedupTable(o.freeze().encode())
			if err != nil || !slices.Equal(decoded.freeze().encode(), o.freeze().encode()) {
				t.Fatalf("%d: after a snapshot: %+v, %v; before: %+v", index, decoded, err, o)
			}
			o.byNode(node).raiseLowWater(1 << 40)
			o = decoded
			o.byNode(node).raiseLowWater(1 << 40)
			if !slices.Equal(before.encode(), encoded) || len(encoded) < len(o.freeze().encode()) {
				t.Fatalf("%d: a clone shares what is changed", index)
			}
			m.low[id] = 1 << 40
			o.drop(node) // start again with small numbers
			delete(m.present, node)
		}
	}
}

// A request is applied only once, even if it is sent again
//   - on a machine that was restored from a snapshot meanwhile,
//   - after the node has received its answer, or
//   - after the node has restarted.
func TestRequestCountsOnce(t *testing.T) {
	m := New()
	const at = 1000
	apply := func(data []byte) []Result { return m.Apply(m.Index()+1, data) }
	register := func(nonce, prev uint64) uint64 {
		apply(AppendRegistration(nil, at, "n1", nonce, prev))
		return m.Index()
	}
	send := func(incarnation, lowWater, seq uint64) string {
		incr := Request{Calls: []Call{{Args: [][]byte{[]byte("INCR"), []byte("k")}}}}
		return string(apply(Stamp(AppendEntry(nil, at, 7, []Section{{Incarnation: incarnation, LowWater: lowWater, Count: 1, Requests: AppendRequest(nil, seq, incr)}}), LatestVersion))[0].Reply)
	}
	want := func(what, got, want string) {
		t.Helper()
		if got != want {
			t.Errorf("%s: got %q, want %q", what, got, want)
		}
	}
	id := register(1, 0)
	want("the first time", send(id, 0, 1), ":1\r\n")
	want("again", send(id, 0, 1), ":1\r\n")
	var file bytes.Buffer
	snapshot := m.Snapshot()
	if _, err := snapshot.WriteTo(&file); err != nil {
		t.Fatal(err)
	}
	snapshot.Release()
	m = New()
	if err := m.Restore(&file); err != nil {
		t.Fatal(err)
	}
	want("after a restart", send(id, 0, 1), ":1\r\n")
	want("the next", send(id, 1, 2), ":2\r\n")
	want("one whose answer has come", send(id, 1, 1), "")
	next := register(2, id)
	want("one of an earlier life", send(id, 1, 3), string(ErrorReply(errReplaced)))
	want("one of this life", send(next, 0, 1), ":3\r\n")
}

// Somebody with a password can make many registrations, and never say that he has the replies. They do not take all
// memory, and the others lose none of theirs. What was answered does not run again.
func TestRepliesThatNobodyTakes(t *testing.T) {
	m := New()
	const registrations, requests = 1000, 50
	for i := range registrations {
		m.Apply(m.Index()+1, AppendRegistration(nil, 1, fmt.Sprint("agent:", i), 1, 0))
	}
	m.settings = settings{{"maxmemory", "33554432"}}
	m.applySettings()
	incr := Request{Calls: []Call{{Args: [][]byte{[]byte("INCR"), []byte("k")}}}}
	long := Request{Calls: []Call{{Args: [][]byte{[]byte("SET"), []byte("long"), bytes.Repeat([]byte("x"), 1000), []byte("GET")}}}}
	for i := range registrations {
		from := m.dedup.byID(uint64(1 + i))
		section := Section{Incarnation: from.id, Count: 2 * requests}
		if i == 0 { // this one has few replies
			section.Count = 1
			section.Requests = AppendRequest(nil, 1, incr)
		}
		for seq := range uint64(section.Count / 2) {
			section.Requests = AppendRequest(AppendRequest(section.Requests, 2*seq+1, incr), 2*seq+2, long)
		}
		m.Apply(m.Index()+1, Stamp(AppendEntry(nil, 1, 1, []Section{section}), LatestVersion))
	}
	if kept := len(m.dedup.freeze().encode()); kept > 9<<20 || kept < 3<<20 {
		t.Errorf("all registrations keep %d bytes", kept)
	}
	again := func(from *registration) string {
		section := Section{Incarnation: from.id, Count: 1, Requests: AppendRequest(nil, 1, incr)}
		return string(m.Apply(m.Index()+1, Stamp(AppendEntry(nil, 1, 1, []Section{section}), LatestVersion))[0].Reply)
	}
	if got := again(m.dedup.byID(1)); got != ":1\r\n" {
		t.Errorf("the registration with few replies gets %q", got)
	}
	dropped := 0
	for _, from := range m.dedup.ids {
		if again(from) == "" {
			dropped++
		}
	}
	if dropped == 0 {
		t.Error("no reply was dropped")
	}
	replies, _ := m.Read(1, 1, []Call{callOf("GET k")})
	if want := string(BulkString(fmt.Sprint((registrations-1)*requests + 1))); string(replies[0]) != want {
		t.Errorf("the counter is %q, want %q", replies[0], want)
	}
}

// One user may register any number of agents. There is still room for those of others, and for nodes.
func TestRegistrationsOfOneUser(t *testing.T) {
	c, index := newDedupTable(), uint64(0)
	register := func(nonce uint64, times int) (count int) {
		for range times {
			index++
			c.register(index, fmt.Sprint("agent:", index), nonce, 0, Version6)
			if c.byID(index) != nil {
				count++
			}
		}
		return count
	}
	for user, want := range []int{4096, 2048, 1024} {
		if got := register(uint64(1+user), maxRegistrations(Version6)); got != want {
			t.Errorf("user %d has %d agents, want %d", user, got, want)
		}
	}
	if register(7, 1) != 1 {
		t.Error("a node finds no room")
	}
	if c.register(index+1, "agent:1", 9, 1, Version6); c.byNode("agent:1").nonce != 9 {
		t.Error("an agent cannot register again")
	}
}

// An agent may say anything about the replies that it has. The snapshot can be read all the same.
func TestHighestLowWater(t *testing.T) {
	for _, low := range []uint64{5, math.MaxUint64 - 1, math.MaxUint64} {
		c := newDedupTable()
		c.register(1, "agent", 1, 0, Version6)
		s := c.byID(1)
		for _, seq := range []uint64{4, 5, 6, math.MaxUint64} {
			s.retain(retainedReply{seq: seq, reply: OK})
		}
		s.raiseLowWater(low)
		decoded, err := decodeDedupTable(c.freeze().encode())
		if err != nil || !slices.Equal(decoded.freeze().encode(), c.freeze().encode()) {
			t.Errorf("low water %d: %v", low, err)
		}
	}
}

// An agent may send its requests in any order. That takes no longer, and each still counts once.
func TestFallingNumbers(t *testing.T) {
	requests := uint64(need.Count(20_000, 200_000))
	c := newDedupTable()
	c.register(1, "agent", 1, 0, Version6)
	s := c.byID(1)
	begun := time.Now()
	for seq := requests; seq > 0; seq-- {
		if _, answered := s.answered(seq); answered {
			t.Fatalf("request %d is answered", seq)
		}
		s.retain(retainedReply{seq: seq, reply: Int(int64(seq))})
	}
	if took := time.Since(begun); took > 10*time.Second {
		need.TooSlow(t, "it took %v", took)
	}
	decoded, err := decodeDedupTable(c.freeze().encode())
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range []*registration{s, decoded.byID(1)} {
		s.raiseLowWater(1000)
		for _, seq := range []uint64{1000, 1001, requests / 2, requests} {
			want := Int(int64(seq))
			if seq == 1000 {
				want = nil
			}
			if got, answered := s.answered(seq); !answered || string(got.reply) != string(want) {
				t.Errorf("request %d: %q, %v", seq, got.reply, answered)
			}
		}
		before := len(s.all())
		if s.dropOldest(s.bytes / 2); len(s.all()) > before/2+1 || len(s.all()) < before/2-1000 {
			t.Errorf("%d of %d replies are left", len(s.all()), before)
		}
		if s.raiseLowWater(requests); s.bytes != 0 || len(s.all()) != 0 {
			t.Errorf("%d bytes are left", s.bytes)
		}
	}
}
