package browser

import (
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

func TestMain(m *testing.M) { suite.Main(m) }

// The embedded chart library is the one that package-lock.json names.
func TestChartLibrary(t *testing.T) {
	need.NodeModules(t, ".")
	for _, file := range []string{"LICENSE", "dist/uPlot.iife.min.js", "dist/uPlot.min.css"} {
		locked, err := os.ReadFile("node_modules/uplot/" + file)
		embedded, _ := os.ReadFile("../../cmd/node/internal/console/assets/uplot/" + filepath.Base(file))
		if err != nil || !bytes.Equal(locked, embedded) {
			t.Errorf("copy node_modules/uplot/%s to the console's assets (%v)", file, err)
		}
	}
}

// startCluster returns a cluster with the password "secret", at the latest cluster version.
func startCluster(t *testing.T, flags ...string) *harness.Cluster {
	c := suite.Start(t, append(flags, "--requirepass", "secret")...)
	for _, n := range c.Nodes {
		n.Password = "secret"
	}
	wait.For(t, func() error {
		info, err := c.Nodes[0].Info("raft")
		if err == nil && info["raft_cluster_version"] != info["raft_supported_version"] {
			err = errors.New("the cluster version has not risen")
		}
		return err
	})
	return c
}

// The page that a node serves lets a user log in, shows the cluster, sets a preset with the touch policy, and notices the death of a node.
func TestPage(t *testing.T) {
	t.Parallel()
	need.NodeModules(t, ".")
	c := startCluster(t)
	suite.MustDo(t, c.Nodes[0], "SET", "<b>key</b>", "v")
	session := "sess:" + strings.Repeat("1", 32)
	suite.MustDo(t, c.Nodes[0], "SET", session, `{"passport":{"user":"ada"}}`)
	touches := slices.Repeat([][]string{{"EXPIRE", session, "86400"}}, 2000)
	if _, err := suite.DialNode(t, c.Nodes[0]).Pipeline(touches...); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*wait.Timeout)
	defer cancel()
	script := exec.CommandContext(ctx, "node", "page.js", "http://"+c.Nodes[0].HTTP, strconv.Itoa(c.Nodes[2].PID()))
	if out, err := script.CombinedOutput(); err != nil {
		t.Fatalf("page.js: %v\n%s", err, out)
	}
}
