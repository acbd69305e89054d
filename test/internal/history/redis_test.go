//go:build long

package history

import (
	"testing"
	"time"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// A redis-server is linearizable. So the model must be able to explain all its answers.
func TestRedisIsLinearizable(t *testing.T) {
	need.Programs(t, "redis-server")
	server, err := harness.StartRedis(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer server.Kill()
	recorder := Recorder{Addrs: []string{server.Addr, server.Addr, server.Addr, server.Addr, server.Addr, server.Addr}, Keys: 3, Turn: 500 * time.Millisecond, Rest: time.Millisecond, Seed: need.Seed(t)}
	stop := make(chan struct{})
	recorded := func() int {
		recorder.registers.mu.Lock()
		defer recorder.registers.mu.Unlock()
		return len(recorder.registers.operations)
	}
	time.AfterFunc(3*time.Second, func() { // longer on a busy machine
		for deadline := time.Now().Add(time.Minute); recorded() < 1000 && time.Now().Before(deadline); {
			time.Sleep(10 * time.Millisecond)
		}
		close(stop)
	})
	operations, err := recorder.Run(stop)
	if err != nil {
		t.Fatal(err)
	}
	if len(operations) < 1000 {
		t.Fatalf("only %d operations", len(operations))
	}
	if err := Check(operations, 30*time.Second); err != nil {
		t.Fatal(err)
	}
	t.Logf("%d operations", len(operations))
}
