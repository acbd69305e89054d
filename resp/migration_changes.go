package resp

import (
	"context"
	"maps"
	"slices"
	"sync"

	"holdfast/fsm"
)

// changedKeys collects the names of changed keys for the way back, as the marks at the source do for the way in. It serves the
// connection that has asked last.
type changedKeys struct {
	mu     sync.Mutex
	reader *socket         // nil if nobody asks
	names  map[string]bool // nil if every key may have changed
	bytes  int
}

const (
	maxChangedBytes = 32 << 20
	changedOverhead = 64 // of each name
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

// take returns the names since the connection's last call, or nil, and begins anew.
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

// migrationChanges covers every write that was acknowledged before the call. Changed hears of an entry before the next one is applied,
// so the call writes one more, and waits for it with a read.
func migrationChanges(c *conn, _ [][]byte) (fsm.Reply, error) {
	nothing := fsm.Request{Calls: []fsm.Call{{Args: [][]byte{[]byte("SETMIGRATION"), []byte("nobody nothing"), nil}}}}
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
