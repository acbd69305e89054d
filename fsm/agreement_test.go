package fsm_test

import (
	"bytes"
	"flag"
	"fmt"
	"reflect"
	"testing"

	"holdfast/fsm"
	"holdfast/test/kit/conversation"
	"holdfast/test/kit/need"
	"holdfast/test/kit/random"
)

var agreementSeed = flag.Uint64("agreement-seed", 0, "the seed of TestAgreement; 0 chooses one")

// Three machines that apply the same entries have the same replies, effects, digests and snapshots. The
// first is also defragmented, and the second runs reads between the writes. One machine is restored from a snapshot of another on the way, and
// one snapshot is written long after it was taken. The entries contain all commands, also in
// transactions. They come from nodes that restart and send some requests twice, while keys expire and, for
// some seeds, the number of databases changes.
func TestAgreement(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}
	seed := *agreementSeed
	if seed == 0 {
		seed = need.Seed(t)
	}
	t.Logf("-agreement-seed %d", seed)
	for end := seed + uint64(need.Count(2, 20)); seed < end && !t.Failed(); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { agree(t, seed) })
	}
}

// effects returns what an entry has caused beside its replies. The work decides which requests are deferred and where a script
// stops, and the memory which writes are refused.
func effects(m *fsm.Machine) string {
	return fmt.Sprintf(" events %v, work %d, memory %d", m.Events(), m.Effort(), m.Memory().Used)
}

type monitor struct{}

func (monitor) SentBy(string, string)                 {}
func (monitor) Settled(fsm.Settlement)                {}
func (monitor) RanStaged([]fsm.Call, fsm.Reply)       {}
func (monitor) Calls([][]byte)                        {}
func (monitor) Called(int, [][]byte, bool, fsm.Reply) {}
func (monitor) Ended(fsm.Reply)                       {}

func agree(t *testing.T, seed uint64) {
	const entries = 1500
	l := newLog(seed)
	a, b, c := fsm.New(), fsm.New(), fsm.New()
	a.OnScript = func(uint64) fsm.ScriptWatcher { return monitor{} } // only one node has a script's client
	var frozen *fsm.Snapshot
	var frozenBytes []byte
	readsRun, keys := 0, 0
	for i := uint64(1); i <= entries; i++ {
		entry := l.next(i)
		want := fmt.Sprint(a.Apply(i, entry), effects(a))
		if got := fmt.Sprint(b.ApplyWithReads(i, entry, l.reads), effects(b)); got != want {
			t.Fatalf("entry %d with reads: got %q, want %q", i, got, want)
		}
		for _, group := range l.reads {
			readsRun += len(group.Replies)
		}
		if i%30 == 0 { // the first machine also has an old snapshot, which must not notice
			a.MoveEverything()
		}
		if i%20 == 0 {
			l.used = append(l.used, b.TakeReads()...)
		}
		if got := fmt.Sprint(c.Apply(i, entry), effects(c)); got != want {
			t.Fatalf("entry %d: got %q, want %q", i, got, want)
		}
		if i%10 == 0 {
			if checked, _ := a.Read(0, 0, []fsm.Call{{Args: l.call("SESSION", "CHECK").Args}}); checked[0].IsError() {
				t.Fatalf("after entry %d: %s", i, checked[0])
			}
			now, dice, calls := l.clock+fsm.Millis(l.IntN(100)), l.Uint64(), []fsm.Call{l.call(l.Command()...), l.call(l.Command()...)}
			want, due := a.Read(now, dice, calls)
			for _, m := range []*fsm.Machine{b, c} {
				if got, again := m.Read(now, dice, calls); !reflect.DeepEqual(got, want) || again != due {
					t.Fatalf("%q and %q after entry %d: got %q due %d, want %q due %d", calls[0].Args, calls[1].Args, i, got, again, want, due)
				}
			}
		}
		switch {
		case i%400 == 200: // c continues from a's state
			restored := fsm.New()
			if err := restored.Restore(bytes.NewReader(written(t, a.Snapshot()))); err != nil {
				t.Fatal(err)
			}
			c.Adopt(restored)
		case i%150 == 0:
			for db := range a.Databases() {
				n, _ := a.Keys(db)
				keys += n
			}
			x, y, z := written(t, a.Snapshot()), written(t, b.Snapshot()), written(t, c.Snapshot())
			if !bytes.Equal(x, y) || !bytes.Equal(x, z) {
				t.Fatalf("after entry %d the snapshots differ", i)
			}
			if x, y, z := digest(a), digest(b), digest(c); x != y || x != z {
				t.Fatalf("after entry %d the digests are %s, %s and %s", i, x, y, z)
			}
			if frozen != nil && !bytes.Equal(written(t, frozen), frozenBytes) {
				t.Fatalf("after entry %d the snapshot taken of a before is not what it was", i)
			}
			frozen, frozenBytes = a.Snapshot(), z
		}
	}
	if a.Counts().Expired < 10 && !l.HighDatabases || a.Counts().Expired != b.Counts().Expired {
		t.Errorf("%d and %d keys have expired", a.Counts().Expired, b.Counts().Expired)
	}
	if readsRun < entries/2 {
		t.Errorf("%d reads have run between writes", readsRun)
	}
	if panics := a.Counts().Panics + b.Counts().Panics + c.Counts().Panics; panics > 0 {
		t.Errorf("%d commands have panicked", panics)
	}
	if keys == 0 {
		t.Error("there never were any keys")
	}
}

