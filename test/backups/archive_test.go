//go:build long

package backups

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"filippo.io/age"

	"holdfast/test/internal/sessions"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// visitors log in, and every tenth logs out again.
type visitors struct {
	stop    chan struct{}
	running sync.WaitGroup

	mu     sync.Mutex
	writes []write
	failed error // the first; it ends its client
}

// write was acknowledged.
type write struct {
	key       string
	loggedOut bool
	at        time.Time
}

func startVisitors(t *testing.T, addrs ...string) *visitors {
	v := &visitors{stop: make(chan struct{})}
	for client, addr := range slices.Repeat(addrs, 3) {
		conn, err := harness.Dial(addr)
		check(t, err)
		v.running.Go(func() {
			defer conn.Close()
			for i := 0; v.visit(conn, fmt.Sprintf("sess:%016d%016d", client+1, i), i%10 == 9); i++ {
			}
		})
	}
	return v
}

func (v *visitors) visit(conn *harness.Conn, key string, logsOut bool) bool {
	select {
	case <-v.stop:
		return false
	default:
	}
	conn.SetDeadline(time.Now().Add(time.Minute))
	_, err := conn.Do("SET", key, `{"cookie":{},"passport":{"user":"`+key+`@shop"}}`, "EX", "86400")
	if err == nil && logsOut {
		_, err = conn.Do("DEL", key)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if err != nil {
		v.failed = err
		return false
	}
	v.writes = append(v.writes, write{key, logsOut, time.Now()})
	return true
}

func (v *visitors) end() {
	close(v.stop)
	v.running.Wait()
}

// lacking returns the writes whose effect a node does not have.
func (v *visitors) lacking(t *testing.T, n *harness.Node) (lacking []write) {
	conn := suite.DialNode(t, n)
	for batch := range slices.Chunk(v.writes, 1000) {
		args := []string{"MGET"}
		for _, w := range batch {
			args = append(args, w.key)
		}
		for i, value := range suite.Do(t, conn, args...).([]any) {
			if (value == nil) != batch[i].loggedOut {
				lacking = append(lacking, batch[i])
			}
		}
	}
	return lacking
}

func awaitArchive(t *testing.T, c *harness.Cluster) {
	t.Helper()
	now := float64(time.Now().Unix())
	awaitBackupMetric(t, c.Nodes[0], "log_end_timestamp_seconds", func(at float64) bool { return at > now })
}

func TestLossOfTheWholeSite(t *testing.T) {
	const interval = 5 * time.Second
	c, _, _ := clusterWithS3(t, "--backup-to", "s3://bucket/shop", "--backup-log-every", interval.String(), "--snapshot-bytes", "16mb")
	check(t, c.Start())
	suite.MustDo(t, c.Nodes[0], "POLICY", "PRESET", "express")
	v := startVisitors(t, suite.StartAgent(t, c, 2).Addr, suite.StartAgent(t, c, 1).Addr)
	for range 2 {
		awaitArchive(t, c)
		leader, err := c.Leader()
		check(t, err, leader.Kill(), c.Start())
	}
	awaitArchive(t, c)
	time.Sleep(interval * 9 / 10) // the worst moment
	lost := time.Now()
	destroy(t, c.Nodes...)
	v.end()
	if strings.Contains(logsOf(c), "has a gap") {
		t.Error("a change of leader has left a gap")
	}

	setEnv(c, "HOLDFAST_RESTORE_FROM=s3://bucket/shop")
	check(t, c.Start())
	lacking := v.lacking(t, c.Nodes[1])
	if len(lacking) > 0 && lost.Sub(lacking[0].at) > 2*interval {
		t.Errorf("a write is missing that was acknowledged %v before the loss", lost.Sub(lacking[0].at))
	} else if len(lacking) > 0 {
		t.Logf("of %d visits, the last %d are missing: those of %v", len(v.writes), len(lacking), lost.Sub(lacking[0].at))
	}

	t.Log("the new cluster takes the series over")
	out, err := holdfast(nil, "backups", "now", "--http", c.Nodes[0].HTTP)
	if err != nil || !strings.Contains(out, "Waiting to see whether") {
		t.Fatal(out, err)
	}
	suite.MustDo(t, c.Nodes[0], "SET", "after", "the restore")
	digest := suite.MustDo(t, c.Nodes[0], "DEBUG", "DIGEST").(string)
	wait.For(t, func() error {
		if out, err := holdfast(c.Nodes[0].Env, "backups", "verify", "s3://bucket/shop"); err != nil || !strings.Contains(out, digest) {
			return fmt.Errorf("%v: %s", err, out)
		}
		return nil
	})
	awaitFinding(t, c.Nodes[2], "Healthy")
}

func TestFlushIsUndoneUnderLoad(t *testing.T) {
	c, _, _ := clusterWithS3(t, "--backup-to", "s3://bucket/shop", "--backup-log-every", "2s")
	check(t, c.Start())
	first := c.Nodes[0]
	fillSessions(t, first, 20_000)
	v := startVisitors(t, suite.StartAgent(t, c, 2).Addr)
	awaitArchive(t, c)
	began := time.Now()
	suite.MustDo(t, first, "FLUSHALL")
	flushed := time.Now()
	before := fmt.Sprint(awaitFlush(t, first.Env, "s3://bucket/shop") - 1)
	out, err := holdfast(first.Env, "import", "backup", "s3://bucket/shop", "--until", before, "--to", "redis://"+first.Addr)
	t.Log(out)
	check(t, err)
	v.end()
	check(t, v.failed)
	for _, w := range v.lacking(t, c.Nodes[1]) {
		if w.at.Before(began) || w.at.After(flushed.Add(time.Second)) { // a write in the entry of the flush is no part of the state before it
			t.Fatalf("%+v is not in effect; the flush was at %v", w, flushed)
		}
	}
	if got := fmt.Sprint(suite.MustDo(t, first, "SESSION", "COUNT", someUser), suite.MustDo(t, first, "EXISTS", sessions.Express.Key(19_999))); got != "3 1" {
		t.Errorf("the sessions from before the flush: %s", got)
	}
}

func TestNodesThatDisagree(t *testing.T) {
	c, _, _ := clusterWithS3(t, "--backup-to", "s3://bucket/shop")
	identity, err := age.GenerateHybridIdentity()
	otherKey := filepath.Join(t.TempDir(), "age.key")
	check(t, err, os.WriteFile(otherKey, []byte(identity.String()), 0o600), c.Start())
	odd := c.Nodes[2]
	odd.Flags = append(odd.Flags, "--backup-key-file", otherKey, "--restore-from", "s3://bucket/other", "--backup-log-every", "20s")
	odd.Env = append(odd.Env, "AWS_SECRET_ACCESS_KEY=wrong")
	check(t, odd.Stop(), c.Start())
	for _, want := range []string{"differ in --backup-key-file", "differ in --restore-from", "differ in --backup-log-every", "n3 cannot find the last backup"} {
		awaitFinding(t, c.Nodes[0], want)
	}

	destroy(t, c.Nodes...)
	for _, n := range c.Nodes {
		check(t, n.Start())
	}
	awaitFinding(t, odd, "differ in --restore-from (n1 has none, n2 has none, n3 has s3://bucket/other)")
}

func TestRecoverComparesTheBackups(t *testing.T) {
	shop := t.TempDir()
	c := suite.Start(t, "--backup-to", shop, "--backup-key-file", "none", "--backup-log-every", "1s")
	leader, err := c.Leader()
	check(t, err)
	old := c.Others(leader)[0]
	awaitBackupMetric(t, old, "log_start_timestamp_seconds", func(at float64) bool { return at > 0 })
	check(t, old.Stop())
	suite.MustDo(t, leader, "SET", "k", "newer")
	check(t, leader.Stop(), c.Others(leader, old)[0].Stop())
	wantOutput(t, true, []string{"recover", "--dir", old.Dir, "--backup-to", shop}, "The backups are NEWER", "keys.rdb")
	wantOutput(t, true, []string{"recover", "--dir", leader.Dir, "--backup-to", shop}, "nothing that this node lacks")
	wantOutput(t, true, []string{"recover", "--dir", old.Dir}, "The backups are NEWER", "--discard")
}

func sizeOf(dir string) (bytes int64) {
	filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil {
			return nil
		}
		if info, err := entry.Info(); err == nil && info.Mode().IsRegular() {
			bytes += info.Size()
		}
		return nil
	})
	return bytes
}

