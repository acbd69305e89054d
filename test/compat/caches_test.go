//go:build long

package compat

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// cachedKey is what the clients of TestClientCaches read.
const cachedKey = "page"

// Client libraries keep a copy of a key, at every node and at an agent. Each copy is replaced when the key changes, whichever
// node got the write, and also after the node of the client was killed. HOLDFAST_FRAMEWORKS says how often each node is killed.
// Default: 1.
func TestClientCaches(t *testing.T) {
	t.Parallel()
	kills := harness.Setting(t, "HOLDFAST_FRAMEWORKS", 1, strconv.Atoi)
	c := suite.Start(t)
	agent := suite.StartAgent(t, c, 1)
	version := 0
	write := func(n *harness.Node) {
		t.Helper()
		version++
		if _, err := n.Do("SET", cachedKey, fmt.Sprint(version)); err != nil {
			t.Fatal(err)
		}
	}
	write(c.Nodes[0])
	readers := map[*harness.Node][]*suite.Counter{}
	for _, server := range append(c.Others(), agent) {
		readers[server] = cachedReaders(t, server)
	}
	// current waits until all clients of some servers read the last version.
	current := func(servers ...*harness.Node) {
		t.Helper()
		for _, server := range servers {
			for _, reader := range readers[server] {
				reader.WaitValue(t, version)
			}
		}
	}
	all := append(c.Others(), agent)
	current(all...)
	before := suite.Reads(t, c)
	for _, server := range all {
		suite.WaitAll(t, readers[server], 20)
	}
	if asked := suite.Reads(t, c) - before; asked > 20 {
		t.Errorf("the nodes were asked %d times while each client read its copy 20 times", asked)
	}
	for range kills {
		for i, n := range c.Nodes {
			write(n)
			current(all...)
			if err := n.Kill(); err != nil {
				t.Fatal(err)
			}
			write(c.Nodes[(i+1)%len(c.Nodes)])
			current(append(c.Others(n), agent)...)
			if err := c.Start(); err != nil {
				t.Fatal(err)
			}
			current(all...)
		}
	}
	for _, server := range all {
		for _, reader := range readers[server] {
			_, _, failures := reader.State()
			if server != agent { // its clients see no error at all
				failures = slices.DeleteFunc(failures, func(text string) bool { return !strings.HasPrefix(text, suite.WentBack) })
			}
			if len(failures) > 0 {
				t.Errorf("%s: %.1000q", reader.Name, failures)
			}
		}
	}
	suite.Agree(t, c)
}

// cachedReaders starts clients of a server that read the key again and again, from their caches.
func cachedReaders(t *testing.T, server *harness.Node) []*suite.Counter {
	t.Helper()
	goRedis := redis.NewClient(&redis.Options{Addr: server.Addr, Protocol: 3, DialerRetries: 1, ClientSideCacheConfig: &redis.ClientSideCacheConfig{}})
	t.Cleanup(func() { goRedis.Close() })
	other, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{server.Addr}, ConnWriteTimeout: clientTimeout})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(other.Close)
	name := func(library string) string { return fmt.Sprintf("%s at %s", library, server.Name) }
	return []*suite.Counter{
		suite.Count(t, name("go-redis"), func(ctx context.Context, _ string) (int64, error) { return goRedis.Get(ctx, cachedKey).Int64() }),
		suite.Count(t, name("rueidis"), func(ctx context.Context, _ string) (int64, error) {
			return other.DoCache(ctx, other.B().Get().Key(cachedKey).Cache(), time.Hour).AsInt64()
		}),
		suite.StartCounter(t, name("node-redis"), []string{"NODES=" + server.Addr, "KEY=" + cachedKey}, "node", filepath.Join(suite.ClientsDir(), "counters", "cached.js")),
	}
}
