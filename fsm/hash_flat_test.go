package fsm

import (
	"bytes"
	"fmt"
	"runtime"
	"strings"
	"testing"
)

// randomHashLine returns a command for the key h, with values on both sides of the limits of a small and a flat hash.
func randomHashLine(rand *Rand, fields int) string {
	name := func() string {
		n := rand.IntN(fields)
		if n == 3 {
			return strings.Repeat("n", maxPackedBytes+1)
		}
		return fmt.Sprint("f", n)
	}
	value := func() string {
		longest := []int{3, maxPackedBytes + 2, 400, maxFlatBytes * 2 / 3}[rand.IntN(4)]
		return strings.Repeat(fmt.Sprint(rand.IntN(10)), 1+rand.IntN(longest))
	}
	switch choice := rand.IntN(100); {
	case choice < 35:
		return fmt.Sprint("HSET h ", name(), " ", value(), " ", name(), " ", value())
	case choice < 55:
		return fmt.Sprint("HDEL h ", name(), " ", name())
	case choice < 60:
		return fmt.Sprint("HINCRBY h ", name(), " 7")
	case choice < 65:
		return fmt.Sprint("HGETDEL h FIELDS 2 ", name(), " ", name())
	case choice < 72:
		return fmt.Sprint("HPEXPIRE h ", 1+rand.IntN(80), " FIELDS 2 ", name(), " ", name())
	case choice < 73:
		return "DEL h"
	case choice < 75:
		return "HLEN h"
	case choice < 82:
		return fmt.Sprint("HSCAN h ", rand.Uint64()>>(64-cursorBits), " COUNT ", 1+rand.IntN(3))
	case choice < 85:
		return "HRANDFIELD h -3 WITHVALUES"
	case choice < 90:
		return "MEMORY USAGE h"
	}
	return "HGETALL h"
}

// hashAt returns the hash at the key h, or an empty one.
func hashAt(m *timedMachine) *hash {
	if s := m.dbs[0].keys.get(hashOf([]byte("h")), []byte("h")); !s.missing() {
		return s.value().(*hash)
	}
	return newHash()
}

func isFlat(h *hash) bool { return h.tree == nil && !h.isSmall() }

// Nodes differ in which hashes are flat, so a flat hash must have the replies, the work, the memory and the snapshot of a tree.
func TestFlatHashIsLikeATree(t *testing.T) {
	const steps = 6000
	rand := Rand{138}
	flat, tree := newTimedMachine(), newTimedMachine()
	flatSteps := 0
	for step := range steps {
		line := randomHashLine(&rand, []int{4, 10, 2 * maxFlatFields}[step/500%3])
		call := callOf(line)
		if step%2 == 0 { // a script is charged for each search and each element
			call = Call{Args: append([][]byte{[]byte("EVAL"), []byte("return redis.call(unpack(ARGV))"), []byte("0")}, call.Args...)}
		}
		flat.now += 5
		tree.now = flat.now
		got, want := flat.apply(call), tree.apply(call)
		if got != want || flat.work != tree.work || flat.usedMemory() != tree.usedMemory() {
			t.Fatalf("step %d, %.80s: %.80q with the work %d and %d bytes, want %.80q, %d and %d",
				step, line, got, flat.work, flat.usedMemory(), want, tree.work, tree.usedMemory())
		}
		if strings.HasPrefix(got, "-") && !strings.Contains(line, "HINCRBY") {
			t.Fatalf("step %d, %.80s: %s", step, line, got)
		}
		if h := hashAt(tree); isFlat(h) {
			h.toTree()
		}
		if isFlat(hashAt(flat)) {
			flatSteps++
		}
		if step%7 == 0 {
			file := snapshotOf(t, tree.Machine)
			if !bytes.Equal(snapshotOf(t, flat.Machine), file) {
				t.Fatalf("step %d: the snapshots differ", step)
			}
			if step%49 == 0 {
				if err := flat.Restore(bytes.NewReader(file)); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	if flatSteps < steps/5 || flatSteps > steps*4/5 {
		t.Errorf("the hash was flat after %d of %d steps", flatSteps, steps)
	}
}

// A flat hash changes in place, which neither a running snapshot nor a rollback may notice.
func TestFlatHashKeepsItsEarlierStates(t *testing.T) {
	rand := Rand{139}
	m := newTimedMachine()
	for step := range 2000 {
		m.write(randomHashLine(&rand, 6))
		before := fmt.Sprintf("%q", hashAt(m).packed.Bytes())
		m.rollback.begin(m.epoch)
		for range 1 + rand.IntN(3) {
			call := callOf(randomHashLine(&rand, 6))
			cmd, _ := Lookup(call.Args)
			cmd.Run(&Tx{m: m.Machine, now: m.now, command: cmd, version: m.version}, call.Args)
		}
		m.rollback.rollback()
		if after := fmt.Sprintf("%q", hashAt(m).packed.Bytes()); after != before {
			t.Fatalf("step %d: the rollback left %.200s, want %.200s", step, after, before)
		}

		want := snapshotOf(t, m.Machine)
		running := m.Snapshot()
		m.write(randomHashLine(&rand, 6))
		var got bytes.Buffer
		_, err := running.WriteTo(&got)
		running.Release()
		if err != nil || !bytes.Equal(got.Bytes(), want) {
			t.Fatalf("step %d: a write has changed a running snapshot (%v)", step, err)
		}
	}
}

// Loading the hashes of one snapshot reuses buffers, which no hash may keep.
func TestLoadedHashesShareNoMemory(t *testing.T) {
	rand := Rand{140}
	m := newTimedMachine()
	for i := range 600 {
		m.write(strings.Replace(randomHashLine(&rand, 8), " h ", fmt.Sprint(" h", i%40, " "), 1))
	}
	file := snapshotOf(t, m.Machine)
	if err := m.Restore(bytes.NewReader(file)); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(snapshotOf(t, m.Machine), file) {
		t.Error("the loaded hashes differ from the saved ones")
	}
}

// A node collects no garbage while it loads a snapshot, so loading must allocate little more than it keeps.
func TestLoadingFlatHashesLeavesLittleGarbage(t *testing.T) {
	m := newTimedMachine()
	long := strings.Repeat("v", 300)
	for i := range 3000 {
		m.write(fmt.Sprintf("HSET h%d a 1 b %[2]s c %[2]s d 2 e %[2]s f %[2]s g %[2]s h %[2]s", i, long))
	}
	file := snapshotOf(t, m.Machine)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	if err := m.Restore(bytes.NewReader(file)); err != nil {
		t.Fatal(err)
	}
	runtime.ReadMemStats(&after)
	if allocated := int(after.TotalAlloc - before.TotalAlloc); allocated > m.usedMemory()*3/2 {
		t.Errorf("loading %d bytes of keys allocated %d", m.usedMemory(), allocated)
	}
}
