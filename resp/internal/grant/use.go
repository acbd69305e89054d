package grant

import "holdfast/fsm"

// Use represents commands that are in flight to the keyspace. It invalidates the grants of their keys when it begins,
// and no read that overlaps it yields a new grant for them. It must be ended before the commands are answered, whatever
// their outcome.
type Use struct {
	cache     *Cache
	table     *table // the Cache's table when the Use began; nil if there was no local touch policy
	*useState        // nil if table is nil
}

// useState is what a Use has recorded in its table, and has to undo or complete when it ends.
type useState struct {
	tick     uint64
	running  []*changes // the trackers, of one slot or of the whole table, in which this Use counts as an in-flight command
	pipeline pipeline
}

// Begin begins a Use for requests that are sent unchanged, so that they neither yield grants nor are answered locally.
func (m *Cache) Begin(requests ...fsm.Request) Use {
	u := m.lock()
	if u.table == nil {
		return u
	}
	defer u.table.mu.Unlock()
	for i := range requests {
		u.invalidateGrants(&requests[i])
	}
	return u
}

// BeginAny begins a Use for a command that may change any key. It invalidates all grants.
func (m *Cache) BeginAny() Use {
	u := m.lock()
	if u.table == nil {
		return u
	}
	defer u.table.mu.Unlock()
	u.beginChange(&u.table.all)
	return u
}

// lock returns a new Use. If the Use has a table, that table's mu is locked, and the caller must unlock it.
func (m *Cache) lock() Use {
	t := m.table.Load()
	if t == nil {
		return Use{cache: m}
	}
	t.mu.Lock()
	t.tick++
	return Use{m, t, &useState{tick: t.tick}}
}

// invalidateGrants invalidates the grants of the keys that a request may change or read.
func (u Use) invalidateGrants(r *fsm.Request) {
	if r.Stage.Number != 0 { // a transaction sent in several requests (fsm.Stage) may use any key, so invalidate all grants
		u.beginChange(&u.table.all)
	}
	for _, call := range r.Calls {
		args := call.Args
		if fsm.IsWaiterUpkeep(args) {
			continue
		}
		if fsm.Waits(args) { // strip the prefix of "AWAIT number command"
			args = args[2:]
		}
		cmd, err := fsm.Lookup(args)
		if err != nil || !cmd.Accepts(len(args)) || cmd.Group == "transactions" {
			// An invalid command, WATCH or UNWATCH neither changes nor reads a key.
			continue
		}
		named := false
		cmd.KeysIn(args, func(key []byte, _ fsm.KeyRange) {
			named = true
			if u.table.prefixes.Match(key) {
				u.invalidateGrant(u.table.slotOf(key))
			}
		})
		if cmd.Group == "scripting" || cmd.Keys.Derived || !named && cmd.Writes(args) {
			u.beginChange(&u.table.all)
		}
	}
}

func (u Use) invalidateGrant(s *slot) {
	s.cachedGrant, s.requestedAt = cachedGrant{}, 0
	u.beginChange(&s.changes)
}

func (u Use) beginChange(c *changes) {
	c.running++
	c.last = u.tick
	u.running = append(u.running, c)
}

// End ends a Use from Begin or BeginAny.
func (u Use) End() { u.end(nil) }

// end ends the Use. If the Use belongs to a pipeline, end caches the grants that have arrived with the given replies
// from the keyspace.
func (u Use) end(replies []fsm.Reply) {
	if u.cache.table.Load() != u.table {
		// The touch policies have changed, and the Cache's new table does not know this Use, so invalidate all grants
		// in that table.
		u.cache.BeginAny().End()
	}
	t := u.table
	if t == nil {
		return
	}
	u.pipeline.learn(replies)
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, c := range u.running {
		c.running--
	}
	u.remember()
	t.tick++
	for _, c := range u.running {
		c.last = t.tick
	}
	for _, a := range u.pipeline.candidates {
		a.slot.last = t.tick
	}
}
