package migrate

import (
	"path/filepath"
	"testing"
)

// A mirror that runs as the way back forces its way past differences, so --verify must compare both sides itself.
func TestMirrorBackIsVerified(t *testing.T) {
	s := newPlainStage(t)
	c := s.dial(s.agent(1))
	c.says("MSET a 1 b 2", "OK")
	s.switchOver()
	c.says("SET c 3", "OK")
	mirror := []string{"import", "redis", s.clusterURL(), "--to", s.from[0], "--mirror"}
	s.holdfast(append(mirror, "--verify")...).succeeds("Rolled back", "3 compared", "3 equal")

	// A dry run predicts the refusal.
	s.holdfast(append(mirror, "--dry-run")...).fails("stale copy")
	s.dial(s.redis).says("SAVE", "OK")
	s.holdfast("import", "rdb", filepath.Join(s.redis.Dir, "dump.rdb"), "--to", s.clusterURL(), "--dry-run").fails("the target is a copy")
}
