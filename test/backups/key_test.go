package backups

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

func TestScheduleNeedsADecisionOnItsKey(t *testing.T) {
	shop := filepath.Join(t.TempDir(), "shop")
	start := []string{"--dir", t.TempDir(), "--listen", "127.0.0.1:" + suite.UnusedPort(t), "--backup-to", shop}
	for _, flags := range [][]string{nil, {"--backup-log-every", "1s"}, {"--backup-key-file="}} {
		wantOutput(t, false, slices.Concat(start, flags), "needs backup-key-file", "holdfast backups keygen FILE", "none")
	}
	n := startOne(t, "--backup-to", shop, "--backup-key-file", "none")
	wantOutput(t, true, []string{"backups", "now", "--http", n.HTTP}, "keys.rdb, ")
	wantOutput(t, true, []string{"backups", "verify", shop, "--backup-key-file", "none"}, "Restored to")
}

func TestKeygenNeverOverwrites(t *testing.T) {
	dir := t.TempDir()
	key, other, link := filepath.Join(dir, "backup.key"), filepath.Join(dir, "other.key"), filepath.Join(dir, "link")
	wantOutput(t, true, []string{"backups", "keygen", key}, "every node this same file", "Keep a copy")
	wantOutput(t, true, []string{"backups", "keygen", other}, other)
	first, err := os.ReadFile(key)
	check(t, err, os.Symlink("elsewhere", link))
	wantOutput(t, false, []string{"backups", "keygen", key}, "exists and was not changed")
	wantOutput(t, false, []string{"backups", "keygen", link}, "exists and was not changed")
	wantOutput(t, false, []string{"backups", "keygen", filepath.Join(dir, "none", "key")}, "no such file or directory")

	again, _ := os.ReadFile(key)
	second, _ := os.ReadFile(other)
	if string(again) != string(first) || string(second) == string(first) {
		t.Error("a key was replaced, or written twice")
	}
	if info, err := os.Stat(key); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("got %v, %v; want the mode 600", info, err)
	}
}

func TestKeyAddedNodeByNode(t *testing.T) {
	t.Run("this release", func(t *testing.T) { testKeyAddedNodeByNode(t, suite.Binary, "HOLDFAST_BACKUP_KEY_FILE=none") })
	if need.IsLong {
		t.Run("0.6.0", func(t *testing.T) {
			testKeyAddedNodeByNode(t, suite.Release(t, harness.Format8Release), "HOLDFAST_BACKUP_KEY_FILE=")
		})
	}
}

// testKeyAddedNodeByNode gives a key to the nodes of a binary, which begin with the variable withoutKey. Nodes with and
// without the key lead in turn meanwhile. This release must then restore the state of each turn.
func testKeyAddedNodeByNode(t *testing.T, binary, withoutKey string) {
	shop, key := filepath.Join(t.TempDir(), "shop"), filepath.Join(t.TempDir(), "backup.key")
	wantOutput(t, true, []string{"backups", "keygen", key}, key)
	flags := []string{"--backup-to", shop, "--backup-log-every", "1s", "--backup-every", "3650d"}
	c, err := harness.New(harness.Config{Binary: binary, Dir: t.TempDir(), Flags: flags})
	check(t, err)
	suite.EndsWith(t, c)
	setEnv(c, withoutKey)
	check(t, c.Start())

	digests := map[uint64]string{} // by log index
	lead := func(n *harness.Node) {
		wait.For(t, func() error {
			if out, err := holdfast([]string{}, "member", "handover", n.Name, "--http", n.HTTP); err != nil {
				return fmt.Errorf("%w: %s", err, out)
			}
			return nil
		})
		suite.MustDo(t, n, "INCR", "turns")
		digest := suite.MustDo(t, n, "DEBUG", "DIGEST").(string)
		index, err := n.Index("raft_applied_index")
		check(t, err)
		digests[index] = digest
	}
	wantOutput(t, true, []string{"backups", "now", "--http", c.Nodes[0].HTTP}, "keys.rdb, ")
	lead(c.Nodes[0])
	for i, n := range c.Nodes {
		wantOutput(t, true, []string{"may-stop", n.Name, "--http", n.HTTP, "--wait", "2m"}, "may stop")
		n.Env = append(n.Env, "HOLDFAST_BACKUP_KEY_FILE="+key)
		check(t, n.Stop(), n.Start(), n.WaitReady(time.Minute))
		lead(n)
		wantOutput(t, true, []string{"backups", "now", "--http", n.HTTP}, "keys.rdb.age, ")
		lead(c.Nodes[(i+1)%len(c.Nodes)])
	}
	suite.MustDo(t, c.Nodes[0], "INCR", "turns") // the archive ends at a client's write

	for index, digest := range digests {
		wait.For(t, func() error {
			out, err := holdfast([]string{}, "backups", "verify", shop, "--backup-key-file", key, "--until", fmt.Sprint(index))
			if err != nil || !strings.Contains(out, digest) {
				return fmt.Errorf("index %d: want the digest %s, got %v: %s", index, digest, err, out)
			}
			return nil
		})
	}
	wantOutput(t, true, []string{"backups", "verify", shop, "--backup-key-file", key}, "Restored to")
}

func setEnv(c *harness.Cluster, variables ...string) {
	for _, n := range c.Nodes {
		n.Env = append(n.Env, variables...)
	}
}
