package backups

import (
	"os"
	"path/filepath"
	"testing"

	"holdfast/test/internal/suite"
)

func TestRestoreNeedsTheSameSettings(t *testing.T) {
	c := suite.Start(t)
	founder, dir := c.Nodes[0], t.TempDir()
	suite.MustDo(t, founder, "POLICY", "SET", "sess:", "USER", "@text")
	suite.MustDo(t, founder, "SET", "sess:1", "ann", "EX", "9000")
	suite.MustDo(t, founder, "SET", "other", "key")
	wantOutput(t, true, []string{"backup", filepath.Join(dir, "all.rdb"), "--full", "--from", "redis://" + founder.Addr}, "2 keys")
	for _, n := range c.Nodes {
		check(t, n.Kill(), os.RemoveAll(n.Dir))
	}

	founder.Flags = append(founder.Flags, "--restore-from", dir+"/./all.rdb")
	for _, n := range c.Others(founder) {
		n.Flags = append(n.Flags, "--restore-from", dir+"/all.rdb", "--restore-sessions", "no")
	}
	for _, n := range c.Nodes {
		check(t, n.Start())
	}
	const why = "the nodes differ in --restore-sessions (n1 has yes, n2 has no, n3 has no):"
	for _, n := range c.Nodes {
		suite.WaitLog(t, n, why)
		awaitFinding(t, n, why)
	}

	founder.Flags = append(founder.Flags, "--restore-sessions", "no")
	check(t, founder.Stop(), c.Start())
	if got := suite.MustDo(t, founder, "EXISTS", "sess:1", "other"); got != int64(1) {
		t.Errorf("%v of the session and the other key exist", got)
	}

	founder.Flags = append(founder.Flags, "--restore-sessions", "yes")
	check(t, founder.Stop(), c.Start())
	awaitFinding(t, founder, "At n1, restore-sessions is ignored")
}