// SWAPDB looks at all watched keys, in the order of a map. That does not count as a use of them, or machines would differ:
// under this policy, a random number decides whether a use counts.
func TestSwapIsNoUse(t *testing.T) {
	state := func() []byte {
		m := conversation.NewMachine()
		m.Run(0, []string{"CONFIG", "SET", "maxmemory-policy", "allkeys-lfu"})
		watch := []string{"WATCH", "1"}
		for i := range 100 {
			for range 10 {
				m.Run(0, []string{"APPEND", fmt.Sprint(i), "x"})
			}
			watch = append(watch, fmt.Sprint(i))
		}
		m.Run(0, watch)
		m.Run(0, []string{"SWAPDB", "0", "1"})
		return written(t, m.Snapshot())
	}
	if !bytes.Equal(state(), state()) {
		t.Error("two machines that did the same have different snapshots")
	}
}

func written(t *testing.T, s *fsm.Snapshot) []byte {
	t.Helper()
	defer s.Release()
	var buf bytes.Buffer
	if n, err := s.WriteTo(&buf); err != nil || n != int64(buf.Len()) {
		t.Fatalf("%d bytes of %d, %v", n, buf.Len(), err)
	}
	return buf.Bytes()
}

func digest(m *fsm.Machine) string {
	s := m.Snapshot()
	defer s.Release()
	return s.Digest()
}

// log makes entries like those of a cluster with three nodes.
type log struct {
	*random.Source
	clock fsm.Millis
	nodes [3]logNode
	reads []*fsm.GroupReads // between the writes of the last entry
	used  []fsm.Call        // the keys that reads have used
}

type logNode struct {
	incarnation, nonce, seq, lowWater uint64
	sent                              [][]byte // requests above the low-water mark
}

func newLog(seed uint64) *log {
	l := &log{Source: random.New(seed), clock: 1_700_000_000_000}
	l.Near, l.Sessions, l.HighDatabases = true, seed%2 == 0, seed%3 == 0
	return l
}

func (l *log) next(index uint64) []byte {
	l.clock += fsm.Millis(l.IntN(30) - 2) // a new leader's clock may be behind
	l.Now, l.reads = int64(l.clock), nil
	at := l.IntN(len(l.nodes))
	n := &l.nodes[at]
	name := fmt.Sprint("n", at)
	switch {
	case n.incarnation == 0 || l.IntN(200) == 0:
		prev := n.incarnation
		if l.IntN(5) > 0 || prev == 0 { // otherwise it names one that is not the latest
			*n = logNode{incarnation: index, nonce: l.Uint64()}
		} else {
			prev++
		}
		return fsm.AppendRegistration(nil, l.clock, name, l.Uint64(), prev)
	case l.IntN(300) == 0:
		n.incarnation = 0
		return fsm.AppendDeparture(nil, l.clock, name)
	case l.IntN(300) == 0:
		return fsm.AppendFormed(nil, l.clock, fmt.Sprint(l.Uint64()))
	case l.IntN(300) == 0:
		return fsm.AppendCheck(nil, l.clock)
	case l.IntN(20) == 0:
		return fsm.Stamp(fsm.AppendEntry(nil, l.clock, l.Uint64(), nil), fsm.LatestVersion)
	}
	var sections []fsm.Section
	for i := range l.nodes {
		if l.nodes[i].incarnation != 0 && (i == at || l.IntN(4) == 0) {
			sections = append(sections, l.section(&l.nodes[i]))
		}
	}
	return fsm.Stamp(fsm.AppendEntry(nil, l.clock, l.Uint64(), sections), fsm.LatestVersion)
}

