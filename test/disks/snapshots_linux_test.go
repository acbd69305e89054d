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

	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// BenchmarkSnapshots fills a node with 1 GiB of memory to 90 % of its maxmemory, and saves the sessions again until it has
// taken three snapshots. It reports what those write and what the directory takes, and the cost of a restart with the longest
// log and with none. With HOLDFAST_BIN it measures another release.
func BenchmarkSnapshots(b *testing.B) {
	for _, size := range []int{300, 4000} {
		b.Run(fmt.Sprint(size, "B"), func(b *testing.B) { measureSnapshots(b, size) })
	}
}

// savingNode is a real node whose sessions are saved in turn.
type savingNode struct {
	*harness.Node
	b        *testing.B
	value    string
	sessions int   // how many sessions there are; saves wrap around
	saves    int   // how many were saved
	peakDisk int64 // the largest size of the data directory so far, in bytes
}

const stepBytes = 4 << 20

func measureSnapshots(b *testing.B, size int) {
	binary, err := harness.Build(b.TempDir())
	must(b, err)
	c, err := harness.New(harness.Config{Binary: binary, Dir: b.TempDir(), Nodes: 1})
	must(b, err)
	defer c.Close()
	n := &savingNode{Node: c.Nodes[0], b: b, value: strings.Repeat(rand.Text(), size)[:size], sessions: 1 << 30}
	n.Env = append(n.Env, "GOMEMLIMIT=1GiB")
	n.restart()
	wait.Until(b, "maxmemory", func() bool { return n.info("maxmemory") > 0 })
	limit := n.info("maxmemory")
	for n.info("used_memory_dataset") < limit*9/10 {
		n.step()
	}
	n.sessions = n.saves
	n.snapshot()

	const cycles = 3
	steps := 0
	for last := n.info("rdb_saves") + cycles; n.info("rdb_saves") < last; steps++ {
		n.step()
	}
	b.ReportMetric(cycles*float64(n.sessions)/float64(n.saves-n.sessions), "snapshot-B/saved-B")
	b.ReportMetric(float64(n.peakDisk)/float64(limit), "disk/maxmemory")

	for range steps/cycles - 2 {
		n.step()
	}
	took, memory := n.restart()
	b.ReportMetric(took.Seconds(), "restart-cpu-s")
	b.ReportMetric(memory, "restart-MiB")
	n.snapshot()
	took, memory = n.restart()
	b.ReportMetric(took.Seconds(), "restart-without-log-cpu-s")
	b.ReportMetric(memory, "restart-without-log-MiB")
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
	count := stepBytes / len(n.value)
	must(n.b, harness.Fill(n.Addr, count, func(i int) []string {
		return []string{"SET", fmt.Sprintf("sess:%032d", (n.saves+i)%n.sessions), n.value, "EX", "86400"}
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

// restart returns the processor time that the node takes to become ready again, and its peak memory in MiB.
func (n *savingNode) restart() (time.Duration, float64) {
	if n.Running() {
		must(n.b, n.Kill())
	}
	must(n.b, n.Start())
	must(n.b, n.WaitReady(10*time.Minute))
	took, err := harness.CPU(n.PID())
	must(n.b, err)
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.PID()))
	must(n.b, err)
	kilobytes, err := strconv.ParseFloat(string(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status)[1]), 64)
	must(n.b, err)
	return took, kilobytes / 1024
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
