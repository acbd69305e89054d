package resp

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
	"holdfast/test/kit/wait"
)

// testUpstream is the keyspace as one user of an agent sees it.
type testUpstream struct {
	*memoryStore
	clients *atomic.Int32              // that have logged in
	refused *atomic.Bool               // the nodes do not let the user in
	others  *atomic.Bool               // the nodes do not let those in that log in here
	known   *atomic.Pointer[fsm.Users] // what the agent knows of the users
}

func newTestUpstream(nodes *memoryStore) *testUpstream {
	u := &testUpstream{nodes, new(atomic.Int32), new(atomic.Bool), new(atomic.Bool), new(atomic.Pointer[fsm.Users])}
	u.known.Store(&fsm.Users{})
	return u
}

func (u *testUpstream) UserName() string  { return "app" }
func (u *testUpstream) LoggedIn() bool    { return !u.refused.Load() }
func (u *testUpstream) Users() *fsm.Users { return u.known.Load() }
func (u *testUpstream) Leave()            { u.clients.Add(-1) }

func (u *testUpstream) Login(_ context.Context, name, _ string) (Upstream, error) {
	u.clients.Add(1)
	u.known.Store(u.memoryStore.Users()) // the nodes have told
	return &testUpstream{u.memoryStore, u.clients, u.others, u.others, u.known}, nil
}

func (u *testUpstream) LearnRights(context.Context) error {
	u.known.Store(u.memoryStore.Users())
	return nil
}

func (u *testUpstream) Subscribe(context.Context, uint64, string, int) error { return nil }

func (u *testUpstream) Publish(_ context.Context, calls []fsm.Call) ([]fsm.Reply, error) {
	return slices.Repeat([]fsm.Reply{fsm.Int(0)}, len(calls)), nil
}

func (u *testUpstream) CountReceivers(_ context.Context, channels fsm.Receivers) ([]byte, error) {
	return channels.Encode(), nil
}

func (u *testUpstream) Dump(context.Context, bool, bool) (io.ReadCloser, error) {
	return nil, errors.New("not here")
}

func (u *testUpstream) Call(context.Context, fsm.Call) (fsm.Reply, error) { return fsm.OK, nil }

func (u *testUpstream) CallLong(ctx context.Context, call fsm.Call) (fsm.Reply, error) {
	return u.Call(ctx, call)
}

// A client of an agent logs in like one of a node. The agent hears when it has gone.
func TestLoginAtAgent(t *testing.T) {
	nodes := newMemoryStore()
	_, address := serve(t, DefaultConfig(), nodes)
	admin := dial(t, address)
	admin.want("+OK\r\n", "ACL", "SETUSER", "default", "on", "nopass", "+@all", "~*")

	upstream := newTestUpstream(nodes)
	upstream.refused.Store(true)
	_, address = serveAgent(t, upstream)
	c := dial(t, address)
	c.want("-NOAUTH Authentication required.\r\n", "GET", "k")
	c.want(string(errorReply(errNoPassword)), "AUTH", "pw")
	c.want("-NOAUTH Authentication required.\r\n", "GET", "k")
	admin.want("+OK\r\n", "CONFIG", "SET", "requirepass", "pw")
	c.want("+OK\r\n", "AUTH", "pw")
	c.want("+OK\r\n", "AUTH", "default", "pw")
	c.want("$-1\r\n", "GET", "k")
	admin.want("+OK\r\n", "AUTH", "pw")
	admin.want("+OK\r\n", "ACL", "SETUSER", "reader", "on", ">pw", "~*", "+get", "+auth")
	c.want("+OK\r\n", "AUTH", "reader", "pw")
	c.want("-NOPERM this user has no permissions to run the 'multi' command\r\n", "MULTI")
	admin.want("+OK\r\n", "ACL", "SETUSER", "reader", "+multi", "+discard", "+slowlog")
	c.want("+OK\r\n", "MULTI")
	c.want("+OK\r\n", "DISCARD")
	c.want("+OK\r\n", "SLOWLOG", "RESET")
	admin.want("+OK\r\n", "ACL", "SETUSER", "reader", "-slowlog")
	c.want("-NOPERM this user has no permissions to run the 'slowlog|reset' command\r\n", "SLOWLOG", "RESET")
	upstream.others.Store(true) // the password has changed
	c.want("$-1\r\n", "GET", "k")
	if rest := c.rest(); rest != "" {
		t.Errorf("got %q", rest)
	}
	wait.Until(t, "the agent to notice that its clients have gone", func() bool { return upstream.clients.Load() == 0 })
}

// serveAgent starts the server of an agent.
func serveAgent(t *testing.T, upstream Upstream) (*Server, string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := NewAgent(DefaultConfig(), upstream, slog.New(slog.DiscardHandler))
	go s.Serve(l)
	t.Cleanup(func() { s.Close() })
	return s, l.Addr().String()
}

// lateNode is an Upstream whose nodes are there at some time.
type lateNode struct {
	*testUpstream
	there chan struct{}
}

func (u lateNode) LearnUsers(ctx context.Context) (bool, error) {
	select {
	case <-u.there:
		return true, nil
	case <-ctx.Done():
		return false, errors.New("no node")
	}
}

// All nodes have been gone for a while. A client that connects to the agent waits for them like those that were there before.
func TestNewClientWaitsForNodes(t *testing.T) { synctest.Test(t, testNewClientWaitsForNodes) }

func testNewClientWaitsForNodes(t *testing.T) {
	nodes := lateNode{newTestUpstream(newMemoryStore()), make(chan struct{})}
	s, l := NewAgent(DefaultConfig(), nodes, slog.New(slog.DiscardHandler)), newMemoryListener()
	go s.Serve(l)
	defer s.Close()
	s.accounts.leaderless.Store(time.Now().Add(-time.Hour).UnixNano())
	c := l.dial(t)
	time.AfterFunc(50*time.Millisecond, func() { close(nodes.there) })
	c.want("$-1\r\n", "GET", "k")
}
