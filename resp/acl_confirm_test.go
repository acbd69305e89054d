package resp

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
	"holdfast/test/kit/wait"
)

// lateStore is that of a node which has just started: it has old users until it catches up.
type lateStore struct {
	*memoryStore
	old    atomic.Pointer[fsm.Users] // nil when it has caught up
	caught chan struct{}
	err    atomic.Pointer[fsm.Error] // of LearnUsers
}

func (s *lateStore) Users() *fsm.Users {
	if old := s.old.Load(); old != nil {
		return old
	}
	return s.memoryStore.Users()
}

func (s *lateStore) LearnUsers(ctx context.Context) (bool, error) {
	if err := s.err.Load(); err != nil {
		return false, err
	}
	select {
	case <-s.caught:
		return true, nil
	case <-ctx.Done():
		return false, ctx.Err()
	}
}

func (s *lateStore) Membership() Status { return s.Status() }

func (s *lateStore) Status() Status {
	status := s.memoryStore.Status()
	if s.old.Load() != nil {
		status.LeaderID = ""
	}
	return status
}

// newLateStore has a user "app" whose password was changed from "old" to "new", and a default user
// that was given the password "pass".
func newLateStore(t *testing.T) *lateStore {
	s := &lateStore{memoryStore: newMemoryStore(), caught: make(chan struct{})}
	acl := func(words ...string) {
		t.Helper()
		var args [][]byte
		for _, word := range append([]string{"ACL", "SETUSER"}, words...) {
			args = append(args, []byte(word))
		}
		if replies, err := s.Write(t.Context(), []fsm.Request{{Calls: []fsm.Call{{Args: args}}}}, 0); err != nil || replies[0].IsError() {
			t.Fatalf("%s, %v", replies, err)
		}
	}
	acl("app", "on", "#"+fsm.PasswordHash("old"), "~*", "+@all")
	s.old.Store(s.memoryStore.Users())
	acl("app", "resetpass", "#"+fsm.PasswordHash("new"))
	acl("default", "on", "#"+fsm.PasswordHash("pass"), "~*", "&*", "+@all")
	return s
}

// Logins by old passwords, or without one, end when the node knows the present users. Until then such
// connections see no keys.
func TestProvisionalLogins(t *testing.T) { synctest.Test(t, testProvisionalLogins) }

func testProvisionalLogins(t *testing.T) {
	store := newLateStore(t)
	s, l := serveInMemory(t, DefaultConfig(), store)
	far := newMemoryListener()
	go s.Serve(farListener{far})
	anonymous, old, fresh := l.dial(t), l.dial(t), l.dial(t)
	anonymous.want("+PONG\r\n", "PING")
	old.want("+OK\r\n", "AUTH", "app", "old")
	old.do("INFO")
	idle := l.dial(t)
	idle.want("+OK\r\n", "AUTH", "app", "old")
	for _, c := range []*testClient{anonymous, old} {
		c.send(command("SET", "k", "v") + command("GET", "k"))
	}
	fresh.send(command("AUTH", "app", "new"))
	remote := far.dial(t)
	remote.send(command("AUTH", "app", "new"))
	time.Sleep(100 * time.Millisecond)
	store.old.Store(nil)
	close(store.caught)
	for _, c := range []*testClient{anonymous, old} {
		for range 2 {
			wantReply(t, c, "-NOAUTH Authentication required.\r\n")
		}
	}
	idle.want("-NOAUTH Authentication required.\r\n", "INFO")
	for _, c := range []*testClient{fresh, remote} {
		wantReply(t, c, "+OK\r\n")
		c.want("+OK\r\n", "SET", "k", "v")
	}
}

// Without a leader nobody can tell the present users. What needs a leader fails, and reads that may be
// stale succeed only if a leader has confirmed the users since the start.
func TestProvisionalLoginsWithoutLeader(t *testing.T) {
	store := newLateStore(t)
	store.err.Store(fsm.NewError("CLUSTERDOWN", "no leader"))
	s, address := serve(t, DefaultConfig(), store)
	c := dial(t, address)
	c.want("+OK\r\n", "AUTH", "app", "old")
	c.want("-CLUSTERDOWN no leader\r\n", "GET", "k")
	c.want("+OK\r\n", "READONLY")
	wait.Until(t, "the server to notice", func() bool { return s.accounts.leaderless.Load() != 0 })
	c.want(string(errorReply(errLoading)), "GET", "k")
	s.accounts.known.Store(true)
	c.want("$-1\r\n", "GET", "k")
	c.want("-CLUSTERDOWN no leader\r\n", "SET", "k", "v")
	c.want("-CLUSTERDOWN no leader\r\n", "ACL", "LIST")
	c.want("-CLUSTERDOWN no leader\r\n", "CLIENT", "TRACKING", "ON", "BCAST")
}
