//go:build long

package frameworks

import (
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-redis/redis_rate/v10"
	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// queues are libraries that applications use beside sessions. The programs are in test/internal/clients/queues. They count
// jobs that are done, and check by themselves that each was done once.
var queues = []struct{ name, interpreter, program string }{
	{"BullMQ", "node", "bullmq.js"},
	{"Sidekiq", "ruby", "sidekiq.rb"},
	{"streams of node-redis", "node", "streams.js"},
	{"Redlock", "node", "redlock.js"},
	{"rate-limiter-flexible", "node", "rate-limiter.js"},
}

// Queues, locks and rate limits go on while nodes are killed: the leader, and the node that one of the agents uses. No
// job is lost, and none is done twice. HOLDFAST_FRAMEWORKS says how often each of the two is killed. Default: 1.
func TestQueues(t *testing.T) {
	t.Parallel()
	need.Success(t, "ruby", "-rsidekiq", "-e", "")
	kills := harness.Setting(t, "HOLDFAST_FRAMEWORKS", 1, strconv.Atoi)
	c := suite.Start(t)
	var agents []*harness.Node
	var servers []string
	for i := range c.Nodes {
		agents = append(agents, suite.StartAgent(t, c, i+1))
		servers = append(servers, agents[i].Addr)
	}
	var programs []*suite.Counter
	for _, queue := range queues {
		path := filepath.Join(suite.ClientsDir(), "queues", queue.program)
		programs = append(programs, suite.StartCounter(t, queue.name, []string{"SERVERS=" + strings.Join(servers, ",")}, queue.interpreter, path))
	}
	programs = append(programs, countLocked(t, servers), countAllowed(t, servers))
	const jobs = 3 // of the slowest program, between two events
	suite.WaitAll(t, programs, jobs)
	for i := range 2 * kills {
		victim, err := c.Leader()
		if i%2 == 1 {
			victim, err = c.UsedBy(agents[i/2%len(agents)])
		}
		if err != nil {
			t.Fatal(err)
		}
		// Without a snapshot, it would apply the whole log when it comes back. That takes long on a busy machine.
		if _, err := victim.Do("SAVE"); err != nil {
			t.Fatal(err)
		}
		if err := victim.Kill(); err != nil {
			t.Fatal(err)
		}
		suite.WaitAll(t, programs, jobs)
		if err := c.Start(); err != nil {
			t.Fatal(err)
		}
		suite.WaitAll(t, programs, jobs)
	}
	for _, program := range programs {
		program.Input.Close()
	}
	for _, program := range programs {
		select {
		case err := <-program.Ended:
			done, pause, failures := program.State()
			t.Logf("%s: %d jobs; the longest time without one was %v", program.Name, done, pause.Round(time.Millisecond))
			if surplus := program.Surplus(); err != nil || len(failures) > 0 || surplus != 0 {
				t.Errorf("%s: %v; the count is wrong by %d; errors: %.3000q; at last: %s", program.Name, err, surplus, failures, program.Said())
			}
		case <-time.After(time.Minute):
			t.Errorf("%s does not end; at last: %s", program.Name, program.Said())
		}
	}
	suite.Agree(t, c)
}

// connectAll returns a client of go-redis for each server.
func connectAll(t *testing.T, servers []string) (clients []*redis.Client) {
	for _, server := range servers {
		client := redis.NewClient(&redis.Options{Addr: server, ReadTimeout: wait.Timeout, MaxRetries: -1})
		t.Cleanup(func() { client.Close() })
		clients = append(clients, client)
	}
	return clients
}

// countLocked counts with redsync: clients of all servers read and write a key at the same time. Without the lock, some of their
// increments would be lost.
func countLocked(t *testing.T, servers []string) *suite.Counter {
	clients := connectAll(t, servers)
	var inside atomic.Int32
	increment := func(ctx context.Context, client *redis.Client, key string) error {
		lock := redsync.New(goredis.NewPool(client)).NewMutex("lock:"+key, redsync.WithExpiry(time.Minute),
			redsync.WithTries(2000), redsync.WithRetryDelay(50*time.Millisecond))
		if err := lock.LockContext(ctx); err != nil {
			return err
		}
		if n := inside.Add(1); n != 1 {
			return fmt.Errorf("%d clients have the lock", n)
		}
		value, err := client.Get(ctx, key).Int()
		if err != nil && err != redis.Nil {
			return err
		}
		if err := client.Set(ctx, key, value+1, 0).Err(); err != nil {
			return err
		}
		inside.Add(-1)
		_, err = lock.UnlockContext(ctx)
		return err
	}
	return suite.Count(t, "redsync", func(ctx context.Context, key string) (int64, error) {
		var work errgroup.Group
		for _, client := range clients {
			work.Go(func() error { return increment(ctx, client, key) })
		}
		if err := work.Wait(); err != nil {
			return 0, err
		}
		value, err := clients[0].Get(ctx, key).Int64()
		return value / int64(len(clients)), err
	})
}

// countAllowed counts visitors with redis_rate. Each sends more requests than are allowed, to all servers at the same time.
func countAllowed(t *testing.T, servers []string) *suite.Counter {
	const limit, requests = 10, 15
	clients := connectAll(t, servers)
	var visitors int64
	return suite.Count(t, "redis_rate", func(ctx context.Context, key string) (int64, error) {
		time.Sleep(100 * time.Millisecond) // leaves some time to the others
		visitors++
		var work errgroup.Group
		var allowed atomic.Int64
		for i := range requests {
			work.Go(func() error {
				result, err := redis_rate.NewLimiter(clients[i%len(clients)]).Allow(ctx, fmt.Sprint(key, visitors), redis_rate.Limit{Rate: 1, Burst: limit, Period: time.Hour})
				if err == nil {
					allowed.Add(int64(result.Allowed))
				}
				return err
			})
		}
		if err := work.Wait(); err != nil {
			return 0, err
		}
		if n := allowed.Load(); n != limit {
			return 0, fmt.Errorf("%d requests were allowed, not %d", n, limit)
		}
		return visitors, nil
	})
}
