package backups

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
)

// A line is a database and a command; "POINT" and "THROUGH" mark the two points, a semicolon stands for a comma, and "GAP" loses the
// entries that are not archived.
func TestWhatAnImportLeavesOut(t *testing.T) {
	for script, want := range map[string]struct{ left, said string }{
		"POINT,1 FLUSHDB,0 DEL a,1 SET b again,1 DEL b,2 SET a touched,2 FLUSHDB":   {"0b 1a", "1 flush after that one"},
		"POINT,0 FLUSHALL,0 DEL a,1 UNLINK a b,2 GETDEL a,2 EXPIRE b 10":            {"0b 2b", "the flush at"},
		"POINT,0 FLUSHALL,0 EVAL redis.call('del';'a') 0,1 DEL a,1 DEL b,2 DEL a b": {"0b", "the flush at"},

		"POINT,0 DEL a b,1 DEL a,0 DEL b":                  {"0a 1b 2a 2b", "removed 1 key more. If that was part of the mistake, repeat the import with --through"},
		"POINT,0 DEL a,1 GETDEL a,1 DEL b,THROUGH,2 DEL a": {"0a 0b 1b 2b", "and its repetitions through"},
		"POINT,0 DEL a,THROUGH,1 FLUSHDB":                  {"0a 0b 2a 2b", "DEL at"},
		"POINT,0 GETDEL a,1 DEL a b":                       {"", "DEL removed 2 keys: --until"},
		"POINT,0 SET a new,THROUGH,0 DEL a":                {"", "no command has removed a key"},
		"POINT,0 DEL a,1 FLUSHDB":                          {"0b 1a 1b 2a 2b", "the flush at"},
		"POINT,0 FLUSHALL,GAP":                             {"0a 0b 1a 1b 2a 2b", "the backups show logouts and revokes up to"},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, _, dir, stop := archiving(t, Access{})
			var point, through Point
			for line := range strings.SplitSeq("0 DEL k,0 MSET a 1 b 2,1 MSET a 1 b 2,2 MSET a 1 b 2,"+script, ",") {
				switch words := bytes.Fields([]byte(strings.ReplaceAll(line, ";", ","))); line {
				case "POINT":
					point.index = c.machine.Index()
				case "THROUGH":
					through.index = c.machine.Index()
				case "GAP":
					time.Sleep(2 * time.Second)
					c.do("DEL a")
					c.change(func() { clear(c.log) })
					time.Sleep(logEvery)
				default:
					c.apply(fsm.Request{Calls: []fsm.Call{{DB: line[0] - '0', Args: words[1:]}}})
				}
			}
			time.Sleep(time.Second)
			stop()
			r, _ := NewRestore(dir, point, Access{}, quiet)
			u, err := r.Undo(t.Context(), UndoOptions{Through: through})
			left, said := "", fmt.Sprint(err)
			if err == nil {
				left, said = returning(u), u.Mistake+strings.Join(u.Notes, "; ")
			}
			if left != want.left || !strings.Contains(said, want.said) {
				t.Errorf("%s: %q, %q", script, left, said)
			}
		})
	}
}

func returning(u *Undo) string {
	var left []string
	for key := range u.Keys.All() {
		if !u.Keys.Superseded(int(key.DB), key.Key) {
			left = append(left, fmt.Sprintf("%d%s", key.DB, key.Key))
		}
	}
	slices.Sort(left)
	return strings.Join(left, " ")
}

func TestUndoReadsWhatIsNotArchivedYet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _, dir, _ := archiving(t, Access{})
		c.do("DEL k")
		point := c.do("MSET a 1 b 2 c 3")
		c.do("FLUSHALL")
		time.Sleep(2 * time.Second)
		c.do("DEL a")
		mark := func(_ context.Context, marker string) (string, error) {
			c.do("DEL %s", marker)
			return c.machine.Formed(), nil
		}
		r, _ := NewRestore(dir, Point{index: point}, Access{}, quiet)
		begun := time.Now()
		u, err := r.Undo(t.Context(), UndoOptions{MarkLog: mark})
		if err != nil {
			t.Fatal(err)
		}
		if got := returning(u); got != "0b 0c" || !u.IsLive || u.Notes != nil || time.Since(begun) > 2*flushDelay {
			t.Errorf("got %q and %q after %v", got, u.Notes, time.Since(begun))
		}
		c.do("DEL b")
		c.do("MSET b 2 c 3") // the import
		c.do("DEL c")
		c.do("DEL c")
		if err := u.ReadLate(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := maps.Collect(u.Keys.Late()); len(got) != 1 || got[0] != "b" {
			t.Errorf("late deletions: got %v, want b", got)
		}
	})
}
