//go:build long

package backups

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/test/internal/sessions"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// writeAlone sends each write in an entry of its own, as a few hundred a second would arrive. A session is saved by one request
// in ten, and prolonged by the others.
func writeAlone(t *testing.T, n *harness.Node, stored, writes int) {
	conn, dice := suite.DialNode(t, n), rand.New(rand.NewPCG(1, 2))
	for i := range writes {
		session := dice.IntN(stored)
		args := []string{"EXPIRE", sessions.Express.Key(session), "86400"}
		if i%10 == 0 {
			args = sessions.Express.Save(session, 1+i)[0]
		}
		conn.SetDeadline(time.Now().Add(time.Minute))
		suite.Do(t, conn, args...)
	}
}

// The figures of docs/measurements.md. One node writes the log, since that is twice as fast.
func TestReplayOfAMillionWrites(t *testing.T) {
	const stored, writes = 1_000_000, 1_000_000
	c, s3, _ := clusterWithS3(t)
	dir := t.TempDir()
	if info, err := os.Stat("/dev/shm"); err == nil && info.IsDir() { // a million fsyncs
		dir, err = os.MkdirTemp("/dev/shm", "holdfast-")
		check(t, err)
		t.Cleanup(func() { os.RemoveAll(dir) })
	}
	source, err := harness.New(harness.Config{Binary: suite.Binary, Dir: dir, Nodes: 1})
	check(t, err)
	suite.EndsWith(t, source)
	check(t, source.Start())
	n := source.Nodes[0]
	fillSessions(t, n, stored)
	n.Env = append(n.Env, c.Nodes[0].Env...)
	n.Flags = append(n.Flags, "--backup-to", "s3://bucket/shop", "--backup-every", "3650d", "--backup-log-every", "1s")
	check(t, n.Stop(), n.Start(), n.WaitReady(10*time.Minute))
	for !strings.Contains(n.Log(), "backup verified") && n.Running() {
		time.Sleep(100 * time.Millisecond)
	}
	writeAlone(t, n, stored, writes/4)
	quarter, err := n.Index("raft_applied_index")
	check(t, err)
	writeAlone(t, n, stored, writes*3/4)
	want := describeState(t, n)
	check(t, n.Stop())
	shop := filepath.Join(s3.root, "bucket", "shop")
	segments, _ := filepath.Glob(filepath.Join(shop, "log", "*"))
	t.Logf("the backup has %d MB; the log of %d writes has %d MB in %d segments", sizeOf(s3.files()[0])/1e6, writes, sizeOf(filepath.Join(shop, "log"))/1e6, len(segments))

	variants := [][]string{
		{"--restore-from", "s3://bucket/shop/" + filepath.Base(s3.files()[0])},
		{"--restore-from", "s3://bucket/shop", "--restore-until", fmt.Sprint(quarter)},
		{"--restore-from", "s3://bucket/shop"},
	}
	for range 3 {
		for i, flags := range variants {
			took, peak, entries := timeRestore(t, c, flags)
			t.Logf("%7s entries: ready after %.1f s; the bootstrapper's peak is %d MB", entries, took.Seconds(), peak)
			if i == 2 && describeState(t, c.Nodes[2]) != want {
				t.Error("the restored cluster has another state")
			}
			destroy(t, c.Nodes...)
		}
	}
	t.Log(harness.Machine())
}

func timeRestore(t *testing.T, c *harness.Cluster, flags []string) (took time.Duration, peakMB int, entries string) {
	began := time.Now()
	for _, n := range c.Nodes {
		own := n.Flags
		n.Flags = slices.Concat(own, flags)
		check(t, n.Start())
		n.Flags = own
	}
	check(t, c.WaitReady(10*time.Minute))
	took = time.Since(began)
	loaded := regexp.MustCompile(`"entries":(\d+)`).FindAllStringSubmatch(c.Nodes[0].Log(), -1)
	return took, peakMemory(t, c.Nodes[0]), loaded[len(loaded)-1][1]
}
