package resp

import (
	"context"
	"maps"
	"slices"
	"sync"

	"holdfast/fsm"
)

// changedKeys collects the names of changed keys for a migration back to Redis, which polls them with MIGRATION
// CHANGES. Only the connection that has polled last gets the names. A migration from Redis finds its changed keys by
// the markers that agents write at the source instead.
type changedKeys struct {
	mu     sync.Mutex
	reader *socket         // the connection that has polled last; nil if there is none
	names  map[string]bool // keys changed since the last poll; nil if any key may have changed, or nobody polls
	bytes  int
}

const (
	maxChangedBytes = 32 << 20
	changedOverhead = 64 // bytes that each name counts against maxChangedBytes, beyond its length
)

func (k *changedKeys) add(keys []string, all bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.names == nil {
		return
	}
	for _, key := range keys {
		if !k.names[key] {
			k.names[key] = true
			k.bytes += len(key) + changedOverhead
		}
	}
	if all || k.bytes > maxChangedBytes {
		k.names = nil
	}
}

// take returns the names of the keys that have changed since this connection's last call, and starts a new set. It
// returns nil if any key may have changed, as on a connection's first call.
func (k *changedKeys) take(c *socket) map[string]bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	names := k.names
	if k.reader != c {
		names = nil
		context.AfterFunc(c.ctx, func() { k.leave(c) })
	}
	k.reader, k.names, k.bytes = c, map[string]bool{}, 0
	return names
}

func (k *changedKeys) leave(c *socket) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.reader == c {
		k.reader, k.names = nil, nil
	}
}

// migrationChanges handles MIGRATION CHANGES. Its reply covers every write that was acknowledged before the call.
// Server.Changed is only guaranteed to have seen a log entry once the next one is applied, so the handler first writes
// an entry that changes nothing, and waits for it with a read.
func migrationChanges(c *conn, _ [][]byte) (fsm.Reply, error) {
	nothing := requestOf(serverCall([][]byte{[]byte("SETMIGRATION"), []byte("nobody nothing"), nil}))
	reply, err := c.writeRequest(nothing)
	if err != nil || reply.IsError() {
		return reply, err
	}
	if _, err := migrationGet(c, nil); err != nil {
		return nil, err
	}
	names := c.server.changedKeys.take(c.socket)
	c.server.node.TrackChanges(true)
	if names == nil {
		return fsm.NilArray, nil
	}
	return bulkStrings(slices.Sorted(maps.Keys(names))), nil
}
