// Package failover implements "holdfast drill". It connects to or starts the store under test and injects the faults;
// package drill generates the load, measures it and evaluates the result.
//
//	own*       the drill of a cluster that the command starts itself
//	deployed*  the drill of a deployed store, which has other users
//	all_up.go  the check that no member is left down
package failover

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/alecthomas/kong"

	"holdfast/cmd/node/internal/cli"
	"holdfast/internal/drill"
)

// Command holds the flags of "holdfast drill". The flags that inject faults have no environment variables, so that only
// the command line can enable them.
type Command struct {
	cli.ClusterFlags
	For      time.Duration `env:"-" default:"1m" help:"Test a deployed cluster for this long, at most a day."`
	Prefix   string        `env:"-" default:"holdfast:drill:" help:"Begin the drill's keys with this, for a user who may use only some keys."`
	Handover bool          `env:"-" help:"Transfer leadership of the deployed cluster, about every 20 s."`
	Break    string        `env:"-" help:"Break the deployed leader with this shell command, about every 30 s. The variables DRILL_NODE and DRILL_HOST have its id and host."`
	Mend     string        `env:"-" help:"Undo --break with this shell command, 5 s after its effect or when the drill is interrupted."`
	Report   string        `env:"-" help:"Write an HTML report to this file." placeholder:"FILE"`

	isDeployed bool
	nodeFlags  []string // extra flags from HOLDFAST_FLAGS, for the nodes that the drill starts itself
}

// Help returns the long help text, which explains the two kinds of drill.
func (Command) Help() string {
	return `Without --nodes or --config on the command line, the drill starts three nodes of its own, and kills,
freezes, partitions and stops them in turn, which takes about a minute. It then ignores all
variables but HOLDFAST_FLAGS, which has extra flags for those nodes.

With either flag, it puts a light load on deployed nodes, agents or a Redis server, and reports what
clients see while you take a node down. It uses only its own keys, which expire. It injects no fault
unless you give --handover or --break, and then asks may-stop before each fault.

    holdfast drill --nodes a,b,c --for 5m
    holdfast drill --nodes a,b,c --break 'ssh $DRILL_HOST systemctl stop holdfast' \
        --mend 'ssh $DRILL_HOST systemctl start holdfast'

The exit status is 1 if a write, message or job was lost or repeated, a read was stale, a client of an agent
or a surviving node got an error, a member is down at the end, or the drill could not finish.`
}

// isGiven reports whether the command line itself, as opposed to the environment, has a flag whose name satisfies
// matches.
func isGiven(ctx *kong.Context, matches func(flag string) bool) bool {
	return slices.ContainsFunc(ctx.Path, func(p *kong.Path) bool { return p.Flag != nil && matches(p.Flag.Name) })
}

// AfterApply is a kong hook that runs after the command line is parsed and before environment variables are read. A
// host's HOLDFAST_ variables may describe its production cluster, so a drill that starts its own cluster unsets all of
// them except HOLDFAST_FLAGS.
func (c *Command) AfterApply(ctx *kong.Context) error {
	c.isDeployed = isGiven(ctx, func(flag string) bool { return flag == "nodes" || flag == "config" })
	if c.isDeployed {
		return nil
	}
	const flagsVariable = "HOLDFAST_FLAGS"
	c.nodeFlags = strings.Fields(os.Getenv(flagsVariable))
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "HOLDFAST_") && name != flagsVariable {
			os.Unsetenv(name)
			if name == "HOLDFAST_NODES" || name == "HOLDFAST_CONFIG" {
				fmt.Fprintf(os.Stderr, "holdfast: ignoring %s, because only --nodes or --config aims the drill at a deployed cluster\n", name)
			}
		}
	}
	return nil
}

const longestRun = 24 * time.Hour

func (c *Command) check(ctx *kong.Context) error {
	wantsCommands := isGiven(ctx, func(flag string) bool { return flag == "break" || flag == "mend" })
	switch {
	case !c.isDeployed && isGiven(ctx, func(flag string) bool { return flag != "report" }):
		return errors.New("every flag but --report is for a deployed cluster: name one with --nodes or --config on the command line")
	case c.isDeployed && !c.NamesCluster():
		return errors.New("--nodes or --config is empty")
	case c.For < time.Second || c.For > longestRun:
		return errors.New("--for: want 1s to 24h")
	case wantsCommands && (strings.TrimSpace(c.Break) == "" || strings.TrimSpace(c.Mend) == ""):
		return errors.New("give both --break and --mend, so that the drill can undo what it does")
	case wantsCommands && c.Handover:
		return errors.New("give --handover or --break, not both")
	}
	return drill.CheckWritable(c.Report)
}

// Run runs the drill and prints its report. It returns an error unless the drill passes.
func (c *Command) Run(parsed *kong.Context) error {
	if err := c.check(parsed); err != nil {
		return err
	}
	run := c.drillOwn
	if c.isDeployed {
		run = c.drillDeployed
	}
	began := time.Now()
	report, err := run()
	if err != nil {
		return err
	}
	report.Settings.Add("Began", "%s", began.UTC().Format(time.RFC3339))
	report.Settings.Add("Drill", "%s on %s/%s with %d processors", parsed.Model.Vars()["version"], runtime.GOOS, runtime.GOARCH, runtime.NumCPU())
	err = errors.Join(report.Unfinished, report.Publish(os.Stdout, c.Report))
	if err == nil && !report.Good() {
		return errors.New("the drill has failed")
	}
	return err
}

const (
	roundInterval = 50 * time.Millisecond // pause between two rounds of a load client's commands

	// replyTimeout is how long the drill waits for a reply. It exceeds the 10 s after which nodes and agents answer
	// with an error themselves.
	replyTimeout = 15 * time.Second
)

// interruptible returns a context that is canceled by Ctrl-C, SIGTERM or SIGHUP. Until stop is called, neither these
// signals nor a closed output (such as the pipe to an interrupted tee) terminate the process, because it may still have
// to repair a node.
func interruptible() (ctx context.Context, stop func()) {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // under nohup, SIGHUP must stay ignored
		signals = append(signals, syscall.SIGHUP)
	}
	return signal.NotifyContext(context.Background(), signals...)
}

// announceInterrupt prints a message when ctx is canceled, because cleaning up takes a moment. Calling the returned
// function stops watching ctx, and returns the text for Report.Shortened: "interrupted", or "" if there was no
// interrupt.
func announceInterrupt(ctx context.Context, run *drill.Run) (shortened func() string) {
	cancel := context.AfterFunc(ctx, func() { run.Say("interrupted: cleaning up") })
	return func() string {
		if cancel() {
			return ""
		}
		return "interrupted"
	}
}
