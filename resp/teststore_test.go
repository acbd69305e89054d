package resp

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"testing"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/cluster/status"
	"holdfast/fsm"
)

// memoryStore is a Store without a cluster: writes are applied at once to a Machine.
type memoryStore struct {
	mu      sync.Mutex
	machine *fsm.Machine
	index   uint64
	seq     uint64

	groups       [][]int // commands in each request of each group written
	reads        []int   // commands answered in each batch that had only reads
	most         int     // bytes of the replies to a batch or a group
	local        int     // batches read by ReadLocal
	writePermits chan struct{}
	status       Status
	isNew        bool // the node has never started

	old      error     // what CheckBlocking returns
	served   fsm.Reply // to client 7 of an agent
	listener *Server
	awaiting outbox.Awaiting
}

func newMemoryStore() *memoryStore {
	s := &memoryStore{machine: fsm.New(), status: Status{LimitsMemory: true, LimitsEncodings: true, KnowsMoves: true, NodeID: "n1", ClusterID: "test", Role: "leader", LeaderID: "n1",
		Term: 3, Voters: 1, Members: []status.Member{{ID: "n1", Bus: "127.0.0.1:17001", Client: "127.0.0.1:7001", Voter: true, Leader: true, Self: true, Reachable: true}}}}
	s.awaiting.Received = func(uint64, fsm.Reply) {} // the answers expire instead
	s.awaiting.Write = func(ctx context.Context, call fsm.Call) (fsm.Reply, error) {
		replies, err := s.Write(ctx, []fsm.Request{{Calls: []fsm.Call{call}}}, 1)
		if err != nil {
			return nil, err
		}
		return replies[0], nil
	}
	s.machine.OnScript = func(uint64) fsm.ScriptWatcher {
		if s.listener == nil {
			return nil
		}
		return s.listener.WatchScript()
	}
	s.apply(fsm.AppendFormed(nil, 1, "test"))
	s.apply(fsm.AppendRegistration(nil, 1, "n1", 1, 0))
	return s
}

func (s *memoryStore) apply(entry []byte, reads ...*fsm.GroupReads) []fsm.Result {
	s.index++
	results := s.machine.ApplyWithReads(s.index, entry, reads)
	for _, served := range s.machine.Served() {
		s.awaiting.Hear(served.Number, served.Reply)
	}
	if s.listener != nil {
		keys, all := s.machine.Changes()
		s.listener.ChangedBy(s.index, keys, s.machine.Authors(), all)
		s.listener.Events(s.index, s.machine.Events())
	}
	return results
}

func (s *memoryStore) Write(ctx context.Context, group []fsm.Request, limit int) ([]fsm.Reply, error) {
	if s.writePermits != nil {
		select {
		case <-s.writePermits:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	length, _ := s.machine.GroupLength(group, limit, true)
	group = group[:length]
	var sizes []int
	writes := 0
	for _, r := range group {
		sizes = append(sizes, len(r.Calls))
		if !r.Read {
			writes++
		}
	}
	if writes == 0 {
		return s.read(callsOf(group), limit), nil
	}
	s.groups = append(s.groups, sizes)
	section := fsm.Section{Incarnation: 2, LowWater: s.seq, Count: writes}
	reads := &fsm.GroupReads{Incarnation: 2, First: s.seq + 1}
	section.Requests, reads.Encoded = fsm.EncodeGroup(nil, group, s.seq+1)
	if onSend := group[0].OnSend; onSend != nil {
		onSend(fsm.RequestID{Incarnation: 2, Seq: s.seq + 1}, writes)
	}
	s.seq += uint64(writes)
	var answers []fsm.Reply
	for _, r := range s.apply(fsm.Stamp(fsm.AppendEntry(nil, fsm.Millis(time.Now().UnixMilli()), 1, []fsm.Section{section}), fsm.LatestVersion), reads) {
		answers = append(answers, r.Reply)
	}
	replies := fsm.GroupReplies(group, answers, reads.Replies)
	s.most = max(s.most, total(replies))
	return replies, nil
}

func (s *memoryStore) SplitTouches(group []fsm.Request, limit int) (int, bool) {
	return s.machine.SplitTouches(func() fsm.Millis { return fsm.Millis(time.Now().UnixMilli()) }, group, limit)
}

func (s *memoryStore) Read(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.read(calls, limit), nil
}

func (s *memoryStore) read(calls []fsm.Call, limit int) []fsm.Reply {
	now := fsm.Millis(time.Now().UnixMilli())
	replies, due := s.machine.ReadSome(now, 1, calls, limit)
	if due != 0 {
		s.apply(fsm.Stamp(fsm.AppendEntry(nil, now, 1, nil), fsm.LatestVersion))
		replies, _ = s.machine.ReadSome(now, 1, calls, limit)
	}
	s.reads = append(s.reads, len(replies))
	s.most = max(s.most, total(replies))
	return replies
}

func total(replies []fsm.Reply) (bytes int) {
	for _, reply := range replies {
		bytes += len(reply)
	}
	return bytes
}

func (s *memoryStore) ReadLocal(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, error) {
	s.mu.Lock()
	s.local++
	s.mu.Unlock()
	return s.Read(ctx, calls, limit)
}

func (s *memoryStore) Wait(ctx context.Context, _, others int) (here, reached int, err error) {
	if others > 0 {
		<-ctx.Done()
	}
	return 1, 0, nil
}

func (s *memoryStore) Save(ctx context.Context) error { return nil }

func (s *memoryStore) Snapshot(ctx context.Context) (*fsm.Snapshot, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.machine.Snapshot(), nil
}

func (s *memoryStore) Digest(ctx context.Context) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	snapshot := s.machine.Snapshot()
	defer snapshot.Release()
	return snapshot.Digest(), nil
}

func (s *memoryStore) Settle(context.Context) error             { return nil }
func (s *memoryStore) LearnUsers(context.Context) (bool, error) { return true, nil }
func (s *memoryStore) Ready() error                             { return nil }
func (s *memoryStore) Lead(context.Context) error               { return nil }
func (s *memoryStore) Forget(context.Context, string) error     { return nil }
func (s *memoryStore) Users() *fsm.Users                        { return s.machine.Users() }

func (s *memoryStore) Broadcast(_ context.Context, message []byte) [][]byte {
	if s.listener == nil {
		return nil
	}
	return [][]byte{s.listener.Receive(message, status.Position{})}
}

func (s *memoryStore) BroadcastEach(_ context.Context, first status.Position, messages [][]byte) (answers [][][]byte, err error) {
	for i, message := range messages {
		at := status.Position{Source: first.Source, Number: first.Number + uint64(i)}
		answers = append(answers, [][]byte{s.listener.Receive(message, at)})
	}
	return answers, nil
}

// Setting pretends that the node has started before without flags, so that its start writes nothing that a test would count.
func (s *memoryStore) Setting(name string) (string, bool) {
	value, ok := s.machine.Setting(name)
	if !ok && !s.isNew && name == recordSetting(s.status.NodeID) {
		return "{}", true
	}
	return value, ok
}

func (s *memoryStore) Membership() Status { return s.Status() }

func (s *memoryStore) Status() Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.status
	now.CommitIndex, now.AppliedIndex, now.Counts = s.index, s.index, s.machine.Counts()
	now.Memory = s.machine.Memory()
	for db := range s.machine.Databases() {
		if keys, expires := s.machine.Keys(db); keys > 0 {
			now.Keys = append(now.Keys, status.Keys{DB: db, Keys: keys, Expires: expires})
		}
	}
	return now
}

