package main

import (
	"fmt"
	"maps"
	"os"
	"runtime"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"holdfast/cmd/node/internal/bugreport"
	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/failover"
	"holdfast/cmd/node/internal/install"
	"holdfast/cmd/node/internal/local"
	"holdfast/cmd/node/internal/proc"
	"holdfast/cmd/node/internal/setup"
	"holdfast/cmd/node/internal/tools"
)

// version is the release number. scripts/chart/Chart.yaml must have the same number.
var version = "0.7.0"

// commands is the grammar of the whole command line, in the struct tags of the parser kong. Each field with the tag cmd
// is a subcommand.
type commands struct {
	Local   local.Command    `cmd:"" group:"start" help:"Run three nodes on this machine, and kill, freeze or restart them."`
	Drill   failover.Command `cmd:"" group:"start" help:"Test failover, on a temporary cluster or a deployed one."`
	Init    setup.Command    `cmd:"" group:"start" help:"Write the settings, certificates and secrets for each host of a production cluster."`
	Check   checkCommand     `cmd:"" group:"start" help:"Check whether a node or an agent can start with a settings file; exit with status 1 if not."`
	Install install.Command  `cmd:"" group:"start" help:"Install a folder from init on this host. The folder's install.sh calls this."`

	Serve serveCommand `cmd:"" group:"run" default:"withargs" help:"Run a node. This is the default command."`
	Agent agentCommand `cmd:"" group:"run" help:"Run a sidecar proxy that fails over between nodes without the application noticing."`
	tools.Commands

	Version    versionCommand        `cmd:"" group:"program" help:"Print the version."`
	Template   cli.TemplateCommand   `cmd:"" group:"program" help:"Print a commented settings file, or the man page."`
	Completion cli.CompletionCommand `cmd:"" group:"program" help:"Print a shell completion script."`

	// VersionFlag is --version, which people often try instead of the subcommand "version".
	VersionFlag kong.VersionFlag `name:"version" hidden:"" env:"-"`
}

// commandGroups maps each group of subcommands to its heading in --help.
var commandGroups = kong.Groups{
	"start":   "Try and set up a cluster:",
	"run":     "Run a process:",
	"operate": "Operate a cluster:",
	"data":    "Move, back up and recover data:",
	"program": "Print the version, templates and shell completion:",
}

const description = `A highly available, Redis-compatible store, replicated with Raft.

    holdfast local up                        three nodes on this machine
    holdfast drill                           a failover test
    holdfast init --hosts a,b,c --out DIR    the files for production
    holdfast                                 one node on 127.0.0.1:6379

A setting can also be an environment variable (HOLDFAST_ID=a) or a line of the --config file
(id a). A flag overrides the variable, which overrides the file. Sizes are written as in Redis or
Kubernetes (512mb, 2Gi), and durations as seconds or with a unit (500ms, 5m, 14d).

The manual begins at README.md, which the packages install in /usr/share/doc/holdfast. In a tarball
or a clone, it is in the top directory.`

func main() { run() }

// run runs the command that os.Args names. Tests pass options that change the parser's defaults.
func run(options ...kong.Option) {
	var c commands
	parser := newParser(&c, options...)
	if len(os.Args) > 1 && os.Args[1] == cli.CompleteArgument {
		fmt.Println(strings.Join(cli.Complete(parser.Model, os.Args[2:]), "\n"))
		return
	}
	context, err := cli.Parse(parser, cli.WithHelpFlag(parser.Model, os.Args[1:]))
	if err != nil {
		fail(configError{err})
	}
	switch context.Command() {
	case "serve": // a node stays locked to the main thread, which daemon.restart requires
		ignoreSignals()
		proc.SetTimerSlack() // must precede all input and output, because it may re-execute the binary
	case "agent":
		ignoreSignals()
		proc.SetTimerSlack()
		fallthrough
	default:
		runtime.UnlockOSThread()
	}
	var warnings strings.Builder
	for _, name := range cli.UnknownEnvironment(parser.Model, os.Environ()) {
		fmt.Fprintf(&warnings, "holdfast: ignoring unknown variable %s\n", name)
	}
	if warnings.Len() > 0 {
		printStderr(warnings.String())
	}
	if err := resolve(context, &c); err != nil {
		fail(configError{err})
	}
	if err := cli.Run(context); err != nil {
		fail(err)
	}
}

// newParser returns the command-line parser that fills c. Values from the environment and the settings file reach c
// only in resolve.
func newParser(c *commands, options ...kong.Option) *kong.Kong {
	options = append(options, kong.Description(description), commandGroups, kong.Vars{"version": "holdfast " + version}, defaults())
	return cli.NewParser(c, options...)
}

// resolve completes the parsed command line in c with values from the environment and the settings file.
func resolve(ctx *kong.Context, c *commands) error {
	readings, err := cli.Read(ctx, printStderr)
	if err != nil {
		return err
	}
	switch ctx.Command() {
	case "serve":
		c.Serve.Upgrade = readings.ApplyFormerRules()
		c.Serve.given = slices.Sorted(maps.Keys(readings.Values()))
		c.Serve.localUsersPlace = readings.PlaceOf(cli.LocalUsers)
	case "agent":
		c.Agent.localUsersPlace = readings.PlaceOf(cli.LocalUsers)
	case "recover":
		c.Recover.Upgrade = readings.ApplyFormerRules()
	case "init":
		c.Init.ChooseSources(readings)
	case "install <folder>", "install <folder> <account>":
		c.Install.Read = readValues
	}
	if err := readings.Apply(); err != nil {
		return err
	}
	if ctx.Command() == "serve" {
		c.Serve.shownFlags = bugreport.Flags(ctx.Selected().Flags)
	}
	return nil
}

// fail prints an error for the operator and exits the process with a non-zero status.
func fail(err error) {
	printStderr("holdfast: " + strings.TrimSpace(err.Error()) + "\n")
	os.Exit(exitStatus(err))
}

// printStderr writes text to stderr, but waits only about a second if stderr is a full pipe.
func printStderr(text string) {
	queue := proc.NewLogQueue(os.Stderr, func(int) {})
	fmt.Fprint(queue, text)
	queue.Flush(exitFlushTimeout)
}

type versionCommand struct{}

func (versionCommand) Run() error {
	fmt.Println("holdfast " + version)
	return nil
}
