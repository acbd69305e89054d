package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/alecthomas/kong"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// TestMain runs main in place of the tests if the binary is named holdfast. Every default address is then that of
// defaultVariable, so that no command connects to whatever listens on this machine.
func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == "holdfast" {
		run(kong.PostBuild(replaceDefaultAddresses))
		return
	}
	var err error
	binaryDir, err = os.MkdirTemp("", "program")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(binaryDir)
	m.Run()
}

const defaultVariable = "TEST_DEFAULT_ADDRESS"

func replaceDefaultAddresses(parser *kong.Kong) error {
	address := regexp.MustCompile(`127\.0\.0\.1:\d+`)
	for _, command := range allCommands(parser.Model.Node) {
		for _, flag := range command.Flags {
			flag.Default = address.ReplaceAllString(flag.Default, os.Getenv(defaultVariable))
		}
	}
	return nil
}

// allCommands lists a command and all below it.
func allCommands(command *kong.Node) []*kong.Node {
	all := []*kong.Node{command}
	for _, child := range command.Children {
		all = append(all, allCommands(child)...)
	}
	return all
}

func commandNamed(app *kong.Application, name string) *kong.Node {
	return app.Children[slices.IndexFunc(app.Children, func(command *kong.Node) bool { return command.Name == name })]
}

func hasFlag(command *kong.Node, name string) bool {
	return slices.ContainsFunc(slices.Concat(command.AllFlags(false)...), func(flag *kong.Flag) bool { return flag.Name == name })
}

var binaryDir string

// binary is a copy of the test binary, not a symbolic link, because some commands start their own executable again.
var binary = sync.OnceValues(func() (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	path := filepath.Join(binaryDir, "holdfast")
	return path, exec.Command("cp", self, path).Run()
})

// shell runs the binary in a directory of its own.
type shell struct {
	dir            string
	defaultAddress string // it refuses connections, and no process can listen there
	base           int    // of the ports of a local cluster
	env            []string
}

func newShell(t *testing.T) shell {
	ports, err := harness.New(harness.Config{Dir: t.TempDir()})
	must(t, err)
	t.Cleanup(ports.Close)
	s := shell{dir: t.TempDir(), defaultAddress: refusingAddress(t), base: ports.Base}
	return s.with("PATH="+os.Getenv("PATH"), "HOME="+s.dir, "TMPDIR="+s.dir, "GORACE=atexit_sleep_ms=0",
		defaultVariable+"="+s.defaultAddress, fmt.Sprint("HOLDFAST_BASE=", s.base), "HOLDFAST_PATIENCE="+wait.Timeout.String())
}

// refusingAddress holds a port by binding it without listening.
func refusingAddress(t *testing.T) string {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	must(t, err)
	syscall.CloseOnExec(socket)
	t.Cleanup(func() { syscall.Close(socket) })
	must(t, syscall.Bind(socket, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}))
	bound, err := syscall.Getsockname(socket)
	must(t, err)
	return fmt.Sprint("127.0.0.1:", bound.(*syscall.SockaddrInet4).Port)
}

// with returns the shell with further variables.
func (s shell) with(variables ...string) shell {
	s.env = slices.Concat(s.env, variables)
	return s
}

// outcome is how a run of the binary has ended.
type outcome struct {
	status         int
	stdout, stderr string
}

// internalError matches a stack trace, and the errors of libraries that mean nothing to an operator.
var internalError = regexp.MustCompile(`panic|goroutine \d|redigo|net/http|malformed HTTP|first record|strconv\.|reflect[.:]|EOF|` +
	`context (deadline|canceled)|expected (one of|")|%!|<nil>`)

// run fails the test if the binary crashes, prints an internal error, or fails without a message.
func (s shell) run(t *testing.T, args ...string) outcome {
	t.Helper()
	path, err := binary()
	must(t, err)
	ctx, cancel := context.WithTimeout(context.Background(), wait.Timeout)
	defer cancel()
	var stdout, stderr bytes.Buffer
	command := exec.CommandContext(ctx, path, args...)
	command.Dir, command.Env = s.dir, s.env
	command.Stdout, command.Stderr = &stdout, &stderr
	if err := command.Run(); command.ProcessState == nil {
		t.Fatal(err)
	}
	o := outcome{command.ProcessState.ExitCode(), stdout.String(), stderr.String()}
	saysWhy := o.status == 1 && strings.Contains(o.stderr, "holdfast: ")
	if o.status != 0 && !saysWhy || internalError.MatchString(o.stderr) {
		t.Errorf("holdfast %q: exit status %d\n%s", args, o.status, o.stderr)
	}
	return o
}

// want runs a command line, and checks its exit status and a part of its standard error.
func (s shell) want(t *testing.T, line string, status int, stderr string) outcome {
	t.Helper()
	o := s.run(t, strings.Fields(line)...)
	if o.status != status || !strings.Contains(o.stderr, stderr) {
		t.Errorf("holdfast %s: got exit status %d, want %d and %q in\n%s", line, o.status, status, stderr, o.stderr)
	}
	return o
}

// startNodes starts a cluster of the binary.
func startNodes(t *testing.T, config harness.Config, flags func(*harness.Node) []string) *harness.Cluster {
	path, err := binary()
	must(t, err)
	config.Binary, config.Dir = path, t.TempDir()
	c, err := harness.New(config)
	must(t, err)
	t.Cleanup(c.Close)
	for _, n := range c.Nodes {
		n.Flags = append(n.Flags, flags(n)...)
	}
	must(t, c.Start())
	return c
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
