package resp

import (
	"context"
	"strconv"
	"sync"
	"time"

	"holdfast/fsm"
)

// heldLocks keeps a connection's locks from expiring, and deletes them when the connection ends: see HOLDLOCKS. It is
// safe for concurrent use.
//
// A lock is an ordinary key with a TTL, so it still expires if this process dies. The cluster knows nothing of the
// connection, and a lock that is given up before its first renewal costs no write.
type heldLocks struct {
	env      *environment
	accounts *accounts
	pause    *pause
	sock     *socket
	profile  *profile

	mu    sync.Mutex
	store Store       // the same as login.store
	set   *lockSet    // nil if the connection holds no lock
	timer *time.Timer // runs renew; nil unless a renewal is scheduled or running
	due   time.Time   // when timer fires, or has fired
}

// lockSet is the arguments of a HOLDLOCKS. It is never modified, and is part of connState.
type lockSet struct {
	DB      uint8 `json:",omitzero"`
	Token   []byte
	Seconds int64
	Keys    [][]byte
}

// period returns the time between renewals. It leaves a lock three quarters of its TTL to outlast a failover.
func (s *lockSet) period() time.Duration { return time.Duration(s.Seconds) * time.Second / 4 }

// expireLocksScript sets the TTL of each key that still has the token; 0 deletes the key. It is a script because the
// source of a migration may lack SET IFEQ and DELEX.
const expireLocksScript = `for _, key in ipairs(KEYS) do
	if redis.pcall('GET', key) == ARGV[1] then redis.call('EXPIRE', key, ARGV[2]) end
end`

// expiration returns the command line that gives the locks a TTL.
func (s *lockSet) expiration(seconds int64) [][]byte {
	args := [][]byte{[]byte("EVAL"), []byte(expireLocksScript), strconv.AppendInt(nil, int64(len(s.Keys)), 10)}
	args = append(args, s.Keys...)
	return append(args, s.Token, strconv.AppendInt(nil, seconds, 10))
}

// hold replaces the held locks, and has them renewed within a time. It never postpones a renewal, because a client
// that waits for one lock may keep naming another that it has.
func (h *heldLocks) hold(set *lockSet, within time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.set = set
	due := time.Now().Add(within)
	switch {
	case h.timer == nil:
		h.timer = time.AfterFunc(within, h.renew)
		h.due = due
	case due.Before(h.due) && h.timer.Stop():
		h.timer.Reset(within)
		h.due = due
	}
}

// useStore follows a change of login.store.
func (h *heldLocks) useStore(store Store) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.store = store
}

func (h *heldLocks) currentStore() Store {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.store
}

// held returns the locks, or nil if there are none.
func (h *heldLocks) held() *lockSet {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.set
}

// forget stops renewing the locks, which then expire, and returns them.
func (h *heldLocks) forget() *lockSet {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.timer != nil && h.timer.Stop() {
		h.timer = nil
	}
	set := h.set
	h.set = nil
	return set
}

// release deletes the locks. If the cluster does not answer in time, they are left to expire.
func (h *heldLocks) release() {
	if set := h.forget(); set != nil {
		h.expire(h.env.draining, set, 0)
	}
}

// renew is the timer's callback, and schedules the next renewal.
func (h *heldLocks) renew() {
	began := time.Now()
	if set := h.held(); set != nil {
		h.sock.keepAlive(max(set.period(), time.Second)) // or a client whose host has died would keep its locks for minutes
		h.expire(h.sock.ctx, set, set.Seconds)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.set == nil {
		h.timer = nil
		return
	}
	h.due = began.Add(h.set.period())
	h.timer.Reset(time.Until(h.due))
}

// expire gives the locks a TTL as the connection's current ACL user.
func (h *heldLocks) expire(ctx context.Context, set *lockSet, seconds int64) {
	ctx, cancel := context.WithTimeout(ctx, h.env.cfg.CommitTimeout)
	defer cancel()
	if !h.pause.wait(ctx, true) {
		return
	}
	user := h.accounts.user(h.profile.currentInfo().user)
	if user == nil {
		return
	}
	request := requestOf(fsm.Call{DB: set.DB, Args: set.expiration(seconds)})
	if !user.Unrestricted() {
		request.User = user.Name
	}
	replies, err := h.currentStore().Write(ctx, []fsm.Request{request}, h.env.cfg.GroupBytes)
	if err == nil && len(replies) > 0 && replies[0].IsError() {
		h.env.limitedLog.Warn("cannot renew or release a client's locks", "client", h.sock.address(), "error", string(replies[0]))
	}
}
