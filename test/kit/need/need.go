// Package need skips a test on a machine that lacks what the test needs, and says why.
//
// With REQUIRE_TEST_DEPS=1, which `make test` sets, the test fails instead, so that the gate
// cannot pass by skipping.
package need

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// Met ends the test if err, the result of looking for what, is not nil.
func Met(t testing.TB, what string, err error) {
	t.Helper()
	if err == nil {
		return
	}
	end := t.Skipf
	if os.Getenv("REQUIRE_TEST_DEPS") != "" {
		end = t.Fatalf
	}
	end("this test needs %s: %v", what, err)
}

// Programs requires programs in the PATH.
func Programs(t testing.TB, names ...string) {
	t.Helper()
	for _, name := range names {
		_, err := exec.LookPath(name)
		Met(t, name, err)
	}
}

// Success requires that a command succeeds, such as one that loads a library.
func Success(t testing.TB, command ...string) {
	t.Helper()
	Met(t, "`"+strings.Join(command, " ")+"` to succeed", exec.Command(command[0], command[1:]...).Run())
}

// NodeModules requires Node.js and the installed npm packages of a directory.
func NodeModules(t testing.TB, dir string) {
	t.Helper()
	Programs(t, "node")
	_, err := os.Stat(filepath.Join(dir, "node_modules"))
	Met(t, "npm ci", err)
}

// Root requires root on Linux.
func Root(t testing.TB) {
	t.Helper()
	if runtime.GOOS != "linux" || os.Geteuid() != 0 {
		Met(t, "root on Linux", errors.ErrUnsupported)
	}
}

// ReferenceRedis requires Redis 7.0, whose replies Holdfast gives. Other versions answer some commands differently, which is no
// fault of Holdfast. So with one of those the test is skipped, which scripts/deps announces, unless
// REQUIRE_REFERENCE_REDIS is set, as it is by .ci/run.
func ReferenceRedis(t testing.TB) {
	t.Helper()
	version, err := exec.Command("redis-server", "--version").Output()
	Met(t, "redis-server", err)
	if strings.Contains(string(version), " v=7.0.") {
		return
	}
	end := t.Skipf
	if os.Getenv("REQUIRE_REFERENCE_REDIS") != "" {
		end = t.Fatalf
	}
	end("this test compares with Redis 7.0, and redis-server is %s", version)
}
