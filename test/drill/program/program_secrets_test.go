//go:build long

package program

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"holdfast/test/kit/need"
)

const marker = "hunter2"

func contents(t *testing.T, file string) string {
	t.Helper()
	data, err := os.ReadFile(file)
	must(t, err)
	return string(data)
}

func wantNoMarker(t *testing.T, texts ...string) {
	t.Helper()
	for line := range strings.Lines(strings.Join(texts, "\n")) {
		if strings.Contains(line, marker) {
			t.Errorf("a secret is in %q", line)
		}
	}
}

func TestProgramKeepsSecretsOfOwnCluster(t *testing.T) {
	need.Success(t, "unshare", "-rn", "ip", "link")
	ip, err := exec.LookPath("ip")
	must(t, err)
	dir := t.TempDir()
	must(t, os.WriteFile(dir+"/ip", fmt.Appendf(nil, "#!/bin/sh\nenv >>%s/env\nexec %s \"$@\"\n", dir, ip), 0o700))
	p := launch(t, []string{
		"PATH=" + dir + ":" + os.Getenv("PATH"), "AWS_SECRET_ACCESS_KEY=" + marker, "HOLDFAST_PASSWORD=" + marker,
		"HOLDFAST_FLAGS=--sentinel-names " + marker + " --backup-s3-region=" + marker,
	}, "--report", dir+"/page")
	p.says("leader killed")
	p.interrupt().ends(0)
	page := contents(t, dir+"/page")
	wantNoMarker(t, p.Log(), page, contents(t, dir+"/env"))
	if !strings.Contains(page, "--sentinel-names --backup-s3-region") {
		t.Error("the page does not name the flags")
	}
}

func TestProgramKeepsSecretsOfCommands(t *testing.T) {
	redis := redisServer(t)
	ask(t, redis, "CONFIG SET requirepass "+marker)
	dir := t.TempDir()
	page := filepath.Join(dir, "page")
	p := launch(t, []string{"HOLDFAST_PASSWORD=" + marker, "OUT=" + dir}, "--nodes", redis.Addr, "--for", "1s", "--report", page,
		"--break", "set -x; false --token "+marker, "--mend", "printf %s $HOLDFAST_PASSWORD >$OUT/named")
	const failure = `--break: exit status 1; its output is in (\S+)`
	p.ends(1, failure)
	wantNoMarker(t, p.Log(), contents(t, page))
	for _, file := range []string{dir + "/named", regexp.MustCompile(failure).FindStringSubmatch(p.Log())[1]} {
		if !strings.Contains(contents(t, file), marker) {
			t.Errorf("%s lacks what the command has written", file)
		}
	}
}
