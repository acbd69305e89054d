package main

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/alecthomas/kong"

	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/conf"
	"holdfast/cmd/node/internal/precheck"
	"holdfast/resp/text"
)

// checkCommand is "holdfast check". It performs those steps of a node's or an agent's startup that change nothing, to
// predict whether the start will succeed.
type checkCommand struct {
	Config string `unread:"" help:"Check this file: a node's settings, an agent's settings, or an agent's variables." placeholder:"FILE"`
}

func (checkCommand) Help() string {
	return `The command reads the settings and the files that they name as at startup, and inspects the data
directory and the ports. It changes nothing and logs in to no other node, so run it before a restart:

    sudo holdfast check --config /etc/holdfast/holdfast.conf

Run by root, it checks as the service's user: holdfast for a file in /etc/holdfast, and otherwise the
owner of the node's data. The exit status is 1 if the start would fail. Warnings leave it 0.`
}

func (c *checkCommand) Run(ctx *kong.Context) error {
	if c.Config == "" {
		return errors.New("name the file to check with --config")
	}
	file, err := filepath.Abs(c.Config)
	if err != nil {
		return err
	}
	log, queue := newLogger(os.Stderr, "text", "warn")
	defer queue.Flush(exitFlushTimeout)
	r := startCheck{file: file, service: precheck.ServiceOf(file), log: log}
	args, err := r.commandLine(ctx.Model)
	if err != nil {
		return fmt.Errorf("--config: %w", err)
	}
	what, err := r.run(args)
	if err != nil {
		return fmt.Errorf("the start would fail (checked as the user %s): %w", precheck.UserName(), err)
	}
	queue.Flush(exitFlushTimeout)
	fmt.Printf("%s can start with %s (checked as the user %s).\n", what, c.Config, precheck.UserName())
	return nil
}

// startCheck holds the state of one run of "holdfast check".
type startCheck struct {
	file    string // absolute path of the file that is checked
	service precheck.Service
	sandbox precheck.Sandbox
	log     *slog.Logger
}

// commandLine returns the arguments that would start a node or an agent with the checked file. If the file is an
// agent's env file rather than a settings file, commandLine also replaces this process's environment with the file's
// variables.
func (r startCheck) commandLine(app *kong.Application) ([]string, error) {
	if info, err := os.Stat(r.file); err == nil && !info.Mode().IsRegular() {
		return nil, errors.New("want a regular file")
	}
	data, err := text.ReadFile(r.file)
	if err != nil {
		return nil, err
	}
	if precheck.IsEnvFile(r.file, data) {
		return []string{string(cli.AgentRole)}, r.replaceEnvironment(app, data)
	}
	lines, err := conf.Parse(data)
	return []string{string(cli.RoleOf(app, lines)), "--config", r.file}, err
}

// replaceEnvironment replaces this process's whole environment with the variables in data, the contents of an env file,
// because the service does not inherit the operator's variables.
func (r startCheck) replaceEnvironment(app *kong.Application, data []byte) error {
	variables, ignored, err := precheck.ParseEnvFile(data)
	if err != nil {
		return err
	}
	for _, line := range ignored {
		r.log.Warn("systemd ignores a line: write NAME=VALUE, without export or a BOM", "line", line)
	}
	path := os.Getenv("PATH")
	os.Clearenv()
	os.Setenv("PATH", path) // for systemctl; no setting depends on it
	for name, value := range variables {
		os.Setenv(name, value) // cannot fail: ParseEnvFile returns only valid names and values
	}
	for _, name := range cli.UnknownEnvironment(app, os.Environ()) {
		r.log.Warn("ignoring an unknown variable", "name", name)
	}
	return nil
}

// run checks the start with the command line args, and returns the subject for the success message, such as "The
// agent". It reads the settings twice: first to learn which user the service runs as, and again as that user.
func (r startCheck) run(args []string) (what string, err error) {
	c, _, err := readCommandLine(args)
	if err != nil {
		return "", err
	}
	isAgent := args[0] == string(cli.AgentRole)
	dataDir := c.Serve.Dir
	if isAgent {
		dataDir = ""
	}
	r.sandbox, err = r.service.Sandbox(isAgent)
	if err != nil {
		r.log.Warn("not checked: whether systemd lets the service use its files", "error", err)
	}
	if err := r.service.Enter(dataDir); err != nil {
		return "", err
	}
	c, flags, err := readCommandLine(args)
	if err == nil {
		err = r.checkFilesVisible(flags)
	}
	switch {
	case err != nil:
		return "", err
	case isAgent:
		return "The agent", r.agent(&c.Agent)
	case cli.HoldsNode(c.Serve.Dir):
		return "The node", r.node(&c.Serve.settings)
	}
	return "A new node, without data,", r.node(&c.Serve.settings)
}

// checkFilesVisible returns an error if a flag names a file that the start needs but that the systemd sandbox hides
// from the service.
func (r startCheck) checkFilesVisible(flags []*kong.Flag) error {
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
	c := new(commands)
	ctx, err := newParser(c).Parse(args)
	if err != nil {
		return nil, nil, err
	}
	return c, ctx.Flags(), resolve(ctx, c)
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
