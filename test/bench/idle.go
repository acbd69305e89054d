package main

import (
	"fmt"
	"io"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/test/kit/harness"
)

// calm is how long a cluster takes to become idle: the leader has to learn that its followers have applied everything.
const calm = 1500 * time.Millisecond

// measureIdle prints the processor time of nodes without clients, and how long their failover takes.
func measureIdle(binary, dir string, o options, out io.Writer) error {
	return withContenders(binary, dir, o, func(all []contender) error {
		fmt.Fprintf(out, "idle clusters with %d sessions; medians of %d rounds of %v (least .. most)\n", o.sessions, o.rounds, o.duration)
		var nodes []*harness.Node // of each cluster the leader, then its two followers
		for _, c := range all {
			lead, err := c.Leader()
			if err != nil {
				return err
			}
			if err := expressSite(o.sessions).populate(lead); err != nil {
				return err
			}
			nodes = append(append(nodes, lead), c.Others(lead)...)
		}
		if err := awaitRest(nodes...); err != nil {
			return err
		}
		time.Sleep(calm)
		leaders, followers := make([][]float64, len(all)), make([][]float64, len(all))
		for range o.rounds {
			shares, err := coreShares(nodes, o.duration)
			if err != nil {
				return err
			}
			for i := range all {
				leaders[i] = append(leaders[i], shares[3*i])
				followers[i] = append(followers[i], (shares[3*i+1]+shares[3*i+2])/2)
			}
		}
		fmt.Fprintln(out, sideBySide("leader, % of a core", all, leaders))
		fmt.Fprintln(out, sideBySide("follower, % of a core", all, followers))
		for _, signal := range []syscall.Signal{syscall.SIGKILL, syscall.SIGSTOP} {
			for _, via := range []string{"", ", agent"} {
				pauses, err := inTurns(all, o.rounds, func(c contender) (float64, error) {
					time.Sleep(calm)
					return c.failover(signal, via != "")
				})
				if err != nil {
					return err
				}
				fmt.Fprintln(out, sideBySide("pause after "+unix.SignalName(signal)+via+", ms", all, pauses))
			}
		}
		return nil
	})
}

// coreShares returns the percentage of a core that each node takes during d. It reads Linux's CPU clock of each
// process, because the ticks of harness.CPU are too coarse.
func coreShares(nodes []*harness.Node, d time.Duration) ([]float64, error) {
	shares := make([]float64, len(nodes))
	add := func(sign float64) error {
		for i, n := range nodes {
			var used unix.Timespec
			if err := unix.ClockGettime(int32(^n.PID()<<3|2), &used); err != nil { // clock_getcpuclockid(3)
				return fmt.Errorf("processor time of %s: %w", n, err)
			}
			shares[i] += sign * 100 * float64(used.Nano()) / float64(d)
		}
		return nil
	}
	if err := add(-1); err != nil {
		return nil, err
	}
	time.Sleep(d)
	return shares, add(1)
}
