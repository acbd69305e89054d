//go:build long

package clients

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

const (
	password   = "secret"
	masterName = "shop-sessions"
)

// A library is a client of Redis.
type library struct {
	name    string
	modes   string   // in which it runs
	command []string // of its program; go-redis has none
}

// libraries returns those that have a mode.
func libraries(t *testing.T, mode string) []library {
	t.Helper()
	need.NodeModules(t, suite.ClientsDir())
	need.Programs(t, "python3", "php", "redis-cli")
	need.Success(t, "ruby", "-rredis", "-e", "")
	java := slices.Clip(suite.Java(t, "modes", programsDir()))
	phpredis := "extension=" + filepath.Join(suite.Installed(t, "phpredis"), "redis.so")
	all := []library{
		{"ioredis", "plain cluster sentinel replica", []string{"node", "ioredis.js"}},
		{"node-redis", "plain cluster sentinel replica cached", []string{"node", "node-redis.js"}},
		{"GLIDE", "plain cluster", []string{"node", "glide.js"}},
		{"redis-py", "plain cluster sentinel replica cached", []string{"env", "PYTHONPATH=" + suite.Installed(t, "redis-py"), "python3", "redis-py.py"}},
		{"go-redis", "plain cluster sentinel replica", nil},
		{"Lettuce", "plain cluster sentinel replica", append(java, "Lettuce")},
		{"Jedis", "plain cluster sentinel cached", append(java, "Jedis")},
		{"Redisson", "plain cluster sentinel replicated", append(java, "Redisson")},
		{"phpredis", "plain cluster sentinel", []string{"php", "-n", "-d", phpredis, "phpredis.php"}},
		{"Predis", "plain cluster sentinel", []string{"env", "PREDIS=" + suite.Installed(t, "predis"), "php", "predis.php"}},
		{"redis-rb", "plain sentinel replica", []string{"ruby", "redis-rb.rb"}},
		{"redis-cli", "plain cluster", []string{"sh", "redis-cli.sh"}},
	}
	return slices.DeleteFunc(all, func(l library) bool { return !slices.Contains(strings.Fields(l.modes), mode) })
}

func programsDir() string { return filepath.Join(suite.ClientsDir(), "modes") }

// A client sends commands such as "get key" one after the other. It returns the reply to the last, which is empty for nil, or the
// first error.
type client func(commands ...string) (string, error)

// connect starts a client that ends with the test.
func (l library) connect(t *testing.T, mode string, addrs ...string) client {
	t.Helper()
	if l.command == nil {
		return goRedis(t, mode, addrs)
	}
	return l.program(t, mode, addrs)
}

// program runs the library's program, which finds its configuration in $MODE, $NODES, $MASTER and $PASSWORD. It reads a command
// from each line of its input, and prints "ok REPLY" or "error TEXT". A test that fails logs what else it has printed.
func (l library) program(t *testing.T, mode string, addrs []string) client {
	t.Helper()
	var log strings.Builder
	command := exec.CommandContext(t.Context(), l.command[0], l.command[1:]...)
	command.Dir = programsDir()
	command.Env = append(os.Environ(), "MODE="+mode, "NODES="+strings.Join(addrs, ","), "MASTER="+masterName, "PASSWORD="+password)
	command.Stderr = &log
	command.SysProcAttr = harness.EndWith(syscall.SIGKILL)
	command.Cancel = func() error { return syscall.Kill(-command.Process.Pid, syscall.SIGKILL) } // a shell has children
	input, inputErr := command.StdinPipe()
	output, outputErr := command.StdoutPipe()
	if err := errors.Join(inputErr, outputErr, command.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		command.Wait()
		if text := log.String(); t.Failed() && text != "" {
			t.Logf("the last lines of %s:\n%s", l.name, text[max(0, len(text)-3000):])
		}
	})
	lines := bufio.NewScanner(output)
	return func(commands ...string) (reply string, err error) {
		// The program gets all at once, so that no more time passes between them than in an application.
		io.WriteString(input, strings.Join(commands, "\n")+"\n")
		output.(*os.File).SetReadDeadline(time.Now().Add(wait.Timeout))
		for left := len(commands); left > 0; {
			if !lines.Scan() {
				return "", fmt.Errorf("%w: %v", errNoAnswer, lines.Err())
			}
			switch word, rest, _ := strings.Cut(lines.Text(), " "); word {
			case "ok":
				reply = rest
				left--
			case "error":
				err = cmp.Or(err, errors.New(rest))
				left--
			}
		}
		return reply, err
	}
}

var errNoAnswer = errors.New("the program has ended, or hangs")

func goRedis(t *testing.T, mode string, addrs []string) client {
	logging.Disable()
	var c redis.UniversalClient
	switch mode {
	case "plain":
		c = redis.NewClient(&redis.Options{Addr: addrs[0], Password: password})
	case "cluster":
		c = redis.NewClusterClient(&redis.ClusterOptions{Addrs: addrs, Password: password, ClusterStateReloadInterval: time.Second})
	case "sentinel", "replica":
		c = redis.NewFailoverClient(&redis.FailoverOptions{
			MasterName: masterName, SentinelAddrs: addrs, SentinelPassword: password, Password: password,
			DialerRetries: 1, DialTimeout: 10 * time.Second, ReadTimeout: time.Second, ReplicaOnly: mode == "replica"})
	}
	t.Cleanup(func() { c.Close() })
	return func(commands ...string) (reply string, err error) {
		for _, command := range commands {
			var args []any
			for word := range strings.FieldsSeq(command) {
				args = append(args, word)
			}
			value, err := c.Do(context.Background(), args...).Result()
			if err != nil {
				return "", err
			}
			reply = fmt.Sprint(value)
		}
		return reply, nil
	}
}
