//go:build long

package e2e

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/gomodule/redigo/redis"

	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// localUser gives commands in any order and with stray variables, and knows what has to be true after each.
type localUser struct {
	*localShell
	random *rand.Rand
	bases  []int

	runs     map[int]bool // the running nodes by number, and the agent as 0
	base     int          // 0 until a start has succeeded
	password string
	flags    string
	writes   int
}

func TestLocalRandomCommands(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(need.Seed(t), 0))
	for round := range need.Count(1, 8) {
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			bases := []int{localBase(t), localBase(t)}
			u := &localUser{localShell: newLocalShell(t), random: random, bases: bases, runs: map[int]bool{}}
			steps := []func(){u.up, u.up, u.down, u.agent, u.endNode, u.startNode, u.ask, u.takePort, u.failStart, u.conflict}
			steps = slices.Repeat(steps, need.Count(2, 4))
			random.Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })
			for _, step := range append(steps, u.up, u.down) {
				step()
				u.check()
			}
		})
	}
}

func (u *localUser) check() {
	u.wantProcesses(len(u.runs))
	for _, pid := range u.processes() {
		environment, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid))
		u.checkSecrets("an environment", environment, operatorsSecret)
		line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
		u.checkSecrets("a command line", line, operatorsSecret, localPassword)
		if strings.Contains(string(line), "--id") && !strings.HasSuffix(strings.TrimRight(string(line), "\x00"), u.flags) {
			u.Fatalf("%q lacks the flags %s", line, u.flags)
		}
	}
	files, _ := filepath.Glob(u.dir + "/data/*")
	for _, file := range files {
		if info, err := os.Stat(file); err == nil && info.Mode()&0o044 != 0 {
			data, _ := os.ReadFile(file)
			u.checkSecrets(file, data, operatorsSecret, localPassword)
		}
	}
}

func (u *localUser) maybe() bool  { return u.random.IntN(2) == 0 }
func (u *localUser) anyBase() int { return u.bases[u.random.IntN(len(u.bases))] }

func (u *localUser) otherBase(base int) int { return u.bases[1-slices.Index(u.bases, base)] }

// stray adds some of an operator's variables.
func (u *localUser) stray(env ...string) []string {
	for _, name := range operatorsVariables {
		if u.maybe() {
			env = append(env, name+"="+operatorsSecret)
		}
	}
	return env
}

// careless returns variables for a command that starts nothing.
func (u *localUser) careless() []string {
	if u.maybe() {
		return u.stray()
	}
	return u.stray(baseVariable(u.anyBase()), "HOLDFAST_FLAGS=--nonsense")
}

// reconfigure returns variables for a start, which may change the settings if nothing runs.
func (u *localUser) reconfigure() []string {
	env := u.stray()
	if len(u.runs) > 0 {
		return env
	}
	if u.base == 0 || u.maybe() {
		u.base = u.anyBase()
		env = append(env, baseVariable(u.base))
	}
	switch u.random.IntN(4) {
	case 0:
		u.password = fmt.Sprint(localPassword, u.writes)
		return append(env, "HOLDFAST_REQUIREPASS="+u.password)
	case 1:
		u.password, u.flags = localPassword, "--max-clients=99"
		return append(env, "HOLDFAST_FLAGS=--requirepass "+u.password+" "+u.flags)
	case 2:
		u.password, u.flags = "", ""
		return append(env, "HOLDFAST_REQUIREPASS=", "HOLDFAST_FLAGS=")
	}
	return env
}

// usableBase returns a base that a start may ask for.
func (u *localUser) usableBase() int {
	if len(u.runs) > 0 {
		return u.base
	}
	return u.anyBase()
}

func (u *localUser) runningNodes() int {
	if u.runs[0] {
		return len(u.runs) - 1
	}
	return len(u.runs)
}

func (u *localUser) up() { u.upWith(u.reconfigure()...) }

func (u *localUser) upWith(env ...string) {
	u.must("up", "the cluster works", env...)
	for i := 1; i <= 3; i++ {
		u.runs[i] = true
		u.write(i, u.password)
	}
}

// write shows that the process has all earlier writes.
func (u *localUser) write(i int, password string) {
	conn, err := redis.Dial("tcp", fmt.Sprint("127.0.0.1:", u.base+i), redis.DialPassword(password), redis.DialReadTimeout(wait.Timeout))
	if err != nil {
		u.Fatal(err)
	}
	defer conn.Close()
	u.writes++
	if got, err := redis.Int(conn.Do("INCR", "writes")); got != u.writes {
		u.Fatalf("INCR at process %d: got %d, %v, want %d", i, got, err, u.writes)
	}
}

