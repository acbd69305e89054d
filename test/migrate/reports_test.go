package migrate

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/wait"
)

// The count of start is that of the copy, however often a key was copied. Abort says what it deletes.
func TestCounts(t *testing.T) {
	s := newStage(t)
	c := s.dial(s.agent(1))
	suite.MustDo(t, s.redis, "FUNCTION", "LOAD", "#!lua name=library\nredis.register_function('f', function() end)")
	c.says("SET k 1", "OK")
	start, release := s.stall(inFirstCopy, "start")
	c.says("INCR k", "2")
	release()
	start.succeeds("Copied 1 key.")
	s.migrate("status").succeeds("Keys:   1 in the first copy")
	s.migrate("switch", "--hold", "1m").succeeds("Switched")
	s.migrate("back", "--hold", "1m").succeeds("Copied 1 key.")
	s.migrate("abort").succeeds("Deleted the cluster's copy: 1 key and 1 function library.")
	if out := s.migrate("abort").succeeds("No migration"); strings.Contains(out, "Deleted") {
		t.Errorf("the second abort says:\n%s", out)
	}
}

// Any other subcommand that takes over ends start --follow, and the changed set grows from then on.
func TestFollowSaysWhyItEnds(t *testing.T) {
	s := newPlainStage(t)
	follow := s.migrate("start", "--follow")
	wait.For(t, func() error {
		if record := s.record(); !strings.Contains(record, " copied ") {
			return fmt.Errorf("the record is %q", record)
		}
		return nil
	})
	s.migrate("start").succeeds()
	follow.succeeds("has taken over")
}
