package fsm

import (
	"bytes"
	"slices"
)

// Read runs read-only calls on the current state. now is the time against which deadlines are checked: the leader's
// clock, or this node's own under READONLY. seed seeds the random numbers, for example for RANDOMKEY.
//
// If a call finds a key that has expired at now, but not yet by the log's clock, Read returns that key's deadline as
// due. The replies must then be discarded: the caller has to wait until Clock() has reached due, and read again. If
// a call may use a key from which blocked clients are still being served (see IsServing), due is at least Clock(), and
// the caller has to wait for the next entry.
func (m *Machine) Read(now Millis, seed uint64, calls []Call) (replies []Reply, due Millis) {
	replies, _, due = m.read(now, seed, calls, ReadScope{Transaction: true}, nil)
	return replies, due
}

// maxReadWork is the work, about 30 ms, after which ReadSome stops and releases the machine's lock.
const maxReadWork = 3_000_000

// ReadSome is like Read, but may answer only the first calls: it stops once the replies total limit bytes, or after
// about 30 ms of work. limit is a value of ReadScope.Limit. The calls may include touches (commands that only extend a
// TTL: see AnswersTouches), and ReadSome stops before a touch that needs a log entry.
func (m *Machine) ReadSome(now Millis, seed uint64, calls []Call, limit int) (replies []Reply, due Millis) {
	replies, _, due = m.read(now, seed, calls, ScopeOf(limit), nil)
	return replies, due
}

// ReadIndexed is like ReadSome, and also returns the log index of the state that the calls have seen. After
// DropKeys, that index is 0 and there are no replies.
func (m *Machine) ReadIndexed(now Millis, seed uint64, calls []Call, scope ReadScope) (replies []Reply, index uint64, due Millis) {
	return m.read(now, seed, calls, scope, nil)
}

// ReadOrRefuse is ReadSome for a caller that cannot wait for the log's clock. Each call that would have to wait gets
// refusal as its reply, and the other replies are valid.
func (m *Machine) ReadOrRefuse(now Millis, seed uint64, calls []Call, limit int, refusal Reply) []Reply {
	replies, _, _ := m.read(now, seed, calls, ScopeOf(limit), refusal)
	return replies
}

// read implements Read and its variants. If refusal is not nil, it is the reply to each call that would have to wait
// for the log's clock.
func (m *Machine) read(now Millis, seed uint64, calls []Call, scope ReadScope, refusal Reply) (replies []Reply, index uint64, due Millis) {
	replies, index, due = m.readLocked(now, seed, calls, scope, refusal)
	if replies != nil {
		return replies, index, due
	}
	replies, index = m.readOnView(calls[0])
	return replies, index, 0
}

// readLocked is read under the machine's lock. It stops before a call that needs Machine.readOnView, and returns nil
// replies if that is the first.
func (m *Machine) readLocked(now Millis, seed uint64, calls []Call, scope ReadScope, refusal Reply) (replies []Reply, index uint64, due Millis) {
	replies = make([]Reply, 0, len(calls))
	if slices.ContainsFunc(calls, isScript) {
		// Run read-only scripts one at a time, because a node has room for only one script that uses its full memory
		// limit.
		m.readingScript.Lock()
		defer m.readingScript.Unlock()
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.keysDropped {
		return replies, 0, 0
	}
	tx := Tx{m: m, now: max(now, m.clock), rand: Rand{seed}, readOnly: true, touches: true, offersView: !scope.Transaction}
	replyBytes := 0
	for i, call := range calls {
		if i%prefetchCalls == 0 {
			m.prefetch(calls[i:], true)
		}
		run := tx.answer
		if !scope.Transaction {
			run = tx.run
			tx.beginRequest()
		}
		tx.replyMemory = call.Memory
		tx.actAs(call.User)
		reply := run(call)
		if m.waiters.mayConflict(call.Args) {
			tx.due = max(tx.due, m.clock)
		}
		if refusal != nil && tx.due != 0 {
			reply = slices.Clone(refusal)
			tx.due = 0
			tx.outcome = FateAnswered
		}
		if tx.wantsView && i == 0 {
			return nil, 0, 0
		}
		if reply == nil || tx.wantsView {
			break
		}
		replies = append(replies, reply)
		call.Fate.Set(tx.outcome)
		replyBytes += len(reply)
		enough := replyBytes >= scope.Bytes || tx.work > maxReadWork
		if enough && !scope.Transaction {
			break
		}
	}
	m.hits.Add(tx.hits)
	m.misses.Add(tx.misses)
	m.touched.Add(tx.touched)
	if scope.Work != nil {
		*scope.Work += tx.work
	}
	return replies, m.index, tx.due
}

// isScript reports whether a call is an EVAL_RO, EVALSHA_RO or FCALL_RO.
func isScript(call Call) bool {
	name := call.Args[0]
	return len(name) > 4 && (bytes.EqualFold(name[:4], []byte("eval")) || bytes.EqualFold(name[:5], []byte("fcall")))
}
