//go:build long

package frameworks

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/need"
)

// Libraries that send commands of @dangerous work with the ACL users of init: the built-in one, and a confined one that
// logs in at the same agents.
func TestLibrariesHaveTheirPermissions(t *testing.T) {
	need.NodeModules(t, suite.ClientsDir())
	limits := suite.Installed(t, "limits")
	d := deploy(t)
	d.shell("holdfast init --out shop --application blog")
	suite.MustDo(t, d.operator, "ACL", "LOAD")
	other := d.newAgent("application/agent.conf", d.Base+7)
	d.startAgent(other)
	tool := func(name string) string { return filepath.Join(suite.ClientsDir(), "tools", name) }

	for _, user := range []string{"application", "blog"} {
		file, err := os.ReadFile(filepath.Join(d.dir, "shop", user, user+".password"))
		must(t, err)
		password := strings.TrimSpace(string(file))
		run := func(want, program string, args ...string) {
			command := exec.CommandContext(t.Context(), program, args...)
			command.Env = append(os.Environ(), "PYTHONPATH="+limits, "LOGIN="+user, "PASSWORD="+password, "PREFIX="+user+":bull")
			var problems strings.Builder
			command.Stderr = &problems
			if out, err := command.Output(); err != nil || string(out) != want {
				t.Errorf("%s as %s: got %q, want %q; %v\n%s", args[0], user, out, want, err, problems.String())
			}
		}
		run("w0 w1\nw0 w1\n", "node", tool("workers.js"), d.agent.Addr, other.Addr)
		run("True False 1 True\n", "python3", tool("rate_limits.py"), "redis://"+user+":"+password+"@"+d.agent.Addr, user+":limits")
	}
}
