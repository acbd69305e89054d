package backups

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"holdfast/internal/infotext"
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
	n := startOne(t, append(flags, "--backup-to", dir, "--backup-key-file", "none", "--backup-every", "3650d")...)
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

// undo returns the command that imports the backup.
func (s shop) undo(flags ...string) []string {
	return slices.Concat([]string{"import", "backup", s.backup}, flags, []string{"--to", "redis://" + s.Addr})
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
	undo := s.undo()
	wantOutput(t, true, undo, "3 taken", "2 left out: written, deleted or revoked since", "Undoing the flush at")
	s.wantSessions(t, "[2 0 0]")
	wantOutput(t, true, append(undo, "--replace"), "3 taken", "2 left out: written, deleted or revoked since")
	s.wantSessions(t, "[2 0 0]")
}

// deleteByMistake ends the sessions of a and b, and then c's on purpose. It returns the index before that.
func (s shop) deleteByMistake(t *testing.T) string {
	point := infotext.Field(suite.MustDo(t, s.Node, "INFO", "replication").(string), "master_repl_offset")
	suite.MustDo(t, s.Node, "DEL", "sess:a", "sess:b")
	suite.MustDo(t, s.Node, "DEL", "sess:c")
	return point
}

func TestUndoOfADeletionPassesOnlyItsOwnFences(t *testing.T) {
	s := openShop(t)
	point := s.deleteByMistake(t)
	wantOutput(t, true, s.undo(), "0 taken", "3 left out: written, deleted or revoked since")
	wantOutput(t, true, s.undo("--until", point, "--dry-run"), "2 would be taken")
	wantOutput(t, true, s.undo("--until", point), "Undoing DEL", "2 taken", "1 left out: written, deleted or revoked since")
	s.wantSessions(t, "[2 1 0]")
}

func TestUndoOfADeletionBeforeVersion9FailsAtFences(t *testing.T) {
	s := openShop(t, "--max-cluster-version", "8")
	wantOutput(t, false, s.undo("--until", s.deleteByMistake(t)), "fences keep out 2 sessions", "after holdfast upgrade finish")
	s.wantSessions(t, "[1 0 0]")
}

func TestImportOfAFileRevivesNoSession(t *testing.T) {
	s := openShop(t)
	file := filepath.Join(t.TempDir(), "monday.rdb")
	wantOutput(t, true, []string{"backup", file, "--nodes", s.Addr}, "5 keys")
	suite.MustDo(t, s.Node, "POLICY", "DEL", "sess:", "FENCE")
	suite.MustDo(t, s.Node, "DEL", "sess:b")
	suite.MustDo(t, s.Node, "FLUSHALL")
	suite.MustDo(t, s.Node, "SESSION", "REVOKE", "USER", "c")
	for _, flags := range [][]string{{"--dry-run"}, {}, {"--replace"}} {
		wantOutput(t, true, append([]string{"import", "rdb", file, "--nodes", s.Addr}, flags...), "2 left out: the session has ended at the cluster")
	}
	s.wantSessions(t, "[2 0 0]")

	suite.MustDo(t, s.Node, "ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all", "-renamenx")
	wantOutput(t, false, []string{"import", "rdb", file, "--to", "redis://app:secret@" + s.Addr}, "+renamenx")
	s.wantSessions(t, "[2 0 0]")
}

func TestUndoSaysThatKeysChangeTheirDatabase(t *testing.T) {
	s := openShop(t)
	suite.MustDo(t, s.Node, "FLUSHALL")
	undo := s.undo()
	undo[len(undo)-1] += "/0"
	wantOutput(t, true, append(undo, "--dry-run"), "4 would be taken", "1 left out: there already", "database 0 takes 1 key of database 1")
	wantOutput(t, true, undo, "4 taken", "1 left out: there already", "database 0 takes 1 key of database 1")
}

func TestUndoNeedsTheRightToRestoreSessions(t *testing.T) {
	s := openShop(t)
	suite.MustDo(t, s.Node, "ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all", "-@dangerous")
	suite.MustDo(t, s.Node, "FLUSHALL")
	undo := s.undo()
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
	undo := s.undo()
	wantOutput(t, false, append(undo, "--dry-run"), "4 would be taken", "only as new logins")
	wantOutput(t, false, undo, "4 taken", "only as new logins", "version 5")
	s.wantSessions(t, "[2 1 0]")
}
