//go:build long

package system

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// scripts/deps forbids services to start while it installs, and leaves policy-rc.d as it found it.
// The script runs in a mount namespace with its own /usr/sbin, and with an apt-get that installs nothing.
func TestDepsRestoresPolicy(t *testing.T) {
	t.Parallel()
	need.Success(t, "unshare", "-rm", "true")
	const aptGet = `#!/bin/sh
[ "$1" = install ] || exit 0
/usr/sbin/policy-rc.d; echo "policy says $?"; exit 1
`
	for _, test := range []struct{ name, before, want string }{
		{"none", "true", ""},
		{"a file", "echo own > policy-rc.d", "policy-rc.d\nown\n"},
		{"a link", "echo own > target; ln -s target policy-rc.d", "policy-rc.d@\ntarget\nown\nown\n"},
		{"after a killed run", "echo own > policy-rc.d.before-holdfast; echo ours > policy-rc.d", "policy-rc.d\nown\n"},
	} {
		t.Run(test.name, func(t *testing.T) {
			bin := t.TempDir()
			if err := os.WriteFile(filepath.Join(bin, "apt-get"), []byte(aptGet), 0o700); err != nil {
				t.Fatal(err)
			}
			script := `mount --bind "$0" /usr/sbin && cd /usr/sbin || exit; ` + test.before + `; "$1" php-cli; ls -F; cat * 2> /dev/null; true`
			command := exec.Command("unshare", "-rm", "sh", "-c", script, t.TempDir(), filepath.Join(harness.Root(), "scripts", "deps.d", "debian"))
			command.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"))
			out, err := command.CombinedOutput()
			if want := "policy says 101\n" + test.want; err != nil || string(out) != want {
				t.Errorf("got %q (%v), want %q", out, err, want)
			}
		})
	}
}
