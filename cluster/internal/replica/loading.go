package replica

// A node that starts has only its last snapshot, and replays the log from there. It keeps no record of how far it had come
// before, but that cannot be beyond any read index that it obtains after the start. Until its copy has reached the first
// such index, the node is loading, and shows nobody the copy.

// NoteReadIndex records a read index that this process has obtained. Only the first one counts.
func (c *Replica) NoteReadIndex(index uint64) {
	if c.firstReadIndex.Load() == 0 {
		c.firstReadIndex.CompareAndSwap(0, max(index, 1))
	}
}

// Loading reports whether the copy may be older than it was before this node started. That is also so while the node has
// dropped its keys to load a snapshot.
func (c *Replica) Loading() bool {
	first := c.firstReadIndex.Load()
	return first == 0 || c.Machine.Index() < first || c.Machine.KeysDropped()
}
