//go:build long && linux

package release

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

const (
	releaseVersion = "0.7.0"
	nextVersion    = "99.0.0"
	releaseName    = "holdfast_" + releaseVersion + "_linux_" + runtime.GOARCH
)

// TestRelease installs the committed source in each way, outside the checkout and for this machine's platform only.
func TestRelease(t *testing.T) {
	need.Programs(t, "git", "make", "tar", "sha256sum")
	clone, shared := t.TempDir(), t.TempDir()
	old := filepath.Join(shared, "old")
	mustRun(t, "", "git", "clone", "--quiet", "--depth", "1", "file://"+harness.Root(), clone)
	dist := func(to string) {
		mustRun(t, clone, "make", "dist", "PLATFORMS=linux/"+runtime.GOARCH)
		noError(t, os.Rename(filepath.Join(clone, "dist"), to))
	}
	dist(old)
	mustRun(t, old, "sha256sum", "--check", "--strict", "SHA256SUMS")

	t.Run("make install", func(t *testing.T) {
		stage := filepath.Join(t.TempDir(), "with space")
		mustRun(t, clone, "make", "install", "DESTDIR="+stage, "PREFIX=/opt/hf")
		testInstalled(t, filepath.Join(stage, "opt/hf/bin/holdfast"))
		testCompletion(t, filepath.Join(stage, "opt/hf/bin"))
	})
	t.Run("clone", func(t *testing.T) { testFirstSteps(t, clone, "$PATH", firstSteps(t, clone)) })
	t.Run("tutorial", func(t *testing.T) { testTutorial(t, clone, tutorialSteps(t, clone)) })
	t.Run("archive", func(t *testing.T) {
		dir := t.TempDir()
		mustRun(t, dir, "tar", "--extract", "--strip-components", "1", "--file", filepath.Join(old, releaseName+".tar.gz"))
		notices, err := os.ReadFile(filepath.Join(dir, "THIRD-PARTY-NOTICES.txt"))
		noError(t, containsAll(string(notices), err, "github.com/hashicorp/raft@", "Mozilla Public License, version 2.0", "uplot", "Leon Sorokin", "The Go Authors"))
		testInstalled(t, filepath.Join(dir, "holdfast"))
		testManPage(t, filepath.Join(dir, "holdfast.1"))
		testArchiveSteps(t, dir)
		testTutorial(t, dir, forArchive(tutorialSteps(t, dir)))
	})
	t.Run("chart", func(t *testing.T) {
		cache, err := os.UserCacheDir()
		noError(t, err)
		helm := filepath.Join(cache, "holdfast-deps/helm/bin/helm")
		need.Programs(t, helm)
		out, err := runIn(old, nil, helm, "template", "holdfast-"+releaseVersion+".tgz")
		noError(t, containsAll(out, err, "kind: StatefulSet", "holdfast:"+releaseVersion))
	})
	t.Run("image", func(t *testing.T) { testImage(t, clone, filepath.Join(old, releaseName+".oci.tar")) })
	t.Run("deployment", func(t *testing.T) { testDeployment(t, shared) })
	t.Run("manual", func(t *testing.T) { testManual(t, shared) })
	t.Run("upgrade", func(t *testing.T) { testUpgrade(t, shared) })
	t.Run("unprepared upgrade", func(t *testing.T) { testUnpreparedUpgrade(t, shared) })
	t.Run("agent restart", func(t *testing.T) { testAgentRestart(t, shared) })
	t.Run("backup directory", func(t *testing.T) { testBackupDirectory(t, shared) })
	t.Run("packages", func(t *testing.T) {
		mustRun(t, clone, "sed", "-i", "s/"+releaseVersion+"/"+nextVersion+"/", "cmd/node/main.go", "scripts/chart/Chart.yaml")
		dist(filepath.Join(shared, "new"))
		testPackages(t, shared)
	})
}

func testManPage(t *testing.T, path string) {
	need.Programs(t, "groff")
	if warnings, err := runIn("", nil, "groff", "-man", "-Tascii", "-ww", "-z", path); warnings != "" || err != nil {
		t.Errorf("groff: %v\n%s", err, warnings)
	}
	page, err := runIn("", nil, "groff", "-man", "-Tascii", "-P-cbou", path)
	noError(t, containsAll(page, err, "holdfast local up", "holdfast init --hosts db1,db2,db3 --out shop", "--election-timeout"))
}

