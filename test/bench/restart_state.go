package main

import (
	"errors"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"holdfast/test/internal/sessions"
	"holdfast/test/kit/harness"
)

// savedCluster is a stopped cluster whose data directories can be reverted to what they were after its preparation.
type savedCluster struct {
	contender
	kind     sessions.Kind
	sessions int
	behind   *harness.Node // the follower that has missed writes, if any
	rest     time.Duration // for the other nodes before that follower starts

	saves         int // of sessions, since they were created
	snapshotBytes int64
	savedBytes    int    // of the commands since the snapshot
	entries       uint64 // since the snapshot
}

// inMemoryDir returns the directory in a tmpfs that belongs to a run's directory on the disk.
func inMemoryDir(dir string) string { return filepath.Join("/dev/shm", filepath.Base(dir)) }

// prepareClusters prepares a cluster of each build, all at once. Their nodes write to scratch meanwhile if it has room,
// because a million fsyncs take long on a disk. The files are the same either way.
func prepareClusters(builds []version, part restartPart, dir, scratch string, o options) ([]*savedCluster, error) {
	var space syscall.Statfs_t
	needed := len(builds) * part.nodes * (o.sessions*4000 + 200<<20)
	if syscall.Statfs(filepath.Dir(scratch), &space) != nil || space.Bavail*uint64(space.Bsize) < uint64(needed) {
		scratch = filepath.Join(dir, "scratch")
	}
	defer os.RemoveAll(scratch)
	var clusters []*savedCluster
	for _, v := range builds {
		c := &savedCluster{contender: contender{name: v.name, dir: filepath.Join(dir, v.name)}, kind: o.kind, sessions: o.sessions, rest: o.calm / 15}
		err := os.MkdirAll(c.dir, 0o700)
		if err == nil {
			c.Cluster, err = harness.New(harness.Config{Binary: v.binary, Dir: c.dir, Nodes: part.nodes, Flags: o.flags})
		}
		if err != nil {
			return nil, err
		}
		clusters = append(clusters, c)
	}
	var group errgroup.Group
	for _, c := range clusters {
		group.Go(func() error { return c.prepare(filepath.Join(scratch, c.name), part.write) })
	}
	return clusters, group.Wait()
}

// prepare stores the sessions, takes a snapshot at each node, calls write, and saves the directories.
func (c *savedCluster) prepare(scratch string, write func(*savedCluster) error) error {
	defer c.killAll()
	for _, n := range c.Nodes {
		dir := filepath.Join(scratch, n.Name)
		if err := errors.Join(os.MkdirAll(dir, 0o700), os.RemoveAll(n.Dir), os.Symlink(dir, n.Dir)); err != nil {
			return err
		}
	}
	if err := c.Start(); err != nil {
		return err
	}
	lead, err := c.Leader()
	if err != nil {
		return err
	}
	if err := c.kind.Populate(lead, c.sessions); err != nil {
		return err
	}
	for _, n := range c.Nodes {
		if err := save(n); err != nil {
			return err
		}
	}
	if err := write(c); err != nil {
		return err
	}
	c.killAll()
	snapshots := lead.Snapshots()
	snapshot, err := os.Stat(snapshots[len(snapshots)-1])
	if err != nil {
		return err
	}
	c.snapshotBytes = snapshot.Size()
	for _, n := range c.Nodes {
		if err := copyDirectory(filepath.Join(scratch, n.Name), n.Dir+".saved", nil); err != nil {
			return err
		}
	}
	return nil
}

// saveSessions saves count random sessions, and waits for the replies after each batch of commands.
func (c *savedCluster) saveSessions(conn *harness.Conn, count, batch int) error {
	var commands [][]string
	for range count {
		c.saves++
		commands = append(commands, c.kind.Save(rand.N(c.sessions), 1+c.saves/c.sessions)...)
	}
	for pipeline := range slices.Chunk(commands, batch) {
		replies, err := conn.Pipeline(pipeline...)
		if err != nil {
			return err
		}
		for i, reply := range replies {
			if refusal, ok := reply.(harness.Error); ok {
				return refusal
			}
			for _, argument := range pipeline[i] {
				c.savedBytes += len(argument)
			}
		}
	}
	return nil
}

// writeLongestLog saves sessions until the node begins a snapshot, and kills it before that is finished. If a snapshot is too
// small to be caught, it writes nine tenths of the log that has led to it.
func (c *savedCluster) writeLongestLog(batch int) error {
	n := c.Nodes[0]
	conn, err := n.Dial()
	if err != nil {
		return err
	}
	defer conn.Close()
	var snapshot uint64
	for steps, limit := 0, -1; steps != limit; steps++ {
		applied, appliedErr := n.Index("raft_applied_index")
		newest, newestErr := n.Index("raft_last_snapshot_index")
		info, err := n.Info("persistence")
		if err := errors.Join(appliedErr, newestErr, err); err != nil {
			return err
		}
		if steps > 0 && newest != snapshot {
			steps, limit, c.savedBytes = 0, max(1, steps*9/10), 0
		}
		snapshot, c.entries = newest, applied-newest
		if info["rdb_bgsave_in_progress"] == "1" && limit < 0 {
			break
		}
		if err := c.saveSessions(conn, min(1000, 1+c.sessions/10), batch); err != nil {
			return err
		}
	}
	return n.Kill()
}

// leaveFollowerBehind kills a follower, and then saves a tenth of the sessions one at a time.
func (c *savedCluster) leaveFollowerBehind() error {
	lead, err := c.Leader()
	if err != nil {
		return err
	}
	c.behind = c.Others(lead)[0]
	conn, err := lead.Dial()
	if err != nil {
		return err
	}
	defer conn.Close()
	first, firstErr := lead.Index("raft_applied_index")
	err = errors.Join(firstErr, c.behind.Kill(), c.saveSessions(conn, c.sessions/10, 1))
	last, lastErr := lead.Index("raft_applied_index")
	c.entries = last - first
	return errors.Join(err, lastErr)
}

// revert gives each node its saved directory, on the disk and in the page cache.
func (c *savedCluster) revert() error {
	for _, n := range c.Nodes {
		// A node changes neither a snapshot's state nor a segment other than the last, so those need no copy.
		segments, _ := filepath.Glob(filepath.Join(n.Dir+".saved", "raft", "wal", "*.wal"))
		immutable := func(path string) bool {
			return filepath.Base(path) == "state.bin" || slices.Contains(segments[:len(segments)-1], path)
		}
		if err := errors.Join(n.Wipe(), copyDirectory(n.Dir+".saved", n.Dir, immutable)); err != nil {
			return err
		}
	}
	return nil
}

// copyDirectory copies a directory durably. It makes hard links of the files for which link, unless nil, is true.
func copyDirectory(from, to string, link func(path string) bool) error {
	return filepath.WalkDir(from, func(path string, entry fs.DirEntry, err error) error {
		target := filepath.Join(to, path[len(from):])
		switch {
		case err != nil:
			return err
		case entry.IsDir():
			return os.Mkdir(target, 0o700)
		case link != nil && link(path):
			return os.Link(path, target)
		}
		return copyDurably(path, target)
	})
}

func copyDurably(from, to string) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()
	target, err := os.OpenFile(to, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(target, source)
	return errors.Join(err, target.Sync(), target.Close())
}
