package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"holdfast/test/kit/harness"
)

// The bystanders are the other clients during a job. Half of them use the leader, and half the agent. Each writes or
// reads its own key at random moments, and together they send about 400 commands a second. They are many and slow,
// because a single client that sends without pauses would hardly sample the time in which the nodes are busy.
const (
	bystanders = 40
	meanPause  = 100 * time.Millisecond
)

// waitTimes are the times that commands took, in milliseconds.
type waitTimes []float64

func (w waitTimes) median() float64  { return median(w, func(ms float64) float64 { return ms }) }
func (w waitTimes) longest() float64 { return slices.Max(w) }

// observation is what happened while some work ran.
type observation struct {
	took     time.Duration
	waits    [2]waitTimes // of writes, and of reads
	resident int64        // the most bytes that a node had
	others   float64      // CPUs that other processes took
}

// observe runs work beside the bystanders. Each of them sends at least one command.
func (c *jobCluster) observe(work func() error) (o observation, err error) {
	var conns []*harness.Conn
	for i := range bystanders {
		conn, err := []*harness.Node{c.lead, c.agent}[i/2%2].Dial()
		if err != nil {
			return o, err
		}
		defer conn.Close()
		conns = append(conns, conn)
	}
	processes := servers{cluster: c.Cluster, agents: map[*harness.Node]*harness.Node{nil: c.agent}}
	begin, err := processes.cpuTimes()
	if err != nil {
		return o, err
	}
	ctx, stop := context.WithCancel(context.Background())
	var running errgroup.Group
	var mu sync.Mutex
	for i, conn := range conns {
		key := fmt.Sprint("bystander:", i)
		command := [][]string{{"SET", key, keyValue}, {"GET", key}}[i%2]
		running.Go(func() error {
			waits, err := timeCommands(ctx, conn, command)
			mu.Lock()
			defer mu.Unlock()
			o.waits[i%2] = append(o.waits[i%2], waits...)
			return err
		})
	}
	running.Go(func() error {
		o.resident = peakResident(ctx, c.Nodes)
		return nil
	})
	running.Go(func() error {
		defer stop()
		err := work()
		o.took = time.Since(begin.at)
		return err
	})
	if err := running.Wait(); err != nil {
		return o, err
	}
	end, err := processes.cpuTimes()
	o.others = end.others(begin)
	return o, err
}

// timeCommands repeats a command at random moments, at least once, until ctx ends.
func timeCommands(ctx context.Context, conn *harness.Conn, command []string) (waits waitTimes, err error) {
	for {
		select {
		case <-time.After(rand.N(2 * meanPause)):
		case <-ctx.Done():
			if len(waits) > 0 {
				return waits, nil
			}
		}
		sent := time.Now()
		if _, err := conn.Do(command...); err != nil {
			return waits, fmt.Errorf("another client's %s: %w", command[0], err)
		}
		waits = append(waits, time.Since(sent).Seconds()*1000)
	}
}

// peakResident returns the most resident bytes that one of the nodes has had until ctx ends.
func peakResident(ctx context.Context, nodes []*harness.Node) (peak int64) {
	for ; ; time.Sleep(50 * time.Millisecond) {
		for _, n := range nodes {
			resident, _ := n.RSS() // it fails for a node that is not running
			peak = max(peak, resident)
		}
		if ctx.Err() != nil {
			return peak
		}
	}
}
