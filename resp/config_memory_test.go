package resp

import (
	"strings"
	"testing"
	"testing/synctest"
)

func TestMemoryLimitsChangeWhileServing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := DefaultConfig()
		s, l := serveInMemory(t, cfg, newMemoryStore())
		long := strings.Repeat("x", 100<<10)
		const refusal = "-ERR Protocol error: invalid bulk length\r\n"

		s.SetMemoryLimits(MemoryLimits{
			MaxBulkBytes: 64 << 10, QueryBufferBytes: 1 << 20, InflightBytes: 2 << 20, BacklogBytes: 10 * backlogPerHandshake,
			PubSubHardBytes: 200_000, PubSubSoftBytes: 100_000,
		})
		c := l.dial(t)
		c.want("*2\r\n$25\r\nclient-query-buffer-limit\r\n$7\r\n1048576\r\n", "CONFIG", "GET", "client-query-buffer-limit")
		c.send("*2\r\n$4\r\nECHO\r\n$102400\r\n")
		if got := c.reply(); got != refusal {
			t.Errorf("got %q, want %q", got, refusal)
		}
		if s.commandMemory.TryAcquire(3<<20) || s.handshakes.QueueLimit() != 11 || s.settings.Load().output[pubsubClass].hard != 200_000 {
			t.Error("a limit has not fallen")
		}

		s.SetMemoryLimits(cfg.MemoryLimits)
		l.dial(t).want("$102400\r\n"+long+"\r\n", "ECHO", long)
		if !s.commandMemory.TryAcquire(cfg.InflightBytes / 2) {
			t.Error("the memory for large commands has not risen")
		}
	})
}
