//go:build long

package e2e

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// The last release loads the ACL file that init writes, and takes none of its new rules for more than they grant.
func TestLastReleaseLoadsTheUsersOfInit(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "shop")
	out, err := exec.CommandContext(t.Context(), suite.Binary, "init", "--hosts", "db1,db2,db3", "--out", dir, "--application", "blog").CombinedOutput()
	if err != nil {
		t.Fatalf("init: %v\n%s", err, out)
	}
	c := newSingleNode(t, suite.Release(t, harness.Format8Release), "--acl-file", filepath.Join(dir, "private", "users.acl"))
	conn := startSingleNode(t, c)
	suite.Do(t, conn, "ACL", "LOAD")
	for line, isAllowed := range map[string]bool{
		"application KEYS *": true, "blog SORT blog:list": true,
		"blog KEYS *": false, "application CLIENT LIST": false, "application CONFIG GET requirepass": false,
	} {
		if verdict := suite.Do(t, conn, strings.Fields("ACL DRYRUN "+line)...); (verdict == "OK") != isAllowed {
			t.Errorf("%s: %v", line, verdict)
		}
	}
}
