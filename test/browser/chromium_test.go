//go:build long

package browser

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

func TestConsole(t *testing.T) {
	need.Programs(t, "chromium")
	need.NodeModules(t, ".")
	c := startCluster(t)
	agent := suite.StartAgent(t, c, 1)
	agent.Password = "secret"
	suite.Do(t, suite.DialNode(t, agent), "EXISTS", "x") // the agent connects for its first client
	runScript(t, &stage{t: t, c: c, agent: agent, unload: func() {}}, "console.js")
	for _, action := range strings.Fields("policies/preset policies policies/delete sessions/revoke keys/reveal slowlog/reveal backup cluster/leader cluster/forget") {
		suite.WaitLog(t, c.Nodes[0], `"action":"`+action+`","user":"default"`)
	}
}

func TestWithoutMajority(t *testing.T) {
	need.Programs(t, "chromium")
	need.NodeModules(t, ".")
	runScript(t, &stage{t: t, c: startCluster(t), unload: func() {}}, "majority.js")
}

func TestDuringMigration(t *testing.T) {
	need.Programs(t, "chromium")
	need.NodeModules(t, ".")
	runScript(t, &stage{t: t, c: startCluster(t), unload: func() {}}, "migration.js")
}

func TestArchiveInConsole(t *testing.T) {
	need.Programs(t, "chromium")
	need.NodeModules(t, ".")
	destination := filepath.Join(t.TempDir(), "backups")
	if err := os.Symlink(t.TempDir(), destination); err != nil {
		t.Fatal(err)
	}
	c := startCluster(t, "--backup-to", destination, "--backup-key-file", "none", "--backup-log-every", "1s")
	runScript(t, &stage{t: t, c: c, unload: func() {}}, "archive.js", destination)
}

func runScript(t *testing.T, s *stage, file string, args ...string) {
	defer func() { s.unload() }()
	chromium, _ := exec.LookPath("chromium")
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute) // some of Playwright's calls have no deadline
	defer cancel()
	script := exec.CommandContext(ctx, "node", append([]string{file, chromium}, args...)...)
	script.WaitDelay = 10 * time.Second
	script.Cancel = func() error { return script.Process.Signal(os.Interrupt) } // it closes the browser
	script.Env = append(os.Environ(), s.env...)
	var output bytes.Buffer
	script.Stderr = &output
	in, _ := script.StdinPipe()
	out, _ := script.StdoutPipe()
	if err := script.Start(); err != nil {
		t.Fatal(err)
	}
	for requests := json.NewDecoder(out); ; {
		var request []string
		if requests.Decode(&request) != nil {
			break
		}
		json.NewEncoder(in).Encode(s.answer(request[0], request[1:]))
	}
	if err := script.Wait(); err != nil {
		t.Fatalf("%s: %v\n%s", file, err, &output)
	}
	t.Log("CPU time of the script and the browser:", script.ProcessState.UserTime()+script.ProcessState.SystemTime())
}

// stage does to the cluster what a script asks for.
type stage struct {
	t      *testing.T
	c      *harness.Cluster
	agent  *harness.Node
	env    []string // further variables of the script
	unload func()
}

func (s *stage) answer(verb string, args []string) (answer any) {
	t, nodes, urls := s.t, map[string]*harness.Node{}, map[string]string{}
	for _, n := range s.c.Nodes {
		nodes[n.Name], urls[n.Name] = n, "http://"+n.HTTP
	}
	var err error
	switch verb {
	case "urls":
		return urls
	case "do":
		return suite.MustDo(t, nodes["n1"], args...)
	case "do-at":
		return suite.MustDo(t, nodes[args[0]], args[1:]...)
	case "do-encoded": // JSON cannot carry all bytes
		for i := range args {
			args[i], _ = url.PathUnescape(args[i])
		}
		return suite.MustDo(t, nodes["n1"], args...)
	case "slow": // a client's name, and its command
		conn := suite.DialNode(t, nodes["n1"])
		suite.Do(t, conn, "CLIENT", "SETNAME", args[0])
		suite.Do(t, conn, "CONFIG", "SET", "slowlog-log-slower-than", "0")
		suite.Do(t, conn, args[1:]...)
		suite.Do(t, conn, "CONFIG", "SET", "slowlog-log-slower-than", "-1")
	case "leader":
		wait.For(t, func() error {
			leader, err := s.c.Leader()
			if err == nil {
				answer = leader.Name
			}
			return err
		})
	case "kill":
		for _, name := range args {
			err = errors.Join(err, nodes[name].Kill())
		}
	case "pause":
		err = nodes[args[0]].Pause()
	case "resume":
		err = nodes[args[0]].Resume()
	case "start": // all nodes that are down
		err = s.c.Start()
	case "restart": // one node that is down
		err = errors.Join(nodes[args[0]].Start(), nodes[args[0]].WaitReady(wait.Timeout))
	case "address":
		return nodes[args[0]].Addr
	case "ready":
		err = nodes[args[0]].WaitReady(wait.Timeout)
	case "load":
		s.load()
	case "unload":
		s.unload()
	case "shown":
		t.Logf("the page showed the killed node after %s ms", args[0])
		if ms, _ := strconv.Atoi(args[0]); ms > 1000 {
			need.TooSlow(t, "the page showed the killed node after %d ms, want a second", ms)
		}
	default:
		t.Fatalf("the script asks for %q", verb)
	}
	if err != nil {
		t.Fatal(err)
	}
	return answer
}

// load gives the charts something to show.
func (s *stage) load() {
	conn, stop := suite.DialNode(s.t, s.agent), make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() {
		for tick := time.Tick(20 * time.Millisecond); ; {
			select {
			case <-stop:
				return
			case <-tick:
				conn.Do("INCR", "page:views")
			}
		}
	})
	s.unload = sync.OnceFunc(func() { close(stop); running.Wait() })
}