// firstSteps returns the commands of the README's first screen, without `make test`.
func firstSteps(t *testing.T, dir string) []step {
	steps := readGuide(t, filepath.Join(dir, "README.md")).take(t, "")
	return slices.DeleteFunc(steps, func(s step) bool { return strings.HasPrefix(s.command, "make test") })
}

// testArchiveSteps follows the README in an unpacked archive, with no other program than redis-cli.
func testArchiveSteps(t *testing.T, dir string) {
	client, err := exec.LookPath("redis-cli")
	noError(t, err)
	noError(t, os.Symlink(client, filepath.Join(dir, "redis-cli")))
	testFirstSteps(t, dir, "$PWD", forArchive(firstSteps(t, dir)))
}

// forArchive turns the steps for a clone into those for an unpacked archive.
func forArchive(steps []step) []step {
	return replaced("make ", "./holdfast local ", replaced("bin/holdfast", "./holdfast", steps...)...)
}

// runIsolated runs a script in its own namespaces, where the manual's ports are free and no process outlives it.
func runIsolated(dir, script string) (string, error) {
	const loopback = "PATH=$PATH:/usr/sbin ip link set lo up\n"
	return runIn(dir, nil, "unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc", "bash", "-ec", loopback+script)
}

// testFirstSteps runs the README's commands with a search path.
func testFirstSteps(t *testing.T, dir, path string, steps []step) {
	need.Root(t)
	script := "unset HOLDFAST_BIN; PATH=" + path
	for _, s := range replaced("redis-cli", "redis-cli --no-raw", steps...) {
		script += "\n" + s.command
	}
	out, err := runIsolated(dir, script+"\ntrue")
	t.Log(out)
	noError(t, containsAll(out, err, `"ada"`, "leader killed", "PASS"))
	for _, s := range steps {
		noError(t, s.checkOutput(out))
	}
}

// testInstalled forms three nodes, and operates them with the binary alone.
func testInstalled(t *testing.T, program string) {
	c, err := harness.New(harness.Config{Binary: program, Dir: t.TempDir()})
	noError(t, err)
	suite.EndsWith(t, c)
	noError(t, c.Start())
	leader, err := c.Leader()
	noError(t, err)
	a, b := c.Others(leader)[0], c.Others(leader)[1]
	ask := func(command string) (string, error) {
		return runIn("", []string{"HOLDFAST_HTTP=" + a.HTTP}, program, strings.Fields(command)...)
	}
	await := func(command string, want ...string) {
		t.Helper()
		wait.For(t, func() error {
			out, err := ask(command)
			return containsAll(out, err, want...)
		})
	}
	fails := func(command string, want ...string) {
		t.Helper()
		wait.For(t, func() error {
			out, err := ask(command)
			if err == nil {
				return fmt.Errorf("%s succeeds: %s", command, out)
			}
			return containsAll(out, nil, want...)
		})
	}
	await("version", "holdfast "+releaseVersion+"\n")
	metrics, err := suite.Fetch("http://"+a.HTTP+"/metrics", 200)
	noError(t, containsAll(metrics, err, `,version="`+releaseVersion+`"} 1`))
	await("status", healthyThree, a.Addr, b.Addr, leader.Addr, releaseVersion)
	fails("member remove "+b.Name, "stop it first")
	fails("member remove "+a.Name, "ask another")
	fails("sessions revoke ada", "sessions detect --apply")
	fails("may-stop nobody --wait 1s", "the answer so far: cannot tell")
	fails("member remove nobody", "Unknown node")
	fails("member handover nobody", "not a reachable voter")
	fails("status --http "+a.Addr, "needs an HTTP port")

	suite.MustDo(t, leader, "SET", "session", "ada", "EX", "3600")
	noError(t, leader.Kill())
	if got := suite.MustDo(t, a, "GET", "session"); got != "ada" {
		t.Fatalf("the session after a kill: %v", got)
	}
	await("status", leader.Name+" is down", "One more failure stops the cluster")
	await("status --json", `"failuresTolerated": 0`)
	fails("status --http "+leader.HTTP, "is a node running")
	handOver := func(argument string, to *harness.Node) {
		await("member handover "+argument, to.Name+" leads")
		if got, err := c.Leader(leader); got != to {
			t.Errorf("after the handover to %s: %v leads, %v", to.Name, got, err)
		}
	}
	handOver(a.Name, a)
	handOver(b.Name, b)
	handOver("", a)
	await("member remove "+leader.Name, "is removed")
	wait.For(t, func() error {
		var members []struct{ ID string }
		if out, _ := ask("member list --json"); json.Unmarshal([]byte(out), &members) != nil || len(members) != 2 {
			return fmt.Errorf("the members after a removal: %s", out)
		}
		return nil
	})
	noError(t, b.Kill())
	fails("status", "No quorum", "health is critical")
	await("member list", b.Name, "down")
}

