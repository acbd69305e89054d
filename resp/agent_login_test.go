package resp

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"holdfast/cluster/respconn"
	"holdfast/fsm"
	"holdfast/test/kit/wait"
)

// thawedStore hears of a new password only when it asks the leader.
type thawedStore struct {
	*memoryStore
	missed atomic.Bool
}

func (s *thawedStore) LearnUsers(ctx context.Context) (bool, error) {
	if s.missed.Load() {
		s.Write(ctx, []fsm.Request{requestOf(serverCall(respconn.Args("ACL", "SETUSER", "app", "resetpass")))}, 1)
	}
	return true, nil
}

func (*thawedStore) RenewTicket(context.Context, string, string) (uint64, error) { return 1, nil }

func TestLateTicketNeedsPresentPassword(t *testing.T) {
	store := &thawedStore{memoryStore: newMemoryStore()}
	s, address := serve(t, DefaultConfig(), store)
	c, secret := dial(t, address), "\x10"+strings.Repeat("s", 16)
	c.want("+OK\r\n", "ACL", "SETUSER", "app", "on", ">pw")
	wait.Until(t, "the users", s.accounts.current.Load)
	c.want("+OK\r\n", "AUTH", "app", "pw")
	c.want("$1\r\n\x01\r\n", "AGENT", "TICKET", secret)
	store.missed.Store(true)
	c.want("$1\r\n\x00\r\n", "AGENT", "TICKET", secret)
}
