package cli

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// TemplateCommand is "holdfast template". It prints the sample settings files and the man page that the Linux packages
// ship.
type TemplateCommand struct {
	Role string `arg:"" enum:"node,agent,man" help:"With node, print a file for --config. With agent, print a file of environment variables. With man, print the man page."`
}

func (t *TemplateCommand) Run(ctx *kong.Context) error {
	if t.Role == "man" {
		_, err := fmt.Print(ManPage(ctx.Model))
		return err
	}
	_, err := fmt.Print(SettingsTemplate(ctx.Model, t.Role))
	return err
}

const nodePreface = `## The settings of a Holdfast node: NAME VALUE, quoted as in redis.conf. A change needs a restart.
##
## Unchanged, this file runs a single node for root and the accounts in local-users.
## "holdfast init" writes the files for a cluster. To do that by hand, set id, listen, join, secret
## and requirepass BEFORE the first start: a node without join bootstraps its own cluster.
## Only the id differs between the hosts. "openssl rand -base64 24" makes a secret.
## "holdfast check --config FILE" tells whether the node can start with this file.
`

const agentPreface = `## The environment of a Holdfast agent: NAME=VALUE. A change needs a restart.
##
## Set HOLDFAST_NODES, HOLDFAST_PASSWORD if the nodes have one, and HOLDFAST_LOCAL_USERS to the
## application's account. The service may create a Unix socket in /run/holdfast-agent.
`

// nodeEssentials and agentEssentials name the settings that a deployment has to change. The sample settings files list
// them first.
var (
	nodeEssentials  = []string{"id", "listen", "http", "join", "secret", "requirepass"}
	agentEssentials = []string{"nodes", "user", "password", "tls", "tls-ca", LocalUsers}
)

// packaged holds, by flag name, the values that a node's sample settings file sets because the flag's default does not
// suit a system service.
var packaged = map[string]string{"dir": "/var/lib/holdfast", "http": "127.0.0.1:8080"}

// PackagedValues returns what Readings.Values returns for a node that reads its unchanged sample settings from file.
func PackagedValues(file string) map[string]string {
	values := maps.Clone(packaged)
	values["config"] = file
	return values
}

// SettingsTemplate returns the sample settings file for role, "node" or "agent". Each setting follows its help text,
// and is commented out with its default or placeholder.
func SettingsTemplate(app *kong.Application, role string) string {
	if role == "agent" {
		return agentPreface + listSettings(flagsOfRole(app, AgentRole), agentEssentials, agentLine)
	}
	return nodePreface + listSettings(flagsOfRole(app, NodeRole), nodeEssentials, nodeLine)
}

func listSettings(flags []*kong.Flag, essentials []string, line func(*kong.Flag) string) string {
	var b strings.Builder
	heading := ""
	write := func(under string, flag *kong.Flag) {
		if under != heading {
			heading = under
			fmt.Fprintf(&b, "\n######## %s\n", heading)
		}
		fmt.Fprintf(&b, "\n%s%s\n", comment(flag.Help), line(flag))
	}
	for _, name := range essentials {
		write("Set these for a cluster; all below them are optional", settingNamed(name, flags))
	}
	for _, flag := range flags {
		switch {
		case flag.Hidden, flag.Name == "config", len(flag.Envs) == 0, slices.Contains(essentials, flag.Name):
		case flag.Group != nil:
			write(flag.Group.Title, flag)
		default:
			write("Other settings", flag)
		}
	}
	return b.String()
}

func nodeLine(flag *kong.Flag) string {
	if value, ok := packaged[flag.Name]; ok {
		return flag.Name + " " + value
	}
	return "#" + flag.Name + " " + sampleValue(flag)
}

func agentLine(flag *kong.Flag) string { return "#" + flag.Envs[0] + "=" + sampleValue(flag) }

func sampleValue(flag *kong.Flag) string {
	if flag.IsBool() {
		return cmp.Or(flag.Default, "no")
	}
	return cmp.Or(flag.Default, flag.FormatPlaceHolder())
}

// comment wraps text into "##" comment lines of at most 100 columns, for a sample settings file.
func comment(text string) (lines string) {
	line := "##"
	for word := range strings.FieldsSeq(text) {
		if len(line)+1+len(word) > 100 {
			lines += line + "\n"
			line = "##"
		}
		line += " " + word
	}
	return lines + line + "\n"
}
