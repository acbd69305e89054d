package fsm

import "slices"

// serveWaiters serves the clients that are blocked on changed keys, as far as the entry's budget allows.
func (m *Machine) serveWaiters(tx *Tx) {
	for w := m.waiters; w.hasBacklog() && w.hasBudget(); {
		switch k, ok := w.nextChanged(); {
		case !ok:
		case k.kind == awaitedStream:
			m.serveGroups(tx, k)
		default:
			m.serveElements(tx, k)
		}
	}
	m.noteBacklog(tx.now)
}

// serveElements hands the elements of a list or a sorted set to the clients blocked on it.
func (m *Machine) serveElements(tx *Tx, k awaitedKey) {
	for w := m.waiters; w.byKey[k] != nil && tx.holdsAwaited(k); {
		if !w.hasBudget() {
			m.interruptServing(k)
			return
		}
		x := w.byKey[k].At(0)
		reply := tx.runForWaiter(x, k)
		if isNull(reply) {
			return
		}
		m.serve(x, reply) // an error reply also unblocks the client, as for a BLMOVE whose destination is a string
	}
}

// runForWaiter runs a blocked client's command on one of its keys, and returns the reply. It returns Dropped instead if
// there is no room to retain the reply.
func (tx *Tx) runForWaiter(x *waiter, k awaitedKey) Reply {
	m := tx.m
	if m.since(VersionReceipts) && !m.waiters.served.hasRoom(x.id.incarnation, x.holder, m.maxReplies()) {
		return Dropped
	}
	return tx.run(Call{DB: x.call.DB, Args: onlyKey(x.call.Args, k.key)})
}

// serve gives a blocked client the reply of its command, and counts that against the entry's budget.
func (m *Machine) serve(x *waiter, reply Reply) {
	m.servedNow = append(m.servedNow, m.waiters.answer(x, reply, m.steady(m.clock)))
	m.waiters.entryBytes += len(reply)
}

// holdsAwaited reports whether the key holds the type that its waiters need: a list or a sorted set.
func (tx *Tx) holdsAwaited(k awaitedKey) bool {
	s := tx.peek(k.db, []byte(k.key))
	if s.missing() {
		return false
	}
	if k.kind == awaitedZset {
		_, ok := s.value().(*zset)
		return ok
	}
	_, ok := s.value().(*list)
	return ok
}

func isNull(reply Reply) bool {
	return string(reply) == string(Nil) || string(reply) == string(NilArray)
}

// onlyKey rewrites a blocking command so that it names only the given key, because its other keys may hold values of
// another type.
func onlyKey(args [][]byte, key string) [][]byte {
	switch {
	case is(args[0], "BLMPOP"), is(args[0], "BZMPOP"):
		count, _ := ParseInt(args[2])
		return slices.Concat(args[:2], [][]byte{[]byte("1"), []byte(key)}, args[3+count:])
	case moves(args):
		return args
	case is(args[0], "XREADGROUP"):
		first, _ := streamsAt(args)
		return append(args[:first:first], []byte(key), []byte(">"))
	}
	return [][]byte{args[0], []byte(key), args[len(args)-1]}
}
