package cli

import (
	"slices"

	"github.com/alecthomas/kong"

	"holdfast/cmd/node/internal/conf"
)

// Role is the kind of a settings file, named by the command that runs with it.
type Role string

// The roles. A client's file is an agent's that has only the settings of Reach.
const (
	NodeRole  Role = "serve"
	AgentRole Role = "agent"
)

func flagsOfRole(app *kong.Application, role Role) []*kong.Flag {
	if command := childOf(app.Node, string(role)); command != nil {
		return command.Flags
	}
	return nil
}

// RoleOf judges a file by the role that knows more of its lines, so that a single wrong line is reported as such.
func RoleOf(app *kong.Application, lines []conf.Line) Role {
	known := func(role Role) (count int) {
		for _, line := range lines {
			if settingNamed(line.Name, flagsOfRole(app, role)) != nil {
				count++
			}
		}
		return count
	}
	hasNodes := slices.ContainsFunc(lines, isNodesLine)
	if lead := known(AgentRole) - known(NodeRole); lead > 0 || lead == 0 && hasNodes {
		return AgentRole
	}
	return NodeRole
}

func isNodesLine(line conf.Line) bool { return line.Name == "nodes" }

// reachSettings are the lines that a tool takes from an agent's file. Others, such as http, mean something else to a tool.
var reachSettings = []string{"nodes", "user", "password", "password-file", "tls", "tls-ca", "tls-cert", "tls-key"}

// serves reports whether a file's line counts for the flag of the same name of a command.
func (f settingsFile) serves(command, name string) bool {
	return f.role != AgentRole || command == string(AgentRole) || slices.Contains(reachSettings, name)
}
