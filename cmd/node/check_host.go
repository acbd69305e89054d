package main

import (
	"errors"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/precheck"
)

// packagedStart is how systemd starts one of the package's services on this host, with the operator's drop-ins.
type packagedStart struct {
	file      string // the file by which "holdfast check --config" names the service
	envFile   string
	arguments []string
	variables map[string]string
	isEnabled bool
}

func packagedNode() packagedStart {
	p := packagedStart{file: precheck.NodeSettings, envFile: precheck.NodeVariables}
	return p.of("holdfast.service", "serve", "--config", p.file)
}

func packagedAgent() packagedStart {
	p := packagedStart{file: precheck.AgentVariables, envFile: precheck.AgentVariables}
	return p.of("holdfast-agent.service", "agent")
}

// of completes p from the unit with this name. arguments are those of the unit as the package has it.
func (p packagedStart) of(name string, arguments ...string) packagedStart {
	unit, _ := precheck.ShowUnit(name) // the check of the sandbox reports the error
	p.variables = unit.Variables(p.envFile, filepath.Clean)
	p.arguments = unit.Arguments(p.variables)
	if p.arguments == nil {
		p.arguments = arguments
	}
	p.isEnabled = unit["UnitFileState"] == "enabled"
	return p
}

// packagedStartWith returns the start of the packaged service that reads file, or nil if none does.
func packagedStartWith(file string) *packagedStart {
	if file == precheck.NodeSettings {
		return new(packagedNode())
	}
	agent := packagedAgent()
	if file == agent.file || file == agent.variables["HOLDFAST_AGENT_CONFIG"] || slices.Contains(agent.arguments, file) {
		return &agent
	}
	return nil
}

// isConfigured reports whether the operator has put the service to use. Settings that cannot be read count as such.
func (p packagedStart) isConfigured() bool {
	setEnvironment(p.variables)
	c, err := readStart(p.arguments)
	switch {
	case err != nil:
		return true
	case c.isAgent:
		return len(c.Agent.Nodes) > 0
	}
	return p.isEnabled || cli.HoldsNode(c.Serve.Dir) || !maps.Equal(c.readings.Values(), cli.PackagedValues(p.file))
}

// checkHost checks each packaged service that is configured. Each check needs a process of its own, because it switches to
// the service's user.
func checkHost() error {
	if !precheck.ServiceOf(precheck.NodeSettings).IsPackaged() {
		return errors.New("name the file to check with --config")
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	configured := slices.DeleteFunc([]packagedStart{packagedNode(), packagedAgent()}, func(p packagedStart) bool { return !p.isConfigured() })
	if len(configured) == 0 {
		return errors.New("neither the node nor the agent is configured on this host; name another file to check with --config")
	}
	setEnvironment(nil)
	for _, p := range configured {
		check := exec.Command(self, "check", "--config", p.file)
		check.Args[0], check.Stdout, check.Stderr = os.Args[0], os.Stdout, os.Stderr
		if check.Run() != nil {
			err = errors.New("this host has failed the check")
		}
	}
	return err
}

// setEnvironment replaces this process's whole environment, because a service does not inherit the operator's variables.
func setEnvironment(variables map[string]string) {
	path := os.Getenv("PATH")
	os.Clearenv()
	os.Setenv("PATH", path) // for systemctl; no setting depends on it
	for name, value := range variables {
		os.Setenv(name, value) // cannot fail: package precheck returns only valid names and values
	}
}
