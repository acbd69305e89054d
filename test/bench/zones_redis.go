package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// replicas are those of durableRedis, in the second and the third zone.
var replicas = []target{"replica-b", "replica-c"}

// startRedis starts a Redis in the first zone, and the replicas of durableRedis in the others.
func (w *world) startRedis(s zoneStore) error {
	start, flags := harness.StartRedis, redisFlags[s.redis]
	if s == durableRedis {
		start, flags = startNewerRedis, slices.Concat(redisFlags[always], []string{"--repl-diskless-sync-delay", "0"})
	}
	primary, err := start(filepath.Join(w.dir, s.name), flags...)
	if err != nil {
		return err
	}
	w.redis[s.redis] = primary
	w.redisAddrs[s.redis], err = w.wires(primary.Addr)
	if err != nil || s != durableRedis {
		return err
	}
	for i, name := range replicas {
		host, port, _ := strings.Cut(w.redisAddrs[s.redis][1+i], ":")
		replica, err := start(filepath.Join(w.dir, string(name)), slices.Concat(flags, []string{"--replicaof", host, port})...)
		if err != nil {
			return err
		}
		w.redis[name] = replica
	}
	return awaitReplicas(primary)
}

// awaitReplicas returns when both replicas sync what the primary writes.
func awaitReplicas(primary *harness.Node) error {
	conn, err := primary.Dial()
	if err != nil {
		return err
	}
	defer conn.Close()
	return wait.Within(wait.Timeout, func() error {
		replies, err := conn.Pipeline([]string{"SET", "replicated", "yes"}, []string{"WAITAOF", "1", "2", "1000"})
		if err == nil && fmt.Sprint(replies) != "[OK [1 2]]" {
			err = fmt.Errorf("the replicas of Redis do not sync: %v", replies)
		}
		return err
	})
}

// promptReplicas makes the replicas report their synced offset every millisecond, until ctx ends. A replica answers the
// question of WAITAOF before it has synced, and reports again only at the next question or after up to a second. Without
// the prompts, the comparison would flatter the cluster.
func (w *world) promptReplicas(ctx context.Context) error {
	var conns []*harness.Conn
	for _, name := range replicas {
		conn, err := w.redis[name].Dial()
		if err != nil {
			return err
		}
		defer conn.Close()
		conns = append(conns, conn)
	}
	for ctx.Err() == nil {
		for _, conn := range conns {
			err := conn.Send("REPLCONF", "GETACK", "*") // it has no reply
			if err != nil {
				return err
			}
		}
		time.Sleep(time.Millisecond)
	}
	return nil
}

// newerRedis returns the path of the redis-server with WAITAOF, which the reference Redis 7.0 lacks.
func newerRedis() string {
	cache := cmp.Or(os.Getenv("XDG_CACHE_HOME"), filepath.Join(os.Getenv("HOME"), ".cache"))
	return filepath.Join(cache, "holdfast-deps", "redis-8", "bin", "redis-server")
}

func startNewerRedis(dir string, flags ...string) (*harness.Node, error) {
	_, err := os.Stat(newerRedis())
	if err != nil {
		return nil, fmt.Errorf("WAITAOF needs the Redis that `scripts/deps bench` installs: %w", err)
	}
	return harness.StartRedisOf(newerRedis(), dir, flags...)
}
