package cluster

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// While a snapshot is written, a node that is short of memory waits with the next entry. It goes on when memory is
// free again, when the snapshot is written, and in any case after a while.
func TestPauseWhenMemoryIsShort(t *testing.T) { synctest.Test(t, testPauseWhenMemoryIsShort) }

func testPauseWhenMemoryIsShort(t *testing.T) {
	var short atomic.Bool
	c := newCluster(t, 1, func(config *Config) { config.MemoryShort = short.Load })
	var release func()
	for _, test := range []struct {
		name string
		end  func()
	}{
		{"memory is free", func() { short.Store(false) }},
		{"the snapshot is written", func() { release() }},
		{"it takes too long", func() {}},
	} {
		c.write(0, "SET k v")
		short.Store(true)
		release = c.holdSnapshot(0)
		written := make(chan struct{})
		go func() { c.write(0, "SET k w"); close(written) }()
		select {
		case <-written:
			t.Errorf("%s: the node did not wait", test.name)
		case <-time.After(300 * time.Millisecond):
		}
		test.end()
		select {
		case <-written:
		case <-time.After(time.Minute):
			t.Fatalf("%s, but the node still waits", test.name)
		}
		release()
	}
}

// Nothing waits for a snapshot that has not begun: the goroutine that applies entries begins it.
func TestSnapshotBeginsWhenMemoryIsShort(t *testing.T) {
	synctest.Test(t, testSnapshotBeginsWhenMemoryIsShort)
}

func testSnapshotBeginsWhenMemoryIsShort(t *testing.T) {
	c := newCluster(t, 1, func(config *Config) { config.MemoryShort = func() bool { return true } })
	writing := make(chan struct{})
	go func() {
		defer close(writing)
		for range 200 {
			c.write(0, "SET k v")
		}
	}()
	for range 50 {
		start := time.Now()
		if err := c.nodes[0].snapshots.Save(); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(start); took > time.Second {
			t.Errorf("a snapshot of one key took %v", took)
		}
	}
	<-writing
}
