package resp

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"holdfast/cluster/outbox"
	"holdfast/fsm"
)

// fadingStore loses its leader after some steps that need one.
type fadingStore struct {
	*memoryStore
	steps atomic.Int64
}

func (s *fadingStore) step() error {
	if s.steps.Add(-1) < 0 {
		return outbox.ErrNoLeader
	}
	return nil
}

func (s *fadingStore) Settle(context.Context) error                        { return s.step() }
func (s *fadingStore) RevokeTickets(context.Context, string, string) error { return s.step() }

func (s *fadingStore) Write(ctx context.Context, group []fsm.Request, limit int) ([]fsm.Reply, error) {
	if err := s.step(); err != nil {
		return nil, err
	}
	return s.memoryStore.Write(ctx, group, limit)
}

// CLUSTERDOWN guarantees that a command has changed nothing.
func TestLeaderLostBetweenSteps(t *testing.T) {
	for _, test := range []struct {
		line  string
		steps int64
		want  string
	}{
		{"CONFIG SET timeout 5", 0, "-CLUSTERDOWN "},
		{"CONFIG SET timeout 5", 1, "-UNCERTAIN "},
		{"CONFIG SET timeout 5 requirepass secret", 1, "-UNCERTAIN "},
		{"ACL SETUSER app off", 1, "-UNCERTAIN "},
		{"ACL DELUSER app", 1, "-UNCERTAIN "},
		{"CLIENT KILL USER app", 0, "-UNCERTAIN "},
	} {
		store := &fadingStore{memoryStore: newMemoryStore()}
		store.steps.Store(100)
		_, address := serve(t, DefaultConfig(), store)
		c := dial(t, address)
		c.want("+OK\r\n", "ACL", "SETUSER", "app", "on")
		store.steps.Store(test.steps)
		got := c.do(strings.Fields(test.line)...)
		if !strings.HasPrefix(got, test.want) || strings.Contains(got, "did not run") != (test.want == "-CLUSTERDOWN ") {
			t.Errorf("%s with a leader for %d steps: got %q", test.line, test.steps, got)
		}
	}
}

// A few bytes that ask for a description take thousands in the reply.
func TestDescriptionsAreBounded(t *testing.T) {
	cfg := DefaultConfig()
	cfg.MaxBulkBytes, cfg.QueryBufferBytes = 1<<20, 1<<20
	_, address := serve(t, cfg, newMemoryStore())
	c := dial(t, address)
	for _, line := range []string{"COMMAND INFO", "COMMAND DOCS", "LATENCY HISTOGRAM"} {
		args := append(strings.Fields(line), slices.Repeat([]string{"client"}, 2000)...)
		if got := c.do(args...); got != "-ERR at most 1024 commands can be named\r\n" {
			t.Errorf("%s: got %d bytes", line, len(got))
		}
	}
	c.do("MULTI")
	for range 50 {
		c.do("COMMAND", "DOCS")
	}
	got := c.do("EXEC")
	if len(got) > 2<<20 || !strings.HasSuffix(got, "this command did not run\r\n") {
		t.Errorf("EXEC: got %d bytes", len(got))
	}
}
