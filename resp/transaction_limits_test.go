package resp

import (
	"strings"
	"testing"

	"holdfast/fsm"
)

// The limits are parameters with ranges, and one that strikes fails the EXEC of writes and of reads.
func TestLimitParameters(t *testing.T) {
	store := newMemoryStore()
	store.status.Version = fsm.Version3
	_, address := serve(t, DefaultConfig(), store)
	c := dial(t, address)
	c.want("+OK\r\n", "CONFIG", "SET", "script-max-instructions", "100000", "script-max-memory", "2mb", "read-max-instructions", "100000")
	c.want("*2\r\n$17\r\nscript-max-memory\r\n$7\r\n2097152\r\n", "CONFIG", "GET", "script-max-memory")
	for _, l := range fsm.LimitSettings() {
		for _, value := range []string{"0", "99999999999"} {
			if reply := c.do("CONFIG", "SET", l.Name, value); !strings.Contains(reply, "between") {
				t.Errorf("%s %s: %q", l.Name, value, reply)
			}
		}
	}
	c.want(":1000000\r\n", "SETRANGE", "big", "999999", "x")
	for setting, lines := range map[string][][]string{
		"script-max-instructions": {{"SET", "k", "v"}, {"SELECT", "1"}, {"EVAL", "while true do end", "0"}},
		"read-max-instructions":   {{"GET", "k"}, {"BITCOUNT", "big"}},
	} {
		c.want("+OK\r\n", "MULTI")
		for _, line := range lines {
			c.want("+QUEUED\r\n", line...)
		}
		if reply := c.do("EXEC"); !strings.HasPrefix(reply, "-EXECABORT") || !strings.Contains(reply, setting) {
			t.Errorf("%s: %q", setting, reply)
		}
		c.want(":1\r\n", "EXISTS", "k", "big")
	}
}

// The bytes of queued commands count against client-query-buffer-limit, and what they take in memory against four times that.
func TestTransactionOfShortCommands(t *testing.T) {
	cfg := DefaultConfig()
	cfg.MaxBulkBytes, cfg.QueryBufferBytes = 1<<16, 1<<16
	_, address := serve(t, cfg, newMemoryStore())
	c := dial(t, address)
	c.want("+OK\r\n", "MULTI")
	queued := 0
	for queued < 1000 && c.do("INCR", "n") == "+QUEUED\r\n" {
		queued++
	}
	if want := 4 << 16 / (256 + 2*64 + len("INCRn")); queued != want {
		t.Errorf("%d commands were queued, want %d", queued, want)
	}
}

// MONITOR shows the database also for the queued commands that the connection runs itself.
func TestMonitorOfTransaction(t *testing.T) {
	_, address := serve(t, DefaultConfig(), newMemoryStore())
	c, monitor := dial(t, address), dial(t, address)
	c.want("+OK\r\n", "SELECT", "3")
	c.want("+OK\r\n", "MULTI")
	c.want("+QUEUED\r\n", "PING")
	monitor.want("+OK\r\n", "MONITOR")
	c.want("*1\r\n+PONG\r\n", "EXEC")
	if got := monitor.reply(); !strings.Contains(got, " [3 ") || !strings.Contains(got, "PING") {
		t.Errorf("got %q", got)
	}
}
