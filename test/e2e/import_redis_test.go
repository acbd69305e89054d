package e2e

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// One database of a node is mirrored into another. test/imports has the real servers and the faults.
func TestImportRedisMirrorsADatabase(t *testing.T) {
	c, err := harness.New(harness.Config{Binary: suite.Binary, Dir: t.TempDir(), Nodes: 1})
	if err != nil {
		t.Fatal(err)
	}
	suite.EndsWith(t, c)
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	addr, conn := c.Nodes[0].Addr, suite.DialNode(t, c.Nodes[0])
	for _, line := range []string{"SET sess:1 new EX 86400", "HSET sess:2 a 1", "SET cache:1 v", "SELECT 1", "MSET sess:1 old sess:3 v other v"} {
		suite.Do(t, conn, strings.Fields(line)...)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	out, err := exec.CommandContext(ctx, suite.Binary, "import", "redis", "redis://"+addr+"/0", "--to", addr+"/1", "--match", "sess:*", "--mirror").CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	got := fmt.Sprint(suite.Do(t, conn, "MGET", "sess:1", "sess:3", "other", "cache:1"), suite.Do(t, conn, "HGETALL", "sess:2"),
		suite.Do(t, conn, "TTL", "sess:1").(int64) > 0)
	if want := "[new <nil> v <nil>] [a 1] true"; got != want {
		t.Errorf("got %s, want %s\n%s", got, want, out)
	}
}
