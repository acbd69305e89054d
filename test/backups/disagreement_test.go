package backups

import (
	"os"
	"path/filepath"
	"testing"

	"holdfast/test/internal/suite"
)

func TestRestoreNeedsTheSameSettings(t *testing.T) {
	c := suite.Start(t)
	bootstrapper, dir := c.Nodes[0], t.TempDir()
	suite.MustDo(t, bootstrapper, "POLICY", "SET", "sess:", "USER", "@text")
	suite.MustDo(t, bootstrapper, "SET", "sess:1", "ann", "EX", "9000")
	suite.MustDo(t, bootstrapper, "SET", "other", "key")
	wantOutput(t, true, []string{"backup", filepath.Join(dir, "all.rdb"), "--full", "--from", "redis://" + bootstrapper.Addr}, "2 keys")
	for _, n := range c.Nodes {
		check(t, n.Kill(), os.RemoveAll(n.Dir))
	}

	bootstrapper.Flags = append(bootstrapper.Flags, "--restore-from", dir+"/./all.rdb")
	for _, n := range c.Others(bootstrapper) {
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

	bootstrapper.Flags = append(bootstrapper.Flags, "--restore-sessions", "no")
	check(t, bootstrapper.Stop(), c.Start())
	if got := suite.MustDo(t, bootstrapper, "EXISTS", "sess:1", "other"); got != int64(1) {
		t.Errorf("%v of the session and the other key exist", got)
	}

	bootstrapper.Flags = append(bootstrapper.Flags, "--restore-sessions", "yes")
	check(t, bootstrapper.Stop(), c.Start())
	awaitFinding(t, bootstrapper, "At n1, restore-sessions is ignored")
}
