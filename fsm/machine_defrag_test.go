package fsm

import (
	"bytes"
	"math/rand/v2"
	"runtime"
	"runtime/metrics"
	"slices"
	"testing"

	"holdfast/test/kit/need"
)

// MoveEverything takes the second walk of a Defrag as if all pages were sparse.
func (m *Machine) MoveEverything() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for d := m.Defragment(0); d.step(func(uintptr, int) bool { return true }); {
	}
}

// heapPages returns the bytes of the spans that are in use after a collection.
func heapPages() int64 {
	runtime.GC()
	samples := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/unused:bytes"}}
	metrics.Read(samples)
	return int64(samples[0].Value.Uint64() + samples[1].Value.Uint64())
}

// The survivors of a mass deletion keep most pages in use, until they are moved. That changes neither the state nor a
// snapshot from before, and leaves no old copy alive.
func TestDefragFreesPages(t *testing.T) {
	for _, shape := range []valueShape{
		{"strings", []int{1}, 500, "", "SET K V", "DEL K"},
		{"long strings", []int{1}, 5000, "", "SET K V", "DEL K"},
		{"flat hashes", []int{1}, 1000, "", "HSET K f V", "DEL K"},
		{"large hashes", []int{5000}, 500, "", "HSETEX K EX 1000 FIELDS 1 fI V", "HDEL K fI"},
		{"lists", []int{1}, 1000, "", "RPUSH K V", "DEL K"},
		{"sets", []int{5000}, 500, "", "SADD K V", "SREM K V"},
		{"sorted sets", []int{5000}, 500, "", "ZADD K I V", "ZREM K V"},
		{"streams", []int{1}, 1000, "", "XADD K * f V", "DEL K"},
	} {
		t.Run(shape.name, func(t *testing.T) {
			h := &heapTrial{T: t, valueShape: shape, m: newVersioned(LatestVersion), dice: rand.New(rand.NewPCG(need.Seed(t), 0))}
			for range (5 << 20) / shape.bytes / shape.elements[0] {
				h.present = append(h.present, make([]bool, shape.elements[0]))
			}
			h.baseline = int64(heapBytes())
			empty := heapPages()
			h.change("filled", true, func(int) bool { return true })
			h.change("thinned", false, func(int) bool { return h.dice.IntN(5) > 0 })
			before, counted := heapPages()-empty, h.m.Memory().Used
			digest := h.m.Snapshot().Digest()
			for range 3 {
				held := h.m.Snapshot()
				d := h.m.Defragment(h.dice.Uint64())
				for d.Survey() {
				}
				for d.Move() {
				}
				if held.Digest() != digest || h.m.Snapshot().Digest() != digest || h.m.Memory().Used != counted {
					t.Fatal("the state has changed")
				}
				runtime.GC()
			}
			h.check("moved")
			after := heapPages() - empty
			t.Logf("%d bytes are counted, and took %d bytes of pages, and then %d", counted, before, after)
			if excess := after - counted; excess > (before-counted)/2 {
				t.Errorf("%d bytes took %d bytes of pages, and still take %d", counted, before, after)
			}
			runtime.KeepAlive(h.m)
		})
	}
}

// Writes between the steps of a walk change the buckets and values under it.
func TestDefragBetweenWrites(t *testing.T) {
	shapes := slices.DeleteFunc(slices.Clone(valueShapes), func(s valueShape) bool { return slices.Max(s.elements) < 3000 })
	for _, shape := range shapes {
		moved := &heapTrial{T: t, valueShape: shape, m: newVersioned(LatestVersion)}
		still := &heapTrial{T: t, valueShape: shape, m: newVersioned(LatestVersion)}
		dice := rand.New(rand.NewPCG(need.Seed(t), 0))
		send := func(commands string, key, element int) {
			moved.send(commands, key, element)
			still.send(commands, key, element)
		}
		const keys = 3
		for key := 0; key < keys && shape.create != ""; key++ {
			send(shape.create, key, 0)
		}
		d := moved.m.Defragment(0)
		for element := range 3000 {
			send(shape.grow, dice.IntN(keys), element)
			if element%8 == 7 {
				send(shape.shrink, dice.IntN(keys), element-dice.IntN(8))
			}
			if element%50 == 0 {
				d.step(func(uintptr, int) bool { return dice.IntN(2) == 0 })
			}
		}
		if !bytes.Equal(snapshotOf(t, moved.m.Machine), snapshotOf(t, still.m.Machine)) || moved.m.Memory() != still.m.Memory() {
			t.Errorf("%s: the states differ", shape.name)
		}
	}
}
