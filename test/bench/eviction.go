package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"holdfast/test/kit/harness"
)

// policies are the values of maxmemory-policy that delete keys when memory is full.
var policies = []string{"allkeys-lru", "allkeys-lfu", "allkeys-random", "volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl"}

// evictionRuns is the length of a measurement in runs. Redis needs some seconds to tell keys apart.
const evictionRuns = 10

// measureEviction gives the same accesses to clusters and to redis-servers whose memory is full. It
// prints how many accesses found their key.
//
// Redis notes in whole seconds when a key was used. So the accesses are so few that a key stays for
// several seconds. To save time, each workload has its own cluster and redis-server, and all
// workloads run at the same time.
func measureEviction(binary, dir string, o options, out io.Writer) error {
	pairs := make([][2]*cache, len(workloads))
	for i, w := range workloads {
		s, dir := &servers{}, filepath.Join(dir, strconv.Itoa(i))
		defer s.close()
		if err := os.Mkdir(dir, 0o700); err != nil {
			return err
		}
		_, redis, err := s.startEmpty(binary, dir, o)
		if err != nil {
			return err
		}
		pairs[i] = [2]*cache{{nodes: s.cluster.Nodes, used: "used_memory_dataset"}, {nodes: []*harness.Node{redis}, used: "used_memory"}}
		for _, c := range pairs[i] {
			defer c.close()
			if err := c.open(); err != nil {
				return fmt.Errorf("%s, %s: %w", w.name, c.nodes[0], err)
			}
		}
	}
	if err := correctLimits(pairs, o.duration); err != nil {
		return err
	}
	fmt.Fprintf(out, "hits in %% of the accesses, and keys at the end; %d names of keys, about %d fit\n\n%-16s", names, cached, "")
	for _, w := range workloads {
		fmt.Fprintf(out, "   %-31s", w.name)
	}
	fmt.Fprintf(out, "\n%-16s", "maxmemory-policy")
	for range workloads {
		fmt.Fprintf(out, "   %8s %5s  %8s %5s ", "holdfast", "keys", "redis", "keys")
	}
	fmt.Fprintln(out)
	for _, policy := range policies {
		results, err := comparePolicy(pairs, policy, evictionRuns*o.duration)
		if err != nil {
			return fmt.Errorf("%s: %w", policy, err)
		}
		fmt.Fprintf(out, "%-16s", policy)
		for _, r := range results {
			fmt.Fprintf(out, "   %8.1f %5d  %8.1f %5d ", 100*r[0].hitRate, r[0].keys, 100*r[1].hitRate, r[1].keys)
		}
		fmt.Fprintln(out)
	}
	return nil
}

// correctLimits changes maxmemory until all caches hold the same number of keys under load. redis-server
// also counts the buffers of connections, so at first it holds fewer.
func correctLimits(pairs [][2]*cache, duration time.Duration) error {
	for range 2 {
		results, err := comparePolicy(pairs, policies[0], duration)
		if err != nil {
			return err
		}
		for i, pair := range pairs {
			for k, c := range pair {
				missing := cached - results[i][k].keys
				if err := c.grow(missing * c.limit / cached); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// comparePolicy runs every workload on its two caches, all at the same time.
func comparePolicy(pairs [][2]*cache, policy string, duration time.Duration) ([][2]result, error) {
	results := make([][2]result, len(pairs))
	failed := make(chan error, 2*len(pairs))
	var running sync.WaitGroup
	for i, pair := range pairs {
		for k, c := range pair {
			running.Go(func() {
				var err error
				if results[i][k], err = c.run(workloads[i], policy, duration); err != nil {
					failed <- fmt.Errorf("%s, %s: %w", workloads[i].name, c.nodes[0], err)
				}
			})
		}
	}
	running.Wait()
	close(failed)
	return results, <-failed
}
