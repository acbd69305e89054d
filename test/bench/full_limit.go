package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"holdfast/test/internal/host"
	"holdfast/test/internal/sessions"
	"holdfast/test/kit/wait"
)

// measureAtLimit prints how a node fares in a memory cgroup, when its keys are near maxmemory, clients save them as fast as it
// answers, and it takes one snapshot after the other. It needs root, and says so if it is skipped.
func measureAtLimit(builds []version, dir string, o options, out io.Writer) error {
	rows := [][]string{{"Sessions", "Build", "Their number", "Requests/s", "Snapshots", "Longest wait, ms", "Peak memory, MiB"}}
	for _, kind := range fullKinds {
		for _, b := range builds {
			group, err := host.NewMemoryGroup(o.container)
			if err != nil {
				fmt.Fprintf(out, "The part \"limit\" is skipped: %v\n", err)
				return nil
			}
			cells, err := runAtLimit(group, b.binary, filepath.Join(dir, "limit"), kind, o)
			if killed, _ := group.Killed(); killed > 0 {
				err = errors.New("the kernel has killed the node")
			}
			if err := errors.Join(err, group.Close()); err != nil {
				return fmt.Errorf("%s with %s at the limit: %w", b.name, kind, err)
			}
			rows = append(rows, append([]string{kind.String(), b.name}, cells...))
		}
	}
	fmt.Fprintf(out, "%s\nEach node has a cgroup of %d MiB, and is at %d %% of its maxmemory. Single runs of %v.\n\n",
		markdown(rows), o.container>>20, limitPercent, o.duration*time.Duration(o.rounds))
	return nil
}

// limitPercent leaves room for the saves that enlarge a session, which a node refuses at maxmemory.
const limitPercent = 98

func runAtLimit(group *host.MemoryGroup, binary, dir string, kind sessions.Kind, o options) ([]string, error) {
	s := &servers{}
	defer os.RemoveAll(dir)
	defer s.close()
	inGroup, err := group.Wrap(binary, dir)
	if err != nil {
		return nil, err
	}
	n, err := s.startSingleNode(inGroup, dir, site{kind: kind}, o)
	if err != nil {
		return nil, err
	}
	if err := n.fillToLimit(); err != nil {
		return nil, err
	}
	length := o.duration * time.Duration(o.rounds)
	saving, stop := context.WithCancel(context.Background())
	var snapshotter errgroup.Group
	snapshots := 0
	snapshotter.Go(func() (err error) {
		for ; err == nil && (snapshots == 0 || saving.Err() == nil); snapshots++ {
			err = save(n.Node)
		}
		return err
	})
	requests, err := n.serve(length)
	stop()
	peak, peakErr := peakMiB(n.Node)
	err = errors.Join(err, snapshotter.Wait(), peakErr)
	rate := float64(requests) / length.Seconds()
	return []string{fmt.Sprint(n.site.count), fmt.Sprintf("%.0f", rate), fmt.Sprint(snapshots), fmt.Sprint(n.longest.Milliseconds()), fmt.Sprintf("%.0f", peak)}, err
}

// fillToLimit stores sessions up to limitPercent of maxmemory. It takes their size from a sample.
func (n *singleNode) fillToLimit() error {
	var limit float64
	err := wait.Within(wait.Timeout, func() error {
		info, err := n.Info("memory")
		if limit, _ = strconv.ParseFloat(info["maxmemory"], 64); err == nil && limit == 0 {
			return errors.New("the node has not set maxmemory")
		}
		return err
	})
	if err != nil {
		return err
	}
	n.site.count = int(limit) >> 13
	if err := n.site.populate(n.Node); err != nil {
		return err
	}
	keys, err := n.keysMiB()
	if err != nil {
		return err
	}
	n.site.count = int(float64(n.site.count) * limit / (keys * (1 << 20)) * limitPercent / 100)
	return n.site.kind.Fill(n.Addr, n.site.count)
}
