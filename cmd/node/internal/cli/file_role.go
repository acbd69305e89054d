package cli

import (
	"slices"

	"github.com/alecthomas/kong"

	"holdfast/cmd/node/internal/conf"
)

// Role says whether a settings file is a node's or an agent's. Its value is the name of the subcommand that runs with
// the file.
type Role string

// The roles of settings files. A file meant only for the tools counts as an agent's file that has just the settings of
// ClusterFlags.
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

// RoleOf guesses whether lines come from a node's or an agent's settings file. It picks the role that recognizes more
// of the lines, so that a single wrong line does not change the role. In a tie, the file is an agent's if it sets
// "nodes", and otherwise a node's.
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

// connectionSettings are the only settings that a tool takes from an agent's file. Other settings, such as http, mean
// something different to a tool.
var connectionSettings = []string{"nodes", "user", "password", "password-file", "tls", "tls-ca", "tls-cert", "tls-key"}

// appliesTo reports whether the file's setting name applies to the flag of that name in the given subcommand. Tools
// take only connectionSettings from an agent's file.
func (f settingsFile) appliesTo(command, name string) bool {
	return f.role != AgentRole || command == string(AgentRole) || slices.Contains(connectionSettings, name)
}
