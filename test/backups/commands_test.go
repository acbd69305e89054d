package backups

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

func check(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// holdfast runs a command, and returns all that it prints.
func holdfast(env []string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	command := exec.CommandContext(ctx, suite.Binary, args...)
	command.Env = env
	out, err := command.CombinedOutput()
	return string(out), err
}

// wantOutput runs a command that must succeed or fail, and print some texts.
func wantOutput(t *testing.T, succeeds bool, args []string, wants ...string) {
	t.Helper()
	out, err := holdfast([]string{}, args...)
	suite.RefuseMarkedIDs(t, out, args...)
	for _, want := range wants {
		if (err == nil) != succeeds || !strings.Contains(out, want) {
			t.Fatalf("%v: %v; want %q in\n%s", args, err, want, out)
		}
	}
}

// awaitFlush returns the index of the only flush in the archive.
func awaitFlush(t *testing.T, env []string, args ...string) uint64 {
	t.Helper()
	var list struct{ Flushes []struct{ Index uint64 } }
	wait.For(t, func() error {
		out, err := holdfast(env, append([]string{"backups", "list", "--json"}, args...)...)
		if err != nil || json.Unmarshal([]byte(out), &list) != nil || len(list.Flushes) != 1 {
			return fmt.Errorf("%v: %s", err, out)
		}
		return nil
	})
	return list.Flushes[0].Index
}

func startOne(t *testing.T, flags ...string) *harness.Node {
	c, err := harness.New(harness.Config{Binary: suite.Binary, Dir: t.TempDir(), Nodes: 1, Flags: flags})
	check(t, err)
	suite.EndsWith(t, c)
	check(t, c.Start())
	return c.Nodes[0]
}

func awaitFinding(t *testing.T, n *harness.Node, want string) {
	t.Helper()
	wait.For(t, func() error {
		if out, _ := holdfast([]string{}, "status", "--http", n.HTTP); !strings.Contains(out, want) {
			return errors.New(out)
		}
		return nil
	})
}

// The procedures of docs/operate/backup.md, from a node's settings file.
func TestBackupCommands(t *testing.T) {
	dir := t.TempDir()
	shop, key, config := filepath.Join(dir, "shop"), filepath.Join(dir, "age.key"), filepath.Join(dir, "holdfast.conf")
	identity, err := age.GenerateHybridIdentity()
	check(t, err, os.WriteFile(key, []byte(identity.String()), 0o600))
	check(t, os.WriteFile(config, fmt.Appendf(nil, "backup-to %q\nbackup-key-file %q\nbackup-log-every 1s\nbackup-every 3650d\n", shop, key), 0o600))
	with := func(args ...string) []string { return append(args, "--config", config) }
	wantOutput(t, false, with("backups", "list"), "no scheduled backup")

	n := startOne(t, "--config", config)
	suite.MustDo(t, n, "MSET", "kept", "old", "rewritten", "old", "deleted", "old", "logged-out", "old")
	wantOutput(t, true, []string{"backups", "now", "--http", n.HTTP}, "-4keys.rdb.age", "verified")
	suite.MustDo(t, n, "DEL", "logged-out")
	suite.MustDo(t, n, "HSET", "later", "field", "value")
	digest := suite.MustDo(t, n, "DEBUG", "DIGEST").(string)
	suite.MustDo(t, n, "FLUSHALL")
	suite.MustDo(t, n, "MSET", "rewritten", "new", "deleted", "new")
	suite.MustDo(t, n, "DEL", "deleted")
	before := fmt.Sprint(awaitFlush(t, []string{}, "--config", config) - 1)
	wantOutput(t, true, with("backups", "list"), "--until "+before)
	wantOutput(t, true, with("backups", "verify", "--until", before), "4 keys", digest)
	wantOutput(t, false, []string{"backups", "verify", shop}, "set backup-key-file")
	wantOutput(t, false, with("backups", "verify", "--until", "12:00"), "want a time with its zone")

	check(t, n.Stop(), n.Start(), n.WaitReady(time.Minute)) // which archives the last writes
	undo := with("import", "backup", "--until", before, "--to", "redis://"+n.Addr)
	wantOutput(t, true, undo, "2 taken", "2 left out: written, deleted or revoked since")
	wantOutput(t, true, undo, "0 taken")
	if got := fmt.Sprint(suite.MustDo(t, n, "MGET", "kept", "rewritten", "deleted", "logged-out"), suite.MustDo(t, n, "HLEN", "later")); got != "[old new <nil> <nil>] 1" {
		t.Errorf("after the import: %s", got)
	}

	restore := []string{"--backup-key-file", key, "--restore-from", shop, "--restore-until", before}
	restored := startOne(t, restore...)
	if got := suite.MustDo(t, restored, "DEBUG", "DIGEST"); got != digest {
		t.Errorf("the restored cluster has the digest %s, want %s", got, digest)
	}
	awaitFinding(t, restored, "Healthy")

	check(t, n.Stop())
	n.Flags = append(n.Flags, restore...)
	check(t, n.Start())
	awaitFinding(t, n, "restore-from is ignored")
	check(t, n.Stop())

	segments, _ := filepath.Glob(filepath.Join(shop, "log", "*"))
	check(t, os.Remove(segments[len(segments)-1]))
	wantOutput(t, false, with("backups", "verify"), "is missing", "The latest restorable time is")
	wantOutput(t, false, with("backups", "list"), "is missing")
}

func TestBackupSettingsWithoutEffect(t *testing.T) {
	for flag, want := range map[string]string{"--restore-until=7": "needs restore-from", "--backup-log-every=10s": "needs backup-to"} {
		wantOutput(t, false, []string{"--dir", t.TempDir(), "--listen", "127.0.0.1:" + suite.UnusedPort(t), flag}, want)
	}
	n := startOne(t, "--backup-every", "5m")
	awaitFinding(t, n, "backup-every is ignored without backup-to")
	wantOutput(t, false, []string{"backups", "now", "--http", n.HTTP}, "this node has no backup-to")
}
