package sessions

import (
	"fmt"
	"strconv"

	"golang.org/x/sync/errgroup"

	"holdfast/fsm"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

const (
	fillConnections = 4   // so that a server has work while it waits for its disk
	fillPipeline    = 500 // sessions
)

// Populate sets the kind's preset, and then stores sessions 0 to n-1. A Redis gets only the sessions.
func (k Kind) Populate(server *harness.Node, n int) error {
	if err := k.SetPreset(server); err != nil {
		return err
	}
	return k.fill(server.Dial, n)
}

// SetPreset sets the kind's preset with some further options, and does nothing at a Redis. It waits for a new cluster to raise
// its version, before which a preset is refused or incomplete.
func (k Kind) SetPreset(server *harness.Node, options ...string) error {
	return wait.Within(wait.Timeout, func() error {
		info, err := server.Info("raft")
		if err != nil || len(info) == 0 {
			return wait.GiveUp(err)
		}
		version, _ := strconv.Atoi(info["raft_cluster_version"])
		if fsm.Version(version) < fsm.VersionSessionMarks {
			return fmt.Errorf("%s is at cluster version %d", server, version)
		}
		_, err = server.Do(append(k.Preset(), options...)...)
		return wait.GiveUp(err)
	})
}

// Fill stores sessions 0 to n-1 at a server, and sets no preset.
func (k Kind) Fill(addr string, n int) error {
	return k.fill(func() (*harness.Conn, error) { return harness.Dial(addr) }, n)
}

func (k Kind) fill(dial func() (*harness.Conn, error), n int) error {
	var conns []*harness.Conn
	for range fillConnections {
		conn, err := dial()
		if err != nil {
			return err
		}
		defer conn.Close()
		conns = append(conns, conn)
	}
	var writers errgroup.Group
	for c, conn := range conns {
		writers.Go(func() (err error) {
			for first := c * fillPipeline; first < n && err == nil; first += fillConnections * fillPipeline {
				err = k.store(conn, first, min(first+fillPipeline, n))
			}
			return err
		})
	}
	return writers.Wait()
}

// store sends the sessions from first to end-1 in one pipeline.
func (k Kind) store(conn *harness.Conn, first, end int) error {
	var commands [][]string
	for i := first; i < end; i++ {
		commands = append(commands, k.Create(i)...)
	}
	replies, err := conn.Pipeline(commands...)
	if err != nil {
		return fmt.Errorf("store sessions of %s: %w", k, err)
	}
	for i, reply := range replies {
		if refusal, ok := reply.(harness.Error); ok {
			return fmt.Errorf("%s: %w", commands[i][:2], refusal)
		}
	}
	return nil
}
