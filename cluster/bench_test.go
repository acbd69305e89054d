package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"holdfast/fsm"
)

var benchmarkValue = []byte(strings.Repeat("v", 300))

// run measures 50 clients that call the leader of a cluster of three, each with its own function.
// It reports the CPU time of all nodes for one operation: on a busy machine that says more than the
// time that passes.
func run(b *testing.B, client func(n *Node) func() error) {
	c := newRealCluster(b, 3, nil)
	n := c.nodes[c.leader()]
	b.SetParallelism(25)
	b.ReportAllocs()
	b.ResetTimer()
	before := cpuTime()
	b.RunParallel(func(pb *testing.PB) {
		do := client(n)
		for pb.Next() {
			if err := do(); err != nil {
				b.Error(err)
				return
			}
		}
	})
	b.ReportMetric(float64((cpuTime()-before).Nanoseconds())/float64(b.N), "cpu-ns/op")
}

func cpuTime() time.Duration {
	var usage syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &usage)
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func set(key string) fsm.Call {
	return fsm.Call{Args: [][]byte{[]byte("SET"), []byte(key), benchmarkValue}}
}

func BenchmarkRead(b *testing.B) {
	run(b, func(n *Node) func() error {
		ctx := b.Context()
		if _, err := n.Write(ctx, []fsm.Request{{Calls: []fsm.Call{set("k")}}}, 1<<20); err != nil {
			b.Error(err)
		}
		get := []fsm.Call{call("GET k")}
		return func() error {
			_, err := n.Read(ctx, get, 1)
			return err
		}
	})
}

func BenchmarkWrite(b *testing.B) { benchmarkWrite(b, 1) }

func BenchmarkWritePipeline16(b *testing.B) { benchmarkWrite(b, 16) }

func benchmarkWrite(b *testing.B, pipeline int) {
	run(b, func(n *Node) func() error {
		i := 0
		group := make([]fsm.Request, pipeline)
		return func() error {
			for k := range group {
				group[k].Calls = []fsm.Call{set(fmt.Sprintf("key:%012d", i%100_000))}
				i += 7
			}
			_, err := n.Write(context.Background(), group, 1<<20)
			return err
		}
	})
}

// BenchmarkDigest measures how long clients of a cluster of three wait while all nodes hash a state
// of a million sessions, and how long they wait without that. It also reports how long a comparison
// takes, and its CPU time.
//
//	go test ./cluster -run '^$' -bench Digest -benchtime 5x -timeout 30m
func BenchmarkDigest(b *testing.B) {
	const sessions, perGroup, clients = 1_000_000, 500, 8
	c := newRealCluster(b, 3, func(config *Config) { config.DigestInterval, config.SnapshotBytes = 0, 1<<40 })
	n := c.nodes[c.leader()]
	group := make([]fsm.Request, perGroup)
	for i := 0; i < sessions; i += perGroup {
		for k := range group {
			group[k].Calls = []fsm.Call{call(fmt.Sprintf("SET session:%d %s EX 86400", i+k, benchmarkValue[:150]))}
		}
		if _, err := n.Write(b.Context(), group, 1<<20); err != nil {
			b.Fatal(err)
		}
	}

	// crowd runs clients on all nodes until stop is closed, and returns how long they waited.
	crowd := func(stop chan struct{}) (waits []time.Duration) {
		var mu sync.Mutex
		var wg sync.WaitGroup
		for client := range clients {
			wg.Go(func() {
				var mine []time.Duration
				at := c.nodes[client%3]
				for i := client; ; i += clients * 7919 {
					select {
					case <-stop:
						mu.Lock()
						defer mu.Unlock()
						waits = append(waits, mine...)
						return
					case <-time.After(time.Millisecond):
					}
					key := fmt.Sprintf("session:%d", i%sessions)
					begun := time.Now()
					_, err := at.Write(b.Context(), []fsm.Request{{Calls: []fsm.Call{set(key)}}}, 1<<20)
					if err == nil {
						_, err = at.Read(b.Context(), []fsm.Call{call("GET " + key)}, 1)
					}
					if err != nil {
						b.Error(err)
					}
					mine = append(mine, time.Since(begun))
				}
			})
		}
		wg.Wait()
		slices.Sort(waits)
		return waits
	}
	report := func(what string, waits []time.Duration) {
		for name, part := range map[string]float64{"p50": 0.5, "p99": 0.99, "max": 1} {
			b.ReportMetric(float64(waits[int(part*float64(len(waits)-1))].Microseconds())/1000, what+"-"+name+"-ms")
		}
	}

	var with, without []time.Duration
	var took time.Duration
	compare := func() {
		begun := time.Now()
		if lead := c.nodes[c.leader()]; lead.quarantine.Compare(lead.group.Raft()) != nil {
			b.Error("divergence check skipped")
		}
		took = time.Since(begun)
	}
	b.ResetTimer()
	before := cpuTime()
	compare()
	b.ReportMetric((cpuTime()-before).Seconds()/3, "cpu-s/node")
	for range b.N {
		stop := make(chan struct{})
		go func() {
			defer close(stop)
			compare()
		}()
		with = append(with, crowd(stop)...)
		stop = make(chan struct{})
		time.AfterFunc(took, func() { close(stop) })
		without = append(without, crowd(stop)...)
	}
	slices.Sort(with)
	slices.Sort(without)
	report("with", with)
	report("without", without)
	b.ReportMetric(took.Seconds(), "digest-s")
}
