//go:build long

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// One node hangs and one is dead. The last one answers, even after it has restarted alone, when it knows only
// the password of its settings.
func TestDebugWithoutMajority(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	hung, dead, last := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	suite.MustDo(t, last, "ACL", "SETUSER", "operator", "on", ">secret", "~*", "&*", "+@all")
	nodes := "--nodes=" + strings.Join(c.Addrs(), ",")
	must(t, hung.Pause())
	must(t, dead.Kill())
	files := debugArchive(t, nodes, "--user", "operator", "--password", "secret")
	wantReports(t, files, last)
	must(t, lacks(files["contents.txt"], []string{"Missing: n1, which", "Missing: n2, which is down"}))
	must(t, lacks(files["nodes/n3/status.json"], []string{`"Cause": "no_quorum"`}))

	must(t, last.Kill())
	last = last.With("--requirepass", "hush")
	must(t, last.Start())
	defer last.Kill()
	must(t, last.WaitServing(wait.Timeout))
	wantReports(t, debugArchive(t, nodes, "--password", "hush"), last)
}

// Nodes with different secrets reach no peer and form no cluster, so the command asks each of them itself.
func TestDebugOfUnformedCluster(t *testing.T) {
	t.Parallel()
	c, err := harness.New(harness.Config{Binary: suite.Binary, Dir: t.TempDir()})
	must(t, err)
	suite.EndsWith(t, c)
	for _, n := range c.Nodes {
		n.Flags = append(n.Flags, "--secret-file", filepath.Join(t.TempDir(), "secret"))
		must(t, n.Start())
		suite.WaitLog(t, n, "serving")
	}
	files := debugArchive(t, "--nodes", strings.Join(c.Addrs(), ","))
	wantReports(t, files, c.Nodes...)
	must(t, lacks(files["nodes/n2/status.json"], []string{`"Cause": "not_joined"`}))
}

// The first of --nodes runs 0.5.0, which knows neither the route nor the other nodes' question.
func TestDebugWithRelease050(t *testing.T) {
	t.Parallel()
	c, err := harness.New(harness.Config{Binary: suite.Binary, Dir: t.TempDir(), Flags: []string{"--max-cluster-version", "7"}})
	must(t, err)
	suite.EndsWith(t, c)
	c.Nodes[0].SetBinary(suite.Release(t, harness.Format7Release))
	must(t, c.Start())
	files := debugArchive(t, "--nodes", strings.Join(c.Addrs(), ","))
	wantReports(t, files, c.Nodes[1:]...)
	must(t, lacks(files["contents.txt"], []string{"Missing: n1, which hangs, or runs a release without this command"}))
	if _, said, err := runDebug(t.TempDir(), "--nodes", c.Nodes[0].Addr); err == nil || !strings.Contains(said, "earlier release") {
		t.Errorf("at the old node alone: got %v, %q", err, said)
	}
}

// Two runs at once, in one directory and through different nodes, each get a whole archive of their own.
func TestDebugTwiceAtOnce(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	withoutHTTP := c.Nodes[2].With("--http", "")
	must(t, c.Nodes[2].Stop())
	must(t, withoutHTTP.Start())
	defer withoutHTTP.Kill()
	awaitAnswer(t, c.Nodes[0], "status", 0, "Healthy")
	awaitAnswer(t, c.Nodes[1], "status", 0, "Healthy")

	dir := t.TempDir()
	var runs sync.WaitGroup
	for _, args := range [][]string{{"--nodes", strings.Join(c.Addrs(), ",")}, {"--http", c.Nodes[1].HTTP}} {
		runs.Go(func() {
			if said, complaints, err := runDebug(dir, args...); err != nil || !strings.HasSuffix(said, ".zip\nIncluded: n1, n2, n3\n") {
				t.Errorf("%v: %s%s", err, said, complaints)
			}
		})
	}
	runs.Wait()
	names, _ := filepath.Glob(filepath.Join(dir, "*"))
	if len(names) != 2 {
		t.Fatalf("got the files %q, want two", names)
	}
	for _, name := range names {
		if info, err := os.Stat(name); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s is not private: %v, %v", name, info.Mode(), err)
		}
		archive, err := os.ReadFile(name)
		must(t, err)
		wantReports(t, unpack(t, archive), c.Nodes...)
	}
}