func (u *localUser) down() {
	out := u.must("down", "", u.careless()...)
	if strings.Count(out, "stopped ") != len(u.runs) || strings.Contains(out, "nothing runs") != (len(u.runs) == 0) {
		u.Fatalf("down does not name the processes %v", u.runs)
	}
	clear(u.runs)
}

func (u *localUser) agent() {
	switch {
	case u.runningNodes() == 0:
		u.refused("agent", "no node runs", u.stray()...)
	case u.runs[0]:
		u.refused("agent", "runs already", u.stray()...)
	case u.runningNodes() == 3:
		u.must("agent", "an agent serves", u.stray()...)
		u.runs[0] = true
		u.write(0, "")
	}
}

func (u *localUser) endNode() {
	i := 1 + u.random.IntN(3)
	verb := fmt.Sprint([]string{"kill ", "stop "}[u.random.IntN(2)], i)
	if !u.runs[i] {
		u.refused(verb, "does not run", u.careless()...)
		return
	}
	u.must(verb, "", u.careless()...)
	delete(u.runs, i)
}

func (u *localUser) startNode() {
	i := 1 + u.random.IntN(3)
	if u.runs[i] {
		u.refused(fmt.Sprint("start ", i), "runs already", u.stray()...)
		return
	}
	u.must(fmt.Sprint("start ", i), "", u.reconfigure()...)
	u.runs[i] = true
}

func (u *localUser) ask() {
	if out := u.must("status", "", u.careless()...); strings.Count(out, " down\n") != 3-u.runningNodes() {
		u.Fatalf("the status does not show the processes %v", u.runs)
	}
	switch u.runningNodes() {
	case 0:
		u.refused("leader", "no node runs", u.careless()...)
	case 3:
		u.must("leader", "", u.careless()...)
	}
}

// takePort lets a start fail for want of a port, and sometimes follows the advice.
func (u *localUser) takePort() {
	i := 1 + u.random.IntN(3)
	base := u.usableBase()
	verb, port := "up", base+i+[]int{0, 1000, 10000}[u.random.IntN(3)]
	if u.runs[i] {
		if u.runs[0] {
			return
		}
		verb, port = "agent", base
	}
	address := fmt.Sprint("127.0.0.1:", port)
	taken, err := net.Listen("tcp", address)
	if err != nil {
		u.Fatal(err)
	}
	defer func() { // a child of a parallel test has the socket too, until its exec
		taken.Close()
		wait.Until(u, "the port to be free", func() bool {
			conn, err := net.Dial("tcp", address)
			if err == nil {
				conn.Close()
			}
			return err != nil
		})
	}()
	u.refused(verb, "local down, and then up with another HOLDFAST_BASE", u.stray(baseVariable(base))...)
	if u.maybe() {
		u.down()
		u.base = u.otherBase(base)
		u.upWith(baseVariable(u.base))
	}
}

// failStart lets a node end at once, or after a moment in which the others get on with their start.
func (u *localUser) failStart() {
	i := 1 + u.random.IntN(3)
	if u.runs[i] {
		return
	}
	env := u.stray(baseVariable(u.usableBase()))
	if u.maybe() {
		u.refused(fmt.Sprint("start ", i), "has ended", append(env, "HOLDFAST_FLAGS=--nonsense")...)
		return
	}
	script := fmt.Sprintf("#!/bin/sh\n[ $2 = n%d ] && sleep 0.%03d && exit\nexec '%s' \"$@\"", i, u.random.IntN(400), u.binary)
	u.run(`echo "$SCRIPT" > failing && chmod +x failing`, "SCRIPT="+script)
	u.refused("up", fmt.Sprintf("node %d has ended", i), append(env, "HOLDFAST_BIN=./failing")...)
}

func (u *localUser) conflict() {
	if len(u.runs) > 0 {
		verb := []string{"up", "agent", "start 1"}[u.random.IntN(3)]
		u.refused(verb, baseVariable(u.base), baseVariable(u.otherBase(u.base)))
		u.refused(verb, "another HOLDFAST_REQUIREPASS", "HOLDFAST_REQUIREPASS="+operatorsSecret)
	}
}
