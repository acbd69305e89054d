package resp

import (
	"sync"

	"holdfast/fsm"
	"holdfast/fsm/quota"
)

// userQuota tracks, per ACL user, memory that clients can hold indefinitely. Server.kept has blocked commands and queued
// transactions, with half of the memory for large commands as its pool; the hub's has subscriptions, with four times that.
type userQuota struct {
	mu sync.Mutex
	quota.Table[string]
}

const awaitedKeySize = 400 // what a key takes beside its name

// take reports whether a user may take so many bytes of most. Then give has to be called later.
func (k *userQuota) take(user string, bytes, most int64) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.Fits(user, bytes, most) {
		return false
	}
	k.Add(user, bytes)
	return true
}

// takeUpTo is take where a user may have most, and all together pool.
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

// waitingBytes returns about how much memory a command takes while its client waits.
func waitingBytes(r *row, args [][]byte) (bytes int64) {
	for _, arg := range args {
		bytes += int64(len(arg))
	}
	r.KeysIn(args, func(key []byte, _ fsm.KeyRange) { bytes += int64(len(key)) + awaitedKeySize })
	return bytes
}
