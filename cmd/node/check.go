package main

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/conf"
	"holdfast/cmd/node/internal/install"
	"holdfast/cmd/node/internal/precheck"
	"holdfast/resp/text"
)

// checkCommand is "holdfast check". It performs those steps of a node's or an agent's startup that change nothing, to
// predict whether the start will succeed.
type checkCommand struct {
	Config string `unread:"" help:"Check this file: a node's settings, an agent's settings, or an agent's variables. Default: those of the package's services." placeholder:"FILE"`
}

func (checkCommand) Help() string {
	return `The command reads the settings and the files that they name as at startup, and inspects the data
directory and the ports. It changes nothing and logs in to no other node, so run it before a restart:

    sudo holdfast check --config /etc/holdfast/holdfast.conf

Run by root, it checks as the service's user: holdfast for a file in /etc/holdfast, and otherwise the
owner of the node's data. The package's services are checked with the arguments and variables of
their systemd units.

The command also prints the settings that an upgrade needs, so run the new release's binary before you
install it. The exit status is 1 if the start would fail, or if a service of the package lacks such a
setting. Warnings leave it 0.`
}

func (c *checkCommand) Run(ctx *kong.Context) error {
	if c.Config == "" {
		return checkHost()
	}
	file, err := filepath.Abs(c.Config)
	if err != nil {
		return err
	}
	log, queue := newLogger(os.Stderr, "text", "warn")
	defer queue.Flush(exitFlushTimeout)
	r := &startCheck{file: file, service: precheck.ServiceOf(file), log: log}
	args, err := r.commandLine(ctx.Model)
	if err != nil {
		return fmt.Errorf("--config: %w", err)
	}
	what, err := r.run(args)
	queue.Flush(exitFlushTimeout)
	for _, m := range r.missing {
		fmt.Print(m)
	}
	switch {
	case errors.Is(err, install.ErrNoAccounts):
		return err
	case err != nil:
		return fmt.Errorf("the start would fail (checked as the user %s): %w", precheck.UserName(), err)
	case r.unknownAccounts != nil:
		return fmt.Errorf("%s: %w", cli.LocalUsers, r.unknownAccounts)
	case len(r.missing) > 0 && r.start != nil:
		return fmt.Errorf("the service with %s lacks the settings above", c.Config)
	}
	fmt.Printf("%s can start with %s (checked as the user %s).\n", what, c.Config, precheck.UserName())
	return nil
}

// startCheck holds the state of one run of "holdfast check".
type startCheck struct {
	file    string         // absolute path of the file that is checked
	envFile string         // absolute path of the file with the process's variables; "" if there is none
	start   *packagedStart // nil unless a service of the package reads the checked file
	service precheck.Service
	sandbox precheck.Sandbox
	log     *slog.Logger
	missing []missingSetting // what run has found

	// unknownAccounts fails the check, although a start only warns of them: a directory service may be late at boot, but here
	// an unknown name is most likely a typo that would lock the application out.
	unknownAccounts error
}

// commandLine returns the arguments that would start a node or an agent with the checked file. If the file is an
// agent's env file, or belongs to a packaged service, commandLine also replaces this process's environment with the
// variables of that start.
func (r *startCheck) commandLine(app *kong.Application) ([]string, error) {
	args, err := r.commandLineOfFile(app)
	if err == nil && r.service.IsPackaged() && !r.service.IsStaged() {
		r.start = packagedStartWith(r.file)
	}
	if r.start == nil {
		return args, err
	}
	r.envFile = r.start.envFile
	setEnvironment(r.start.variables)
	if r.file == precheck.NodeSettings && !slices.Contains(r.start.arguments, r.file) {
		r.log.Warn("the systemd unit does not name this file, so the unit's own arguments are checked")
	}
	return r.start.arguments, nil
}

func (r *startCheck) commandLineOfFile(app *kong.Application) ([]string, error) {
	if info, err := os.Stat(r.file); err == nil && !info.Mode().IsRegular() {
		return nil, errors.New("want a regular file")
	}
	data, err := text.ReadFile(r.file)
	if err != nil {
		return nil, err
	}
	if precheck.IsEnvFile(r.file, data) {
		r.envFile = r.file
		return []string{string(cli.AgentRole)}, r.replaceEnvironment(app, data)
	}
	lines, err := conf.Parse(data)
	return []string{string(cli.RoleOf(app, lines)), "--config", r.file}, err
}