// serve starts a server on a free port, and returns its address.
func serve(t testing.TB, cfg Config, store Node) (*Server, string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return serveOn(t, l, cfg, store), l.Addr().String()
}

func serveOn(t testing.TB, l net.Listener, cfg Config, store Node) *Server {
	t.Helper()
	if err := cfg.Validate(); err != nil {
		t.Fatal(err)
	}
	s := New(cfg, store, slog.New(slog.DiscardHandler))
	if memory, ok := store.(*memoryStore); ok {
		memory.listener = s
	}
	done := make(chan error, 1)
	go func() { done <- s.Serve(l) }()
	t.Cleanup(func() {
		s.Close()
		if err := <-done; err != ErrServerClosed {
			t.Errorf("Serve returned %v", err)
		}
	})
	return s
}

func (s *memoryStore) RegisterAgent(_ context.Context, name, _ string) (uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.apply(fsm.AppendRegistration(nil, 1, "agent:"+name, 1, 0))
	return s.index, nil
}

func (s *memoryStore) WriteForAgent(_ context.Context, group fsm.AgentGroup, _ int) (replies []fsm.Reply, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := fsm.Millis(time.Now().UnixMilli())
	section := fsm.Section{Incarnation: group.Incarnation, LowWater: group.LowWater, Count: len(group.Requests)}
	for i, r := range group.Requests {
		section.Requests = fsm.AppendRequest(section.Requests, group.Numbers[i], r)
	}
	for _, result := range s.apply(fsm.Stamp(fsm.AppendEntry(nil, now, 1, []fsm.Section{section}), fsm.LatestVersion)) {
		replies = append(replies, result.Reply)
	}
	return replies, nil
}

func (s *memoryStore) ForgetAgent(_ context.Context, name string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.apply(fsm.AppendDeparture(nil, 1, "agent:"+name))
	return nil
}

func (s *memoryStore) Await(ctx context.Context, number uint64, call fsm.Call) (fsm.Reply, error) {
	ended := make(chan struct{})
	defer close(ended)
	go func() { // time passes
		for {
			select {
			case <-ended:
				return
			case <-time.After(time.Millisecond): // wall time: the tick of this store's clock
				s.mu.Lock()
				s.apply(fsm.Stamp(fsm.AppendEntry(nil, fsm.Millis(time.Now().UnixMilli()), 1, nil), fsm.LatestVersion))
				s.mu.Unlock()
			}
		}
	}()
	return s.awaiting.Await(ctx, number, call)
}

func (s *memoryStore) CheckBlocking() error { return s.old }

func (s *memoryStore) RenewTicket(context.Context, string, string) (uint64, error) {
	return 0, nil
}
func (s *memoryStore) HasTicket(string, string, uint64) bool { return false }

func (s *memoryStore) RevokeTickets(context.Context, string, string) error { return nil }

func (s *memoryStore) CheckAgent(context.Context, string, uint64) error { return nil }

func (s *memoryStore) AnswersFor(_ uint64, hear func(uint64, fsm.Reply)) func() {
	if s.served != nil {
		hear(7, s.served)
	}
	return func() {}
}

func (s *memoryStore) TrackChanges(on bool) { s.machine.TrackChanges(on) }

func (s *memoryStore) Committed(context.Context) uint64 { return s.machine.Index() }

func (s *memoryStore) CheckScript(args [][]byte) error { return s.machine.CheckScript(args) }

func (s *memoryStore) ScriptWrites(args [][]byte) bool { return s.machine.ScriptWrites(args) }

func (s *memoryStore) AwaitChanged(context.Context) error { return nil }