func TestHungStoreFillsNoDisk(t *testing.T) {
	c, s3, _ := clusterWithS3(t, "--backup-to", "s3://bucket/shop", "--backup-log-every", "1s", "--snapshot-bytes", "8mb")
	check(t, c.Start())
	first := c.Nodes[0]
	awaitBackupMetric(t, first, "log_start_timestamp_seconds", func(at float64) bool { return at > 0 })
	check(t, s3.Pause())
	value := strings.Repeat("x", 100<<10)
	check(t, harness.Fill(first.Addr, 6000, func(i int) []string { return []string{"SET", fmt.Sprint(i % 10), value} }))
	awaitFinding(t, first, "The log archive is")
	for _, n := range c.Nodes {
		if size := sizeOf(n.Dir); size > 300<<20 {
			t.Errorf("after 600 MB of writes, %s has %d MB", n.Name, size>>20)
		}
	}
	check(t, s3.Resume())
	awaitFinding(t, first, "has had a gap")
	suite.MustDo(t, first, "SET", "after", "the gap")
	digest := suite.MustDo(t, first, "DEBUG", "DIGEST").(string)
	wait.For(t, func() error {
		if out, err := holdfast(first.Env, "backups", "verify", "s3://bucket/shop"); err != nil || !strings.Contains(out, digest) {
			return fmt.Errorf("%v: %s", err, out)
		}
		return nil
	})
}