// replaceEnvironment replaces this process's whole environment with the variables in data, the contents of an env file.
func (r *startCheck) replaceEnvironment(app *kong.Application, data []byte) error {
	variables, ignored, err := precheck.ParseEnvFile(data)
	if err != nil {
		return err
	}
	for _, line := range ignored {
		r.log.Warn("systemd ignores a line: write NAME=VALUE, without export or a BOM", "line", line)
	}
	setEnvironment(variables)
	for _, name := range cli.UnknownEnvironment(app, os.Environ()) {
		r.log.Warn("ignoring an unknown variable", "name", name)
	}
	return nil
}

// run checks the start with the command line args, and returns the subject for the success message, such as "The
// agent". It reads the settings twice: first to learn which user the service runs as, and again as that user.
func (r *startCheck) run(args []string) (what string, err error) {
	p, err := readStart(args)
	if err != nil {
		return "", err
	}
	dataDir := p.Serve.Dir
	if p.isAgent {
		dataDir = ""
	}
	r.sandbox, err = r.service.Sandbox(p.isAgent)
	if err != nil {
		r.log.Warn("not checked: whether systemd lets the service use its files", "error", err)
	}
	if err := r.service.Enter(dataDir); err != nil {
		return "", err
	}
	p, err = readStart(args)
	if err != nil {
		return "", err
	}
	if !r.service.IsStaged() {
		r.missing = r.missingSettings(p)
	} else if p.isAgent && r.lacksLocalUsers(p) {
		return "", install.ErrNoAccounts
	}
	accounts, _ := localUsersOf(p.localUsers()) // the steps of the start report an error in the syntax
	r.unknownAccounts = accounts.Check()
	if err := r.checkFilesVisible(p.flags); err != nil {
		return "", err
	}
	switch {
	case p.isAgent:
		return "The agent", r.agent(&p.Agent)
	case cli.HoldsNode(p.Serve.Dir):
		return "The node", r.node(&p.Serve.settings)
	}
	return "A new node, without data,", r.node(&p.Serve.settings)
}

// checkFilesVisible returns an error if a flag names a file that the start needs but that the systemd sandbox hides
// from the service.
func (r *startCheck) checkFilesVisible(flags []*kong.Flag) error {
	for _, flag := range flags {
		mayBeMissing := flag.Name == "acl-file" || flag.Name == "unix-socket"
		if flag.PlaceHolder != "FILE" || flag.Target.IsZero() || mayBeMissing {
			continue
		}
		if err := r.sandbox.CanSee(flag.Target.String()); err != nil {
			return fmt.Errorf("%s: %w", flag.Name, err)
		}
	}
	return nil
}

func readCommandLine(args []string) (*commands, []*kong.Flag, error) {
	p, err := readStart(args)
	return p.commands, p.flags, err
}

// parsed holds the settings of a node's or an agent's start, and where they come from.
type parsed struct {
	*commands
	isAgent  bool
	flags    []*kong.Flag
	readings *cli.Readings
}

func readStart(args []string) (p parsed, err error) {
	p.commands = new(commands)
	ctx, err := newParser(p.commands).Parse(args)
	if err != nil {
		return p, err
	}
	p.isAgent, p.flags = ctx.Command() == string(cli.AgentRole), ctx.Flags()
	p.readings, err = cli.Read(ctx, func(string) {}) // resolve prints the warnings
	if err != nil {
		return p, err
	}
	return p, resolve(ctx, p.commands)
}

func (p parsed) localUsers() []string {
	if p.isAgent {
		return p.Agent.LocalUsers
	}
	return p.Serve.LocalUsers
}

// readValues parses a command line as a start would, and returns the values of its string and list flags by name. It
// implements install.Reader.
func readValues(args []string) map[string]string {
	_, flags, _ := readCommandLine(args)
	values := map[string]string{}
	for _, flag := range flags {
		switch value := flag.Target.Interface().(type) {
		case string:
			values[flag.Name] = value
		case []string:
			values[flag.Name] = strings.Join(value, ",")
		}
	}
	return values
}
