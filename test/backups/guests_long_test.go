//go:build long

package backups

import (
	"strings"
	"testing"

	"holdfast/test/internal/suite"
)

func TestUndoIntoLessMemoryPrefersUsers(t *testing.T) {
	s := flushFullShop(t, "unread")
	undo := s.undo()
	suite.MustDo(t, s.Node, "CONFIG", "SET", "maxmemory", "200kb")
	wantOutput(t, false, undo, "nothing was written")
	suite.MustDo(t, s.Node, "CONFIG", "SET", "maxmemory", "500kb")
	wantOutput(t, true, append(undo, "--dry-run"), "may leave out guests")
	wantOutput(t, false, undo, "all sessions of users had room", "raise its maxmemory")
	users.wantAll(t, s.Node)
	if named, unread := suite.MustDo(t, s.Node, "SESSION", "COUNT", "named"), crawler.count(t, s.Node); named != int64(1) || unread > 0 {
		t.Errorf("got %v sessions of the named user and %d of the crawler, want 1 and 0", named, unread)
	}
	suite.MustDo(t, s.Node, "CONFIG", "SET", "maxmemory", "2mb")
	if out, err := holdfast([]string{}, undo...); err != nil || strings.Contains(out, "no room") {
		t.Errorf("with enough memory: %v\n%s", err, out)
	}
	shoppers.wantAll(t, s.Node)
}

// Under LRU, a full store is normal. The restored sessions are older than all that the crawler has created since the flush.
func TestUndoUnderLRU(t *testing.T) {
	s := flushFullShop(t, "unread")
	suite.MustDo(t, s.Node, "CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
	undo := s.undo()
	crawler2.arrive(t, s.Node)
	wantOutput(t, true, undo, "600 taken")
	users.wantAll(t, s.Node)
	shoppers.wantAll(t, s.Node)
}
