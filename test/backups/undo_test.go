package backups

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// shop is a node with the Express preset, three sessions, and a backup of them.
type shop struct {
	*harness.Node
	dir, backup string
}

func openShop(t *testing.T, flags ...string) shop {
	t.Parallel()
	dir := t.TempDir()
	n := startOne(t, append(flags, "--backup-to", dir, "--backup-key-file", "none", "--backup-log-every", "1s", "--backup-every", "3650d")...)
	wait.For(t, func() error {
		_, err := n.Do("POLICY", "SET", "sess:", "USER", "@json.user", "FENCE", "1d", "MARK", "logout") // it needs cluster version 4
		return err
	})
	suite.MustDo(t, n, "MSET", "sess:a", `{"user":"a"}`, "sess:b", `{"user":"b"}`, "sess:c", `{"user":"c"}`)
	suite.MustDo(t, n, "COPY", "sess:a", "sess:a", "DB", "1")
	suite.MustDo(t, n, "COPY", "sess:a", "other", "DB", "1")
	wantOutput(t, true, []string{"backups", "now", "--http", n.HTTP}, "verified")
	files, _ := filepath.Glob(filepath.Join(dir, "*-5keys.rdb"))
	return shop{n, dir, files[len(files)-1]}
}

// undo returns the command that imports the backup, once the archive has every write.
func (s shop) undo(t *testing.T, flags ...string) []string {
	written := float64(time.Now().Unix())
	awaitBackupMetric(t, s.Node, "log_end_timestamp_seconds", func(at float64) bool {
		suite.MustDo(t, s.Node, "SET", "tick", "", "PX", "1") // the archive of an idle cluster does not advance
		return at > written
	})
	return slices.Concat([]string{"import", "backup", s.backup, "--to", "redis://" + s.Addr}, flags)
}

func (s shop) wantSessions(t *testing.T, want string) {
	t.Helper()
	var got []any
	for _, user := range []string{"a", "b", "c"} {
		got = append(got, suite.MustDo(t, s.Node, "SESSION", "COUNT", user))
	}
	if fmt.Sprint(got) != want {
		t.Errorf("the users have %v sessions, want %s", got, want)
	}
}

func TestUndoFromANamedBackupReadsItsArchive(t *testing.T) {
	s := openShop(t)
	suite.MustDo(t, s.Node, "FLUSHALL")
	suite.MustDo(t, s.Node, "DEL", "sess:b")
	suite.MustDo(t, s.Node, "SESSION", "REVOKE", "USER", "c")
	undo := s.undo(t)
	wantOutput(t, true, undo, "3 taken", "2 left out: written or deleted since the flush", "known from the flush at")
	s.wantSessions(t, "[2 0 0]")
	wantOutput(t, true, append(undo, "--replace"), "5 taken", "logged out since")
	s.wantSessions(t, "[2 1 1]")
}

func TestUndoOfADeletionFailsAtFences(t *testing.T) {
	s := openShop(t)
	suite.MustDo(t, s.Node, "DEL", "sess:a", "sess:b")
	suite.MustDo(t, s.Node, "SESSION", "REVOKE", "USER", "c", "BLOCK", "10m")
	undo := s.undo(t)
	for _, command := range [][]string{append(undo, "--dry-run"), undo} {
		wantOutput(t, false, command, "2 left out: dropped by a fence", "1 left out: dropped by a block", "known up to",
			"repeat the import after 2", "SESSION UNFENCE USER")
	}
	s.wantSessions(t, "[1 0 0]")
	suite.MustDo(t, s.Node, "POLICY", "SET", "sess:", "FENCE", "1d,observe")
	suite.MustDo(t, s.Node, "SESSION", "UNFENCE", "USER", "c")
	wantOutput(t, true, undo, "3 taken")
	s.wantSessions(t, "[2 1 1]")
}

func TestUndoSaysThatKeysChangeTheirDatabase(t *testing.T) {
	s := openShop(t)
	suite.MustDo(t, s.Node, "FLUSHALL")
	undo := s.undo(t)
	undo[len(undo)-1] += "/0"
	wantOutput(t, true, append(undo, "--dry-run"), "4 would be taken", "1 left out: there already", "database 0 takes 1 key of database 1")
	wantOutput(t, true, undo, "4 taken", "1 left out: there already", "database 0 takes 1 key of database 1")
}

func TestUndoNeedsTheRightToRestoreSessions(t *testing.T) {
	s := openShop(t)
	suite.MustDo(t, s.Node, "ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all", "-@dangerous")
	suite.MustDo(t, s.Node, "FLUSHALL")
	undo := s.undo(t)
	undo[len(undo)-1] = "redis://app:secret@" + s.Addr
	for _, command := range [][]string{append(undo, "--dry-run"), undo} {
		wantOutput(t, false, command, "+session|restore")
	}
	s.wantSessions(t, "[0 0 0]")
}

func TestUndoBeforeVersion5SaysWhatIsLost(t *testing.T) {
	s := openShop(t, "--max-cluster-version", "4")
	suite.MustDo(t, s.Node, "FLUSHALL")
	suite.MustDo(t, s.Node, "SESSION", "REVOKE", "USER", "c")
	undo := s.undo(t)
	wantOutput(t, false, append(undo, "--dry-run"), "4 would be taken", "only as new logins")
	wantOutput(t, false, undo, "4 taken", "only as new logins", "version 5")
	s.wantSessions(t, "[2 1 0]")
}
