package backups

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
)

// A line is a database and a command; "POINT" marks what is imported, a semicolon stands for a comma, and "GAP" loses the entries that are not archived.
func TestWhatAnImportLeavesOut(t *testing.T) {
	for script, want := range map[string]struct{ left, warning string }{
		"POINT,1 FLUSHDB,0 DEL a,1 SET b again,1 DEL b,2 SET a touched,2 FLUSHDB":   {"0b 1a 2b", "1 flush after that one"},
		"POINT,0 FLUSHALL,0 DEL a,1 UNLINK a b,2 GETDEL a,2 EXPIRE b 10":            {"0b 2b", "known from the flush"},
		"POINT,0 FLUSHALL,0 EVAL redis.call('del';'a') 0,1 DEL a,1 DEL b,2 DEL a b": {"0b", "known from the flush"},
		"POINT,0 DEL a":           {"0a 0b 1a 1b 2a 2b", "known up to"},
		"POINT,0 DEL a,1 FLUSHDB": {"0a 0b 1a 1b 2a 2b", "logged out between"},
		"POINT,0 FLUSHALL,GAP":    {"0a 0b 1a 1b 2a 2b", "known from the flush"},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, _, dir, stop := archiving(t, Access{})
			var point Point
			for line := range strings.SplitSeq("0 DEL k,0 MSET a 1 b 2,1 MSET a 1 b 2,2 MSET a 1 b 2,"+script, ",") {
				switch words := bytes.Fields([]byte(strings.ReplaceAll(line, ";", ","))); line {
				case "POINT":
					point.index = c.machine.Index()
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
			state, err := r.Read(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			snapshot := state.Machine.Snapshot()
			changed, err := state.ChangedSinceFlush(t.Context())
			var left []string
			for key := range snapshot.All() {
				if !changed(int(key.DB), key.Key) {
					left = append(left, fmt.Sprintf("%d%s", key.DB, key.Key))
				}
			}
			slices.Sort(left)
			warning := strings.Join(state.Warnings, "; ")
			if err != nil || strings.Join(left, " ") != want.left || !strings.Contains(warning, want.warning) {
				t.Errorf("%s: %v, %q, %v", script, left, warning, err)
			}
		})
	}
}
