// Package local is the command "holdfast local", which runs three nodes and an agent in the background on this machine,
// for experiments.
//
// All its state is in one directory: NAME.pid and NAME.log for each process, the nodes' data, their secret, and a
// record of the settings.
package local

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"

	"github.com/alecthomas/kong"
)

// Command is "holdfast local". Each field is one of its subcommands.
type Command struct {
	Up     struct{} `cmd:"" help:"Start any stopped nodes, and show that a write at one is read at the others."`
	Agent  struct{} `cmd:"" help:"Start an agent, whose clients do not notice when a node dies."`
	Down   struct{} `cmd:"" help:"Stop the nodes and the agent, and keep the data."`
	Status struct{} `cmd:"" help:"Print a line about each node."`
	Wait   struct{} `cmd:"" help:"Return when every running node is ready."`
	Leader struct{} `cmd:"" help:"Print which node leads."`
	Start  oneNode  `cmd:"" help:"Start a node."`
	Stop   oneNode  `cmd:"" help:"Stop a node with SIGTERM, and wait until its ports are free."`
	Kill   oneNode  `cmd:"" help:"Kill a node with SIGKILL, and wait until its ports are free."`
	Pause  oneNode  `cmd:"" help:"Freeze a node with SIGSTOP."`
	Resume oneNode  `cmd:"" help:"Resume a frozen node."`
	PID    oneNode  `cmd:"" name:"pid" help:"Print the process id of a node."`
}

type oneNode struct {
	Node string `arg:"" help:"Act on this node: 1, 2 or 3."`
}

// Help returns the detailed text of --help, which describes the ports and the environment variables.
func (Command) Help() string {
	return `Node I serves clients on port BASE+I, HTTP on BASE+1000+I, and the other nodes on BASE+10000+I. The
agent has port BASE. All listen on loopback only. These variables change the defaults:

    HOLDFAST_BASE         the base of the ports (7000)
    HOLDFAST_DIR          the directory of data and logs (./data)
    HOLDFAST_FLAGS        extra flags for every node
    HOLDFAST_BIN          the binary of the nodes and the agent (this one)
    HOLDFAST_LOCAL_USERS  other accounts that may connect without a password
    HOLDFAST_PATIENCE     how many seconds a command waits (60)
    HOLDFAST_REQUIREPASS  the password of clients

The directory remembers base, flags and password; an empty variable clears the last two. Variables that
name other files, addresses or secrets are ignored, because they may be those of production.

A tool such as holdfast status uses this cluster if it is given no address and nothing listens at its
default one. It has to run in the same directory, or with the same HOLDFAST_DIR. Only health,
may-stop and pre-stop never do so.`
}

var clusterVerbs = map[string]func(*cluster) error{
	"up":     (*cluster).up,
	"agent":  (*cluster).startAgent,
	"down":   (*cluster).down,
	"status": (*cluster).printStatus,
	"wait":   (*cluster).wait,
	"leader": (*cluster).printLeader,
}

var nodeVerbs = map[string]func(*process) error{
	"start":  (*process).startNode,
	"stop":   (*process).stop,
	"kill":   (*process).kill,
	"pause":  (*process).pause,
	"resume": (*process).resume,
	"pid":    printPID,
}

// Run runs the subcommand of "holdfast local" that the parser has selected.
func (Command) Run(ctx *kong.Context) error {
	s, err := readSettings()
	if err != nil {
		return err
	}
	verb := ctx.Selected()
	if verb.Name == "up" || verb.Name == "start" {
		if err := os.MkdirAll(s.dir, 0o700); err != nil {
			return err
		}
	}
	starts := slices.Contains([]string{"up", "start", "agent"}, verb.Name)
	if starts {
		// Lock the cluster's directory, or the slower of two concurrent commands would overwrite the pid files. Errors
		// are ignored, because not every file system has locks.
		lock, _ := os.Open(s.dir)
		defer lock.Close()
		syscall.Flock(int(lock.Fd()), syscall.LOCK_EX)
	}
	if err := s.loadRecord(); err != nil {
		return err
	}
	base := newCluster(s).runningBase()
	if starts && base != 0 {
		if err := s.checkAgainstRunning(base); err != nil {
			return err
		}
	}
	s.base = cmp.Or(base, s.base)
	c := newCluster(s)
	c.restrictFiles()
	if slices.Contains([]string{"agent", "wait", "leader"}, verb.Name) && len(running(c.nodes...)) == 0 {
		return fmt.Errorf("no node runs in %s; start them with %s up", c.dir, invocation())
	}
	if starts {
		return c.runOrUndo(verb, base == 0)
	}
	return c.run(verb)
}

// runOrUndo runs a subcommand that starts processes. If it fails, it kills the processes that it has started, and
// restores the saved settings. isFirst means that no process was running before.
func (c *cluster) runOrUndo(verb *kong.Node, isFirst bool) error {
	c.explainSettings()
	if isFirst { // save the settings before starting the nodes, which survive a Ctrl-C of this command
		if err := c.save(c.dir); err != nil {
			return err
		}
	}
	err := c.run(verb)
	if err == nil {
		return nil
	}
	for _, p := range c.all() {
		if p.child != nil {
			syscall.Kill(-p.child.Pid, syscall.SIGKILL) // kill the whole process group, because HOLDFAST_BIN may be a wrapper script
			p.child.Wait()
		}
	}
	if isFirst {
		return errors.Join(err, c.last.save(c.dir))
	}
	return err
}

func (c *cluster) run(verb *kong.Node) error {
	chosen, takesNode := verb.Target.Interface().(oneNode)
	if !takesNode {
		return clusterVerbs[verb.Name](c)
	}
	i := slices.IndexFunc(c.nodes, func(n *process) bool { return n.name == "n"+chosen.Node || n.name == chosen.Node })
	if i < 0 {
		return errors.New("want a node: 1, 2 or 3")
	}
	return nodeVerbs[verb.Name](c.nodes[i])
}

func printPID(p *process) error {
	pid, err := p.pid()
	if err == nil {
		fmt.Println(pid)
	}
	return err
}
