package resp

import (
	"sync"

	"holdfast/fsm"
	"holdfast/fsm/quota"
)

// userQuota tracks, per ACL user, memory that clients can hold indefinitely. For example, Server.heldQuota has blocked
// commands and queued transactions, with half of Config.InflightBytes as its pool, and hub.taken has subscriptions,
// with twice Config.InflightBytes.
type userQuota struct {
	mu sync.Mutex
	quota.Table[string]
}

const awaitedKeySize = 400 // bytes that each key of a blocking command takes in addition to its name

// take adds bytes to the memory that a user holds, and reports whether they fit. The last argument is the size of the
// pool that all users share. A user may hold at most as much as remains free in the pool afterwards. After success, the
// caller must call give later.
func (k *userQuota) take(user string, bytes, most int64) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.Fits(user, bytes, most) {
		return false
	}
	k.Add(user, bytes)
	return true
}

// takeUpTo is like take, but its last two arguments are fixed limits in bytes: the first for one user, the second for
// all users together.
func (k *userQuota) takeUpTo(user string, bytes, most, pool int64) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.Of(user)+bytes > most || k.Total()+bytes > pool {
		return false
	}
	k.Add(user, bytes)
	return true
}

func (k *userQuota) give(user string, bytes int64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.Add(user, -bytes)
}

// waitingBytes estimates how much memory a blocking command takes while its client waits.
func waitingBytes(r *row, args [][]byte) (bytes int64) {
	for _, arg := range args {
		bytes += int64(len(arg))
	}
	r.KeysIn(args, func(key []byte, _ fsm.KeyRange) { bytes += int64(len(key)) + awaitedKeySize })
	return bytes
}
