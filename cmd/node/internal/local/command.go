// Package local runs three nodes and an agent in the background on this machine, to try things out on.
//
// A directory is all its state: NAME.pid and NAME.log for each process, the nodes' data, and their secret.
package local

import (
	"errors"
	"fmt"
	"slices"

	"github.com/alecthomas/kong"
)

// Command is "holdfast local".
type Command struct {
	Up     struct{} `cmd:"" help:"Start the nodes that do not run, and show that a write at one is read at the others."`
	Agent  struct{} `cmd:"" help:"Start an agent, whose clients do not notice when a node dies."`
	Down   struct{} `cmd:"" help:"Stop the nodes and the agent, and keep the data."`
	Status struct{} `cmd:"" help:"Print a line about each node."`
	Wait   struct{} `cmd:"" help:"Return when every running node is ready."`
	Leader struct{} `cmd:"" help:"Print which node leads."`
	Start  oneNode  `cmd:"" help:"Start a node."`
	Stop   oneNode  `cmd:"" help:"End a node with SIGTERM, and wait until its ports are free."`
	Kill   oneNode  `cmd:"" help:"End a node with SIGKILL, and wait until its ports are free."`
	Pause  oneNode  `cmd:"" help:"Freeze a node with SIGSTOP."`
	Resume oneNode  `cmd:"" help:"Let a frozen node continue."`
	PID    oneNode  `cmd:"" name:"pid" help:"Print the process id of a node."`
}

type oneNode struct {
	Node string `arg:"" help:"Act on this node: 1, 2 or 3."`
}

// Help describes the settings. They are variables and not flags, because each command on one cluster needs the same.
func (Command) Help() string {
	return `Node I serves clients on port BASE+I, HTTP on BASE+1000+I, and the other nodes on BASE+10000+I. The
agent has port BASE. All listen on 127.0.0.1 only. These variables change the defaults:

    HOLDFAST_BASE         the base of the ports (7000)
    HOLDFAST_DIR          the directory of data and logs (./data)
    HOLDFAST_FLAGS        further flags of every node
    HOLDFAST_BIN          the program of the nodes and the agent (this one)
    HOLDFAST_PATIENCE     how many seconds a command waits (60)
    HOLDFAST_REQUIREPASS  the password of clients, also for status and leader`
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
	"start":  (*process).start,
	"stop":   (*process).stop,
	"kill":   (*process).kill,
	"pause":  (*process).pause,
	"resume": (*process).resume,
	"pid":    printPID,
}

// Run runs the verb that kong has selected.
func (Command) Run(ctx *kong.Context) error {
	s, err := readSettings()
	if err != nil {
		return err
	}
	c := newCluster(s)
	verb := ctx.Selected()
	chosen, takesNode := verb.Target.Interface().(oneNode)
	if !takesNode {
		return clusterVerbs[verb.Name](c)
	}
	i := slices.IndexFunc(c.nodes, func(n node) bool { return n.name == "n"+chosen.Node || n.name == chosen.Node })
	if i < 0 {
		return errors.New("want a node: 1, 2 or 3")
	}
	return nodeVerbs[verb.Name](c.nodes[i].process)
}

func printPID(p *process) error {
	pid, err := p.pid()
	if err == nil {
		fmt.Println(pid)
	}
	return err
}
