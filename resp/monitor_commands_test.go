package resp

import (
	"strconv"
	"strings"
	"testing"

	"holdfast/test/kit/wait"
)

// A monitor sees the commands of other clients in order. If a monitor does not read, its
// connection is closed, and the other clients do not wait for it.
func TestMonitor(t *testing.T) {
	cfg := DefaultConfig()
	cfg.PubSubHardBytes, cfg.PubSubSoftBytes = 256<<10, 256<<10
	s, address := serve(t, cfg, newMemoryStore())
	monitor, slow, other := dial(t, address), dial(t, address), dial(t, address)
	monitor.want("+OK\r\n", "MONITOR")
	slow.want("+OK\r\n", "MONITOR")
	client := other.LocalAddr().String()
	other.send(command("SET", "k", "v") + command("get", "k") + command("CONFIG", "GET", "port") + command("MULTI") + command("INCR", "n") + command("EXEC") +
		command("EVAL", "return 1", "0") + command("FCALL", "f", "0"))
	for _, want := range []string{`"SET" "k" "v"`, `"get" "k"`, `"MULTI"`, `"INCR" "n"`, `"EXEC"`, `"EVAL" "return 1" "0"`, `"FCALL" "f" "0"`} {
		if line := monitor.reply(); !strings.HasSuffix(line, " [0 "+client+"] "+want+"\r\n") {
			t.Errorf("the monitor was shown %q, want %s", line, want)
		}
	}
	for range 8 {
		other.reply()
	}
	monitor.want("+RESET\r\n", "RESET")
	monitor.want("$1\r\nv\r\n", "GET", "k")
	long := strings.Repeat("x", 64<<10)
	for i := 0; s.stats.outputLimit.Load() == 0; i++ {
		if i == 1000 {
			t.Fatal("a monitor that does not read is not cut off")
		}
		other.want("$"+strconv.Itoa(len(long))+"\r\n"+long+"\r\n", "ECHO", long)
	}
	wait.Until(t, "the monitor to be forgotten", func() bool { return !s.activity.monitors.any.Load() })
}
