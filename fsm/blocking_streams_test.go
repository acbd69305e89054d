package fsm

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
)

// Clients of many groups wait for a long entry. A log entry serves only some of them, and the next ones the others: a node
// that begins with a snapshot in between as well.
func TestOneEntryForManyGroups(t *testing.T) {
	const groups, long = 100, 1 << 18
	w := newWaiting(t)
	var prepare []Request
	for i := range groups {
		prepare = append(prepare, line("XGROUP", "CREATE", "s", fmt.Sprint("g", i), "$", "MKSTREAM"))
	}
	for i := range groups {
		prepare = append(prepare, w.await("XREADGROUP", "GROUP", fmt.Sprint("g", i), "c", "BLOCK", "0", "STREAMS", "s", ">"))
	}
	w.apply(1000, prepare...)
	w.apply(1000, line("XADD", "s", "1", "f", strings.Repeat("x", long)))
	served, entries := 0, 0
	var restored *Machine
	for ; entries < groups; entries++ {
		bytes, now := 0, w.m.Served()
		for _, s := range now {
			bytes += len(s.Reply)
		}
		if bytes > maxServeBytes+2*long {
			t.Errorf("an entry gives %d bytes to clients", bytes)
		}
		if served += len(now); served == groups {
			break
		}
		if deadline, ok := w.m.NextDeadline(); !ok || deadline > 1000 {
			t.Fatalf("%d clients are served, and the others have to wait until %d, %v", served, deadline, ok)
		}
		if entries == 2 {
			restored = restore(t, w.m)
		}
		entry := AppendEntry(nil, 1000, 1, nil)
		if w.m.Apply(w.m.Index()+1, entry); restored != nil {
			restored.Apply(w.m.Index(), entry)
		}
	}
	if served != groups || entries < groups*long/maxServeBytes/2 {
		t.Errorf("%d clients are served after %d entries", served, entries)
	}
	if _, ok := w.m.NextDeadline(); ok {
		t.Error("there is still something to do")
	}
	if !bytes.Equal(file(w.m), file(restored)) {
		t.Error("the states differ")
	}
}

func file(m *Machine) []byte {
	var b bytes.Buffer
	m.Snapshot().WriteTo(&b)
	return b.Bytes()
}

func restore(t *testing.T, m *Machine) *Machine {
	t.Helper()
	restored := New()
	if err := restored.Restore(bytes.NewReader(file(m))); err != nil {
		t.Fatal(err)
	}
	return restored
}

// Databases are exchanged again and again, while clients wait for very many keys. A log entry looks at all of them only once
// or twice, and nobody is forgotten.
func TestManyChangesOfAllKeys(t *testing.T) {
	w := newWaiting(t)
	var wait, swap []Request
	for i := range 20_000 {
		wait = append(wait, w.await("BLPOP", fmt.Sprint("k", i), "0"))
	}
	for range 4001 {
		swap = append(swap, line("SWAPDB", "0", "1"))
	}
	w.apply(1000, wait...)
	w.apply(1000, Request{Calls: []Call{{DB: 1, Args: line("RPUSH", "k7", "x").Calls[0].Args}}})
	w.apply(1000, swap...)
	for range 3 {
		w.apply(1000)
	}
	if got := w.m.Waiters()[1]; got != 20_000-1 {
		t.Errorf("%d clients wait", got)
	}
	if _, ok := w.m.NextDeadline(); ok {
		t.Error("there is still something to do")
	}
}
