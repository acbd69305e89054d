package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"syscall"
	"time"

	"holdfast/test/internal/sessions"
	"holdfast/test/kit/harness"
)

// measureLarge prints how clusters behave as they grow. --only selects among its parts: "restart" compares the
// versions at a tenth of --sessions; "grow present" and "grow before" fill one cluster at a time, since two may not
// fit into memory.
func measureLarge(binary, dir string, o options, out io.Writer) error {
	wanted := func(part string) bool { return o.only == nil || o.only.MatchString(part) }
	tenth := max(1, o.sessions/10)
	fmt.Fprintf(out, "sessions of %d bytes; medians of %d rounds (least .. most); %s\n", valueBytes, o.rounds, harness.Machine())
	if wanted("restart") {
		err := withContenders(binary, dir, o, func(all []contender) error {
			for _, c := range all {
				if _, err := c.addSessions(0, tenth); err != nil {
					return err
				}
				if err := c.awaitQuiet(); err != nil { // for a snapshot that has begun
					return err
				}
			}
			seconds, err := inTurns(all, o.rounds, func(c contender) (float64, error) {
				defer c.killAll() // or its collections would disturb the other cluster's turn
				return c.restart(tenth)
			})
			if err == nil {
				fmt.Fprintln(out, sideBySide(fmt.Sprintf("restart of all with %d, s", tenth), all, seconds))
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	for _, v := range versions(binary, o) {
		if wanted("grow " + v.name) {
			if err := grow(v, tenth, dir, o, out); err != nil {
				return fmt.Errorf("%s: %w", v.name, err)
			}
		}
	}
	return nil
}

// grow fills a cluster in ten steps, and then kills its leader in turns with that of an empty one.
func grow(v version, tenth int, dir string, o options, out io.Writer) error {
	full, err := startContender(v.name, v.binary, dir, o)
	if err != nil {
		return err
	}
	defer full.remove()
	fmt.Fprintf(out, "\n%-10s %9s %9s %12s %9s   (memory and disk: the largest node, right after the step)\n", v.name, "seconds", "ratio", "resident MB", "disk MB")
	var first float64
	for step := range 10 {
		seconds, err := full.addSessions(step*tenth, tenth)
		if err != nil {
			return err
		}
		if step == 0 {
			first = seconds
		}
		resident, disk, err := full.footprint()
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "%10d %9.2f %9.2f %12d %9d\n", (step+1)*tenth, seconds, seconds/first, resident>>20, disk>>20)
	}
	empty, err := startContender("empty", v.binary, dir, o)
	if err != nil {
		return err
	}
	defer empty.remove()
	both := []contender{full, empty}
	pauses, err := inTurns(both, o.rounds, func(c contender) (float64, error) {
		if err := full.awaitQuiet(); err != nil {
			return 0, err
		}
		return c.failover(syscall.SIGKILL, false)
	})
	if err != nil {
		return err
	}
	fmt.Fprintln(out, sideBySide("pause after SIGKILL, ms", both, pauses))
	seconds, err := full.restart(10 * tenth)
	if err != nil {
		return err
	}
	if err := full.awaitQuiet(); err != nil {
		return err
	}
	resident, _, err := full.footprint()
	fmt.Fprintf(out, "restart of all, once: %.1f s; then %d MB resident\n", seconds, resident>>20)
	return err
}

// addSessions writes sessions through the leader, and returns the seconds that this took.
func (c contender) addSessions(from, count int) (float64, error) {
	lead, err := c.Leader()
	if err != nil {
		return 0, err
	}
	start := time.Now()
	err = harness.Fill(lead.Addr, count, func(i int) []string { return sessions.Express.Create(from + i)[0] })
	return time.Since(start).Seconds(), err
}

// awaitQuiet waits until no node is busy with a snapshot or a collection, for a minute at most.
func (c contender) awaitQuiet() error {
	for range 60 {
		shares, err := coreShares(c.Nodes, time.Second)
		if err != nil || shares[0]+shares[1]+shares[2] < 15 {
			return err
		}
	}
	return nil
}

func (c contender) killAll() {
	for _, n := range c.Nodes {
		n.Kill() // fails only if it does not run
	}
	time.Sleep(500 * time.Millisecond) // the kernel frees their memory
}

// restart kills all nodes, and returns the seconds from their start until each is ready and has all keys.
func (c contender) restart(keys int) (float64, error) {
	c.killAll()
	start := time.Now()
	for _, n := range c.Nodes {
		if err := n.Start(); err != nil {
			return 0, err
		}
	}
	if err := c.WaitReady(catchUpLimit); err != nil {
		return 0, err
	}
	lead, err := c.Leader()
	if err != nil {
		return 0, err
	}
	err = waitKeys(lead, keys)
	for _, n := range c.Others(lead) {
		err = errors.Join(err, catchesUp(n, lead))
	}
	return time.Since(start).Seconds(), err
}

// footprint returns the most resident memory and the most disk space that a node takes, in bytes.
func (c contender) footprint() (resident, disk int64, err error) {
	for _, n := range c.Nodes {
		rss, err := n.RSS()
		if err != nil {
			return 0, 0, err
		}
		var bytes int64
		filepath.WalkDir(n.Dir, func(_ string, entry fs.DirEntry, err error) error {
			if err != nil {
				return nil // files come and go
			}
			if info, err := entry.Info(); err == nil {
				bytes += info.Size()
			}
			return nil
		})
		resident, disk = max(resident, rss), max(disk, bytes)
	}
	return resident, disk, nil
}
