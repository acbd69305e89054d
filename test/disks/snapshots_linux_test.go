//go:build long

package disks

import (
	"crypto/rand"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/test/internal/sessions"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// BenchmarkSnapshots fills a node with 1 GiB of memory to 90 % of its maxmemory with Express sessions under their preset, and
// saves them again in batches until it has taken three snapshots. It reports what those write, what the directory takes, and
// the peak memory of a restart with the longest log. With HOLDFAST_BIN it measures another release.
func BenchmarkSnapshots(b *testing.B) {
	b.Run("express", func(b *testing.B) { measureSnapshots(b, "") })
	b.Run("express+4kB", func(b *testing.B) { measureSnapshots(b, `"draft":"`+strings.Repeat(rand.Text(), 200)[:4000]+`",`) })
}

// savingNode is a real node whose sessions are saved in turn.
type savingNode struct {
	*harness.Node
	b        *testing.B
	extra    string // a further field of each session
	sessions int    // how many sessions there are; saves wrap around
	saves    int    // how many were saved
	bytes    int64  // of their keys and values
	peakDisk int64  // the largest size of the data directory so far, in bytes
}

const stepBytes = 4 << 20

func measureSnapshots(b *testing.B, extra string) {
	binary, err := harness.Build(b.TempDir())
	must(b, err)
	c, err := harness.New(harness.Config{Binary: binary, Dir: b.TempDir(), Nodes: 1})
	must(b, err)
	defer c.Close()
	n := &savingNode{Node: c.Nodes[0], b: b, extra: extra, sessions: 1 << 30}
	n.Env = append(n.Env, "GOMEMLIMIT=1GiB")
	n.restart()
	wait.Until(b, "maxmemory", func() bool { return n.info("maxmemory") > 0 })
	must(b, sessions.Express.SetPreset(n.Node))
	limit := n.info("maxmemory")
	for n.info("used_memory_dataset") < limit*9/10 {
		n.step()
	}
	n.sessions = n.saves
	n.snapshot()

	const cycles = 3
	steps, filled := 0, n.bytes
	for last := n.info("rdb_saves") + cycles; n.info("rdb_saves") < last; steps++ {
		n.step()
	}
	snapshot, err := os.Stat(n.Snapshots()[0])
	must(b, err)
	b.ReportMetric(cycles*float64(snapshot.Size())/float64(n.bytes-filled), "snapshot-B/saved-B")
	b.ReportMetric(float64(n.peakDisk)/float64(limit), "disk/maxmemory")

	for range steps/cycles - 2 {
		n.step()
	}
	b.ReportMetric(n.restart(), "restart-MiB")
	b.ReportMetric(0, "ns/op")
}

func (n *savingNode) info(name string) int64 {
	fields, err := n.Info("memory", "persistence")
	must(n.b, err)
	number, err := strconv.ParseInt(fields[name], 10, 64)
	must(n.b, err)
	return number
}

// step saves some megabytes of sessions, and waits for the snapshot that this may cause, as a day's traffic would allow.
func (n *savingNode) step() {
	count := stepBytes / (400 + len(n.extra))
	must(n.b, harness.Fill(n.Addr, count, func(i int) []string {
		session, version := (n.saves+i)%n.sessions, (n.saves+i)/n.sessions
		key, value := sessions.Express.Key(session), "{"+n.extra+sessions.Express.Value(session, version)[1:]
		n.bytes += int64(len(key) + len(value))
		return []string{"SET", key, value, "EX", "86400"}
	}))
	n.saves += count
	wait.Until(n.b, "the snapshot", func() bool {
		n.peakDisk = max(n.peakDisk, directorySize(n.Dir))
		return n.info("rdb_bgsave_in_progress") == 0
	})
}

func (n *savingNode) snapshot() {
	_, err := n.Do("SAVE")
	must(n.b, err)
}

// restart returns the peak memory in MiB with which the node becomes ready again.
func (n *savingNode) restart() float64 {
	if n.Running() {
		must(n.b, n.Kill())
	}
	must(n.b, n.Start())
	must(n.b, n.WaitReady(10*time.Minute))
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.PID()))
	must(n.b, err)
	kilobytes, err := strconv.ParseFloat(string(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status)[1]), 64)
	must(n.b, err)
	return kilobytes / 1024
}

// directorySize adds up the files below dir, and skips those that vanish meanwhile.
func directorySize(dir string) (size int64) {
	filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		if info, err := os.Stat(path); err == nil {
			size += info.Size()
		}
		return nil
	})
	return size
}
