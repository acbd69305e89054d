package local

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"

	"holdfast/cmd/node/internal/retry"
)

// cluster has the processes of one directory, whether they run or not.
type cluster struct {
	settings
	nodes []node
	agent *process
}

func newCluster(s settings) *cluster {
	c := &cluster{settings: s}
	for i := 1; i <= nodeCount; i++ {
		c.nodes = append(c.nodes, newNode(s, i))
	}
	listen := s.address(0)
	c.agent = &process{
		settings: s, name: "agent", title: "the agent", listens: []string{listen},
		args:  []string{"agent", "--listen", listen, "--nodes", s.addresses(0)},
		env:   []string{"HOLDFAST_PASSWORD=" + s.password},
		isOwn: func(commandLine string) bool { return strings.Contains(commandLine, " agent --listen "+listen+" ") },
	}
	return c
}

func (c *cluster) running() []node {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n node) bool { return !n.isRunning() })
}

func (c *cluster) up() error {
	for _, n := range c.nodes {
		if err := n.start(); err != nil && !errors.Is(err, errRunning) {
			return err
		}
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

func (c *cluster) wait() error {
	running := c.running()
	if len(running) == 0 {
		return errors.New("no node runs")
	}
	return c.awaitReady(running)
}

// awaitReady asks all nodes each time, because one may be waiting for another that has ended.
func (c *cluster) awaitReady(nodes []node) error {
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
	if err := c.agent.start(); err != nil {
		return err
	}
	err := c.poll(func() error {
		if !c.agent.isRunning() {
			return c.agent.lastWords()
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

// down ends the agent first, so that its clients get their last replies.
func (c *cluster) down() error {
	if err := c.agent.stop(); err != nil && !errors.Is(err, errNotRunning) {
		return err
	}
	for _, n := range c.nodes {
		n.resume()
		if err := n.signal(syscall.SIGTERM); err != nil && n.isRunning() {
			return err
		}
	}
	for _, n := range c.nodes {
		if err := n.awaitEnd(); err != nil {
			return err
		}
	}
	return nil
}

func (c *cluster) printLeader() error {
	return c.poll(func() error {
		for _, n := range c.running() {
			if status, _ := n.status(); status["role"] == "leader" {
				fmt.Println(n.number)
				return nil
			}
		}
		return errors.New("no leader")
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
