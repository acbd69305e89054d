package main

import (
	"fmt"
	"testing"

	"holdfast/resp"
)

// A node with little memory takes shorter commands, but keeps what the operator has set.
func TestFitMemory(t *testing.T) {
	usual := resp.DefaultConfig()
	for _, memory := range []int64{0, 64 << 20, 256 << 20, 1 << 30, 64 << 30} {
		c := resp.DefaultConfig()
		fitMemory(&c.MemoryLimits, memory, nil)
		if err := c.Validate(); err != nil {
			t.Errorf("with %d bytes: %v", memory, err)
		}
		if small := memory > 0 && memory <= 1<<30; small != (c.MaxBulkBytes < usual.MaxBulkBytes) {
			t.Errorf("with %d bytes a command may have arguments of %d", memory, c.MaxBulkBytes)
		}
		if memory > 0 && c.InflightBytes > memory/8 && c.InflightBytes > 8<<20 {
			t.Errorf("with %d bytes the commands of all clients may have %d", memory, c.InflightBytes)
		}
	}
}

// With --maxmemory, a node on a large host has the limits of one that has just the memory for such keys.
func TestMaxmemoryLimitsClients(t *testing.T) {
	given, err := parse(t, "--maxmemory=100mb")
	must(t, err)
	derived, err := parse(t)
	must(t, err)
	if got, want := given.memoryLimits(64<<30), derived.memoryLimits(264<<20); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// The operator may ask for exactly the default, which is more than a small node would choose.
func TestGivenLimitsStay(t *testing.T) {
	limits := func(c resp.Config) map[string]int64 {
		return map[string]int64{"max-bulk-bytes": c.MaxBulkBytes, "query-buffer-bytes": c.QueryBufferBytes, "inflight-bytes": c.InflightBytes,
			"pubsub-soft-bytes": c.PubSubSoftBytes, "pubsub-hard-bytes": c.PubSubHardBytes}
	}
	for flag, usual := range limits(resp.DefaultConfig()) {
		for _, want := range []int64{usual, usual / 2} {
			s, err := parse(t, fmt.Sprint("--", flag, "=", want))
			must(t, err)
			c, err := s.respConfig(256 << 20)
			if got := limits(c)[flag]; got != want || err != nil {
				t.Errorf("%s: got %d, %v, want %d", flag, got, err, want)
			}
		}
	}
}
