package backups

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// crowd is a range of sessions of about 1 KB, which either all have a user or all have none.
type crowd struct {
	name     string
	size     int
	hasUsers bool
}

func (c crowd) key(i int) string { return fmt.Sprint("sess:", c.name, i) }

func (c crowd) each(t *testing.T, n *harness.Node, command func(key string) []string) {
	t.Helper()
	check(t, harness.Fill(n.Addr, c.size, func(i int) []string { return command(c.key(i)) }))
}

func (c crowd) arrive(t *testing.T, n *harness.Node) {
	t.Helper()
	c.each(t, n, func(key string) []string {
		field := "cart"
		if c.hasUsers {
			field = "user"
		}
		return []string{"SET", key, fmt.Sprintf(`{%q:%q,"pad":%q}`, field, key, strings.Repeat("x", 1000))}
	})
}

func (c crowd) comeBack(t *testing.T, n *harness.Node) {
	t.Helper()
	c.each(t, n, func(key string) []string { return []string{"GET", key} })
}

func (c crowd) count(t *testing.T, n *harness.Node) int {
	t.Helper()
	return len(suite.MustDo(t, n, "KEYS", "sess:"+c.name+"*").([]any))
}

func (c crowd) wantAll(t *testing.T, n *harness.Node) {
	t.Helper()
	if got := c.count(t, n); got != c.size {
		t.Errorf("the store has %d of %d %s", got, c.size, c.name)
	}
}

var (
	users    = crowd{"users", 300, true}
	shoppers = crowd{"shoppers", 300, false}
	crawler  = crowd{"crawler", 1200, false}
	crawler2 = crowd{"other-crawler", 1200, false}
)

// flushFullShop fills 1 MB with users, with shoppers who have come back, and with a crawler's sessions. It then takes a
// backup, and flushes the store.
func flushFullShop(t *testing.T, anonymous string) shop {
	t.Parallel()
	dir := t.TempDir()
	n := startOne(t, "--backup-to", dir, "--backup-key-file", "none", "--backup-log-every", "1s", "--backup-every", "3650d")
	wait.For(t, func() error {
		_, err := n.Do("POLICY", "SET", "sess:", "USER", "@json.user", "ANONYMOUS", "unread") // it needs cluster version 8
		return err
	})
	suite.MustDo(t, n, "CONFIG", "SET", "maxmemory", "1mb")
	users.arrive(t, n)
	shoppers.arrive(t, n)
	shoppers.comeBack(t, n)
	crawler.arrive(t, n)
	suite.MustDo(t, n, "SESSION", "SETUSER", shoppers.key(0), "named")
	suite.MustDo(t, n, "POLICY", "SET", "sess:", "ANONYMOUS", anonymous)
	wantOutput(t, true, []string{"backups", "now", "--http", n.HTTP}, "verified")
	files, _ := filepath.Glob(filepath.Join(dir, fmt.Sprintf("*-%dkeys.rdb", suite.MustDo(t, n, "DBSIZE"))))
	suite.MustDo(t, n, "FLUSHALL")
	return shop{n, dir, files[len(files)-1]}
}

// refill lets another crawler fill the store. One user logs in first, because a policy evicts only where it has found one.
func (s shop) refill(t *testing.T) {
	crowd{"early", 1, true}.arrive(t, s.Node)
	crawler2.arrive(t, s.Node)
}

func TestUndoMakesRoomInAStoreThatACrawlerHasRefilled(t *testing.T) {
	s := flushFullShop(t, "unread")
	s.refill(t)
	undo := s.undo()
	wantOutput(t, true, undo, "600 taken", "left out: no room for guests that never came back")
	left := crawler2.count(t, s.Node)
	wantOutput(t, true, undo, " 0 taken", "left out: ") // as existing, or as written if the archive has the first undo
	if got := crawler2.count(t, s.Node); got != left {
		t.Errorf("the second undo has evicted %d sessions", left-got)
	}
	crawler.arrive(t, s.Node)
	users.wantAll(t, s.Node)
	shoppers.wantAll(t, s.Node)
}

func TestUndoCountsTheGuestsThatItEvicts(t *testing.T) {
	s := flushFullShop(t, "evict")
	s.refill(t)
	out, err := holdfast([]string{}, s.undo()...)
	users.wantAll(t, s.Node)
	back := shoppers.count(t, s.Node)
	if !strings.Contains(out, " "+strconv.Itoa(users.size+back)+" taken") || (err == nil) != (back == shoppers.size) {
		t.Errorf("%d shoppers are back, and the import ends with %v:\n%s", back, err, out)
	}
}
