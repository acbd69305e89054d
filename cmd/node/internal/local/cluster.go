package local

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"sync"

	"holdfast/cmd/node/internal/retry"
)

// cluster describes the three nodes and the agent that belong to one directory, whether they are running or not.
type cluster struct {
	settings
	nodes []*process
	agent *process
}

func newCluster(s settings) *cluster {
	c := &cluster{settings: s}
	for i := 1; i <= nodeCount; i++ {
		c.nodes = append(c.nodes, newNode(s, i))
	}
	c.agent = &process{
		settings: s, name: "agent", title: "the agent", isOwn: s.isOwnAgent,
		args: []string{"agent", "--listen", s.address(0), "--nodes", s.addresses(0)},
		env:  []string{"HOLDFAST_PASSWORD=" + s.password},
	}
	return c
}

var agentArguments = regexp.MustCompile(` agent --listen 127\.0\.0\.1:(\d+) --nodes 127\.0\.0\.1:`)

// isOwnAgent reports whether a command line is that of the agent of the cluster in s.dir. An agent's command line names
// no directory, so its port is compared with the directory's saved settings, if there are any. If those settings name
// another directory, s.dir is a copy and owns no agent.
func (s settings) isOwnAgent(commandLine string) bool {
	port := agentArguments.FindStringSubmatch(commandLine)
	return port != nil && (s.last.dir == "" || isSameFile(s.last.dir, s.dir) && port[1] == strconv.Itoa(s.last.base))
}

func (c *cluster) all() []*process { return append(slices.Clone(c.nodes), c.agent) }

func running(processes ...*process) []*process {
	return slices.DeleteFunc(slices.Clone(processes), func(p *process) bool { return !p.isRunning() })
}

// runningBase returns the base port of the running processes, or 0 if none is running. It reads their command lines,
// because release 0.3.0 does not save its settings in the directory.
func (c *cluster) runningBase() int {
	for _, p := range c.all() {
		_, commandLine := p.find()
		if listen := portFlag.FindStringSubmatch(commandLine); listen != nil {
			port, _ := strconv.Atoi(listen[2])
			return port - p.number
		}
	}
	return 0
}

func (c *cluster) up() error {
	if err := start(slices.DeleteFunc(slices.Clone(c.nodes), (*process).isRunning)...); err != nil {
		return err
	}
	if err := c.awaitReady(c.nodes); err != nil {
		return err
	}
	fmt.Printf("three nodes serve on ports %d, %d and %d\n", c.base+1, c.base+2, c.base+3)
	if err := c.demonstrate(); err != nil {
		return err
	}
	c.suggest()
	return nil
}

func (c *cluster) wait() error { return c.awaitReady(running(c.nodes...)) }

// awaitReady polls until all nodes are ready. Each round asks every node, because one that is not ready may be waiting
// for another that has exited.
func (c *cluster) awaitReady(nodes []*process) error {
	return c.poll(func() (problem error) {
		for _, n := range nodes {
			err := n.ready()
			if retry.IsFinal(err) {
				return err
			}
			problem = cmp.Or(err, problem)
		}
		return problem
	})
}

func (c *cluster) startAgent() error {
	if err := start(c.agent); err != nil {
		return err
	}
	err := c.poll(func() error {
		if !c.agent.isRunning() {
			return c.agent.reportExit()
		}
		if _, err := send(c.address(0), "", answerTimeout, "EXISTS x"); err != nil {
			return fmt.Errorf("the agent does not serve; its log is %s", c.agent.file(".log"))
		}
		return nil
	})
	if err == nil {
		fmt.Printf("an agent serves on port %d; try: redis-cli -p %[1]d\n", c.base)
	}
	return err
}

// down stops all processes. The agent stops first, so that its clients get their last replies.
func (c *cluster) down() error {
	if len(running(c.all()...)) == 0 {
		fmt.Println("nothing runs in", c.dir)
	}
	return errors.Join(stopTogether(running(c.agent)), stopTogether(running(c.nodes...)))
}

// stopTogether stops processes concurrently, because nodes that stop one by one would each hand their work, such as
// leadership, over to the remaining nodes.
func stopTogether(processes []*process) error {
	faults := make([]error, len(processes))
	var stops sync.WaitGroup
	for i, p := range processes {
		stops.Go(func() { faults[i] = p.stop() })
	}
	stops.Wait()
	for i, p := range processes {
		if faults[i] == nil {
			fmt.Println("stopped", p.title)
		}
	}
	return errors.Join(faults...)
}

func (c *cluster) printLeader() error {
	return c.poll(func() error {
		for _, n := range running(c.nodes...) {
			status, err := n.status()
			if retry.IsFinal(err) {
				return err
			}
			if status["role"] == "leader" {
				fmt.Println(n.number)
				return nil
			}
		}
		return fmt.Errorf("no leader, which takes two running nodes: see %s status", invocation())
	})
}

func (c *cluster) printStatus() error {
	const (
		fullRow  = "%-5s %-8v %-10s %6s %10s %9s\n"
		shortRow = "%-5s %-8v %v\n"
	)
	fmt.Printf(fullRow, "node", "pid", "role", "term", "applied", "keys")
	for _, n := range c.nodes {
		pid, err := n.pid()
		if err != nil {
			fmt.Printf(shortRow, n.name, "-", "down")
			continue
		}
		status, err := n.status()
		if err != nil {
			fmt.Printf(shortRow, n.name, pid, err)
			continue
		}
		fmt.Printf(fullRow, n.name, pid, status["role"], status["term"], status["applied"], status["keys"])
	}
	return nil
}

// restrictFiles takes other accounts' access to the logs and pid files away, which release 0.6.0 has left open. The
// directory itself keeps its mode, since it may hold the user's own files. Errors are ignored: a file may be missing, or
// belong to the account that runs the cluster.
func (c *cluster) restrictFiles() {
	for _, p := range c.all() {
		for _, file := range []string{p.file(".log"), p.file(".pid")} {
			if info, err := os.Lstat(file); err == nil && info.Mode().IsRegular() {
				os.Chmod(file, 0o600)
			}
		}
	}
}