// section returns new requests of a node, and some that it has sent before.
func (l *log) section(n *logNode) fsm.Section {
	s := fsm.Section{Incarnation: n.incarnation}
	if answered := uint64(l.IntN(len(n.sent) + 1)); l.IntN(3) == 0 {
		n.lowWater += answered
		n.sent = n.sent[answered:]
	}
	s.LowWater = n.lowWater
	for _, request := range n.sent {
		if l.IntN(4) == 0 {
			s.Requests = append(s.Requests, request...)
			s.Count++
		}
	}
	for range 1 + l.IntN(3) {
		n.seq++
		request := fsm.AppendRequest(nil, n.seq, l.request())
		reads := fsm.AppendRead(fsm.AppendRead(nil, 0, l.call(l.Command()...)), 1, l.call(l.Command()...))
		l.reads = append(l.reads, &fsm.GroupReads{Incarnation: n.incarnation, First: n.seq, Encoded: reads})
		n.sent = append(n.sent, request)
		s.Requests = append(s.Requests, request...)
		s.Count++
	}
	return s
}

func (l *log) request() fsm.Request {
	if l.HighDatabases && l.IntN(30) == 0 {
		return l.resize()
	}
	watcher := fmt.Sprint(1 + l.IntN(3))
	switch l.IntN(20) {
	case 0:
		return fsm.Request{Calls: []fsm.Call{l.call("WATCH", watcher, fmt.Sprint("s", l.IntN(4)), fmt.Sprint("e", l.IntN(4)))}}
	case 1:
		return fsm.Request{Calls: []fsm.Call{l.call("UNWATCH", watcher)}}
	case 2:
		setting := [][]string{
			{"notify-keyspace-events", "", "KEA", "Ex"}, {"maxmemory", "0", "20000", "50000"},
			{"maxmemory-policy", "noeviction", "allkeys-lru", "allkeys-lfu", "volatile-ttl", "volatile-lfu", "allkeys-random"},
		}[l.IntN(3)]
		return fsm.Request{Calls: []fsm.Call{l.call("CONFIG", "SET", setting[0], setting[1+l.IntN(len(setting)-1)])}}
	case 3, 4, 5:
		r := fsm.Request{Multi: true}
		for range l.IntN(5) {
			r.Calls = append(r.Calls, l.call(l.Command()...))
		}
		if l.IntN(2) == 0 {
			r.Watch = 1 + l.Uint64N(3)
		}
		return r
	}
	if len(l.used) > 0 {
		call := l.used[0]
		l.used = l.used[1:]
		return fsm.Request{Calls: []fsm.Call{call}}
	}
	command := l.Command()
	if row, err := fsm.Lookup(l.call(command...).Args); err == nil && row.Flags&(fsm.Blocking|fsm.Write) == fsm.Blocking|fsm.Write {
		if command = append([]string{"AWAIT", fmt.Sprint(1 + l.IntN(50))}, command...); l.IntN(10) == 0 {
			command = []string{"UNAWAIT", fmt.Sprint(1 + l.IntN(50))}
		}
	}
	return fsm.Request{Calls: []fsm.Call{l.call(command...)}}
}

// resize returns a request that changes the number of databases. Some first remove what would stand in the way.
func (l *log) resize() fsm.Request {
	r, databases := fsm.Request{Multi: true}, []string{"16", "128", "256", "256", "256"}[l.IntN(5)]
	add := func(args ...string) { r.Calls = append(r.Calls, fsm.Call{Args: l.call(args...).Args}) }
	if databases != "256" && l.IntN(4) == 0 {
		add("FLUSHALL")
		for _, n := range l.nodes {
			add("UNAWAIT", "0", fmt.Sprint(n.incarnation))
		}
		for watcher := range 4 {
			add("UNWATCH", fmt.Sprint(watcher))
		}
	}
	add("CONFIG", "SET", "databases", databases)
	return r
}

func (l *log) call(args ...string) fsm.Call {
	call := fsm.Call{DB: l.Database()}
	for _, arg := range args {
		call.Args = append(call.Args, []byte(arg))
	}
	return call
}
