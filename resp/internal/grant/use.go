package grant

import "holdfast/fsm"

// Use stands for commands that are on their way to the keyspace. It has to end before they are answered, whatever the outcome.
// The grants for their keys are gone from its beginning, and no read that overlaps it brings a new one.
type Use struct {
	memory  *Memory
	table   *table // nil if there was no policy at the beginning
	*marked        // nil without a table
}

// marked is what a Use has done to a table.
type marked struct {
	tick     uint64
	running  []*changes // each has counted the use
	pipeline pipeline
}

// Begin begins the use of requests that bring no grants and are no local touches.
func (m *Memory) Begin(requests ...fsm.Request) Use {
	u := m.lock()
	if u.table == nil {
		return u
	}
	defer u.table.mu.Unlock()
	for i := range requests {
		u.endGrants(&requests[i])
	}
	return u
}

// BeginAny begins the use of a command that may change any key.
func (m *Memory) BeginAny() Use {
	u := m.lock()
	if u.table == nil {
		return u
	}
	defer u.table.mu.Unlock()
	u.mark(&u.table.all)
	return u
}

// lock returns a new Use. If that has a table, the caller has to unlock it.
func (m *Memory) lock() Use {
	t := m.table.Load()
	if t == nil {
		return Use{memory: m}
	}
	t.mu.Lock()
	t.tick++
	return Use{m, t, &marked{tick: t.tick}}
}

// endGrants ends the grants for the keys that a request may change or show.
func (u Use) endGrants(r *fsm.Request) {
	if r.Stage.Number != 0 { // its commands came with earlier requests
		u.mark(&u.table.all)
	}
	for _, call := range r.Calls {
		args := call.Args
		if fsm.Waits(args) { // AWAIT number command, or UNAWAIT number
			args = args[2:]
		}
		if len(args) == 0 {
			continue
		}
		cmd, err := fsm.Lookup(args)
		if err != nil || !cmd.Accepts(len(args)) || cmd.Group == "transactions" { // an error, WATCH or UNWATCH
			continue
		}
		named := false
		cmd.KeysIn(args, func(key []byte, _ fsm.KeyRange) {
			named = true
			if u.table.prefixes.Match(key) {
				u.endGrant(u.table.slotOf(key))
			}
		})
		if cmd.Group == "scripting" || cmd.Keys.Derived || !named && cmd.Writes(args) {
			u.mark(&u.table.all)
		}
	}
}

func (u Use) endGrant(s *slot) {
	s.held, s.asked = held{}, 0
	u.mark(&s.changes)
}

func (u Use) mark(c *changes) {
	c.running++
	c.last = u.tick
	u.running = append(u.running, c)
}

// End ends a use from Begin or BeginAny.
func (u Use) End() { u.end(nil) }

// end takes the replies to what a pipeline has sent.
func (u Use) end(replies []fsm.Reply) {
	if u.memory.table.Load() != u.table { // the policies have changed meanwhile, and the new table has not seen the beginning
		u.memory.BeginAny().End()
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
	for _, a := range u.pipeline.asks {
		a.slot.last = t.tick
	}
}