func testCompletion(t *testing.T, bin string) {
	need.Programs(t, "zsh", "fish")
	for shell, script := range map[string]string{
		"bash": `source <(holdfast completion bash); COMP_WORDS=(holdfast member han) COMP_CWORD=2; _holdfast; echo "${COMPREPLY[@]}"`,
		"zsh": `compdef() { :; }; compadd() { print ${(P)2}; }; source <(holdfast completion zsh)
			words=(holdfast member han) CURRENT=3; _holdfast`,
		"fish": `holdfast completion fish | source; complete --do-complete "holdfast member han"`,
	} {
		if out, err := runIn("", []string{"PATH=" + bin + ":" + os.Getenv("PATH"), "HOME=" + t.TempDir()}, shell, "-c", script); out != "handover\n" {
			t.Errorf("%s: got %q, %v", shell, out, err)
		}
	}
}

// testImage loads the archive into Docker, compares it with what the Dockerfile builds, and runs it.
func testImage(t *testing.T, clone, archive string) {
	docker := openDocker(t)
	run := func(args ...string) string {
		t.Helper()
		out, err := docker.Run(args...)
		noError(t, err)
		return out
	}
	loaded, built := "holdfast:"+releaseVersion, fmt.Sprint("holdfast-test-", os.Getpid())
	if _, err := docker.Run("image", "inspect", loaded); err == nil {
		t.Skipf("this engine has an image %s, which the test would replace", loaded)
	}
	t.Cleanup(func() { docker.Run("rmi", loaded, built) })
	run("load", "--input", archive)
	goImage, err := docker.GoImage()
	noError(t, err)
	run("build", "--build-arg", "GO_IMAGE="+goImage, "--tag", built, clone)
	// Docker adds PATH, which means nothing to an image with one program.
	const settings = `{{with .Config}}{{.User}} {{.Entrypoint}} {{.ExposedPorts}} {{.Volumes}} {{json .Healthcheck}}
		{{range .Env}}{{if ne (index (split . "=") 0) "PATH"}}{{.}} {{end}}{{end}}{{end}}`
	if got, want := run("inspect", "--format", settings, loaded), run("inspect", "--format", settings, built); got != want {
		t.Errorf("the archive has\n%s\nbut the Dockerfile\n%s", got, want)
	}
	id := run("run", "--detach", "--network", "none", "--read-only", "--env", "HOLDFAST_REQUIREPASS=hush", loaded)
	t.Cleanup(func() { docker.Run("rm", "--force", "--volumes", id) })
	wait.For(t, func() error {
		out, err := docker.Run("exec", id, "/holdfast", "status")
		return containsAll(out, err, "survives no failure")
	})
}

func openDocker(t *testing.T) *harness.Docker {
	if os.Getenv("HOLDFAST_NO_DOCKER") != "" {
		t.Skip("HOLDFAST_NO_DOCKER is set")
	}
	docker, err := harness.OpenDocker()
	need.Met(t, "Docker", err)
	t.Cleanup(func() { noError(t, docker.Close()) })
	return docker
}

// runIn returns all that a program prints. Its deadline allows for a build from an empty cache.
func runIn(dir string, environment []string, program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Minute)
	defer cancel()
	var out bytes.Buffer
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = dir, &out, &out, time.Minute
	for _, variable := range os.Environ() {
		if !strings.HasPrefix(variable, "HOLDFAST_") {
			cmd.Env = append(cmd.Env, variable)
		}
	}
	cmd.Env = append(cmd.Env, environment...)
	if err := cmd.Run(); err != nil {
		return out.String(), fmt.Errorf("%s: %w\n%s", cmd, err, &out)
	}
	return out.String(), nil
}

func mustRun(t *testing.T, dir, program string, args ...string) {
	t.Helper()
	_, err := runIn(dir, nil, program, args...)
	noError(t, err)
}

func containsAll(text string, err error, wants ...string) error {
	for _, want := range wants {
		if err == nil && !strings.Contains(text, want) {
			return fmt.Errorf("no %q in:\n%s", want, text)
		}
	}
	return err
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
