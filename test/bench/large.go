package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"holdfast/test/internal/sessions"
	"holdfast/test/kit/harness"
)

// measureLarge prints how clusters behave as they grow. It fills one cluster at a time, since two may not fit into memory.
// --only selects between "grow present" and "grow before".
func measureLarge(binary, dir string, o options, out io.Writer) error {
	builds := slices.DeleteFunc(versions(binary, o), func(v version) bool { return !o.selects("grow " + v.name) })
	if len(builds) == 0 {
		return errNothingToRun
	}
	fmt.Fprintf(out, "sessions of %s under its preset; medians of %d rounds (least .. most); %s\n", o.kind, o.rounds, harness.Machine())
	for _, v := range builds {
		if err := grow(v, max(1, o.sessions/10), dir, o, out); err != nil {
			return fmt.Errorf("%s: %w", v.name, err)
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
		seconds, err := full.addSessions(o.kind, step*tenth, tenth)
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
	info, err := full.Nodes[0].Info("persistence")
	if err != nil {
		return err
	}
	seconds, err := full.restart(10 * tenth)
	if err != nil {
		return err
	}
	if err := full.awaitQuiet(); err != nil {
		return err
	}
	resident, _, err := full.footprint()
	fmt.Fprintf(out, "restart of all, once, with a log of %s batches: %.1f s; then %d MB resident\n", info["rdb_changes_since_last_save"], seconds, resident>>20)
	return err
}

// addSessions writes sessions through the leader, and returns the seconds that this took. It sets their preset before the first.
func (c contender) addSessions(kind sessions.Kind, from, count int) (float64, error) {
	lead, err := c.Leader()
	if err == nil && from == 0 {
		err = kind.SetPreset(lead)
	}
	if err != nil {
		return 0, err
	}
	start := time.Now()
	each := len(kind.Create(0)) // commands for a session
	err = harness.Fill(lead.Addr, count*each, func(i int) []string { return kind.Create(from + i/each)[i%each] })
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
