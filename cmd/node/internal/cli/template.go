package cli

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/alecthomas/kong"
)

// TemplateCommand prints the settings files of the packages.
type TemplateCommand struct {
	Role string `arg:"" enum:"node,agent" help:"With node, print a file for --config. With agent, print a file of environment variables."`
}

func (t *TemplateCommand) Run(ctx *kong.Context) error {
	_, err := fmt.Print(SettingsTemplate(ctx.Model, t.Role))
	return err
}

const nodePreface = `## The settings of a Holdfast node: NAME VALUE, quoted as in redis.conf. A change needs a restart.
##
## Unchanged, this file runs a single node for this host alone. For a cluster, set id, listen, join,
## secret and requirepass BEFORE the first start: a node without join founds a cluster of its own.
## Only the id differs between the hosts. "openssl rand -base64 24" makes a secret.
`

const agentPreface = `## The environment of a Holdfast agent: NAME=VALUE. A change needs a restart.
##
## Set HOLDFAST_NODES, and HOLDFAST_PASSWORD if the nodes have one. The service may create a Unix
## socket in /run/holdfast-agent.
`

// SettingsTemplate has every setting under its help, commented out with its default or placeholder.
func SettingsTemplate(app *kong.Application, role string) string {
	var b strings.Builder
	command, preface := app.DefaultCmd, nodePreface
	active := map[string]string{"dir": "/var/lib/holdfast", "http": "127.0.0.1:8080"}
	if role == "agent" {
		command = childOf(app.Node, role)
		preface, active = agentPreface, nil
	}
	b.WriteString(preface)
	group := ""
	for _, flag := range command.Flags {
		if flag.Hidden || flag.Name == "config" || len(flag.Envs) == 0 {
			continue
		}
		if flag.Group != nil && flag.Group.Title != group {
			group = flag.Group.Title
			fmt.Fprintf(&b, "\n######## %s\n", group)
		}
		line := flag.Name + " "
		if role == "agent" {
			line = flag.Envs[0] + "="
		}
		switch {
		case active[flag.Name] != "":
			line += active[flag.Name]
		case flag.IsBool():
			line = "#" + line + cmp.Or(flag.Default, "no")
		default:
			line = "#" + line + cmp.Or(flag.Default, flag.FormatPlaceHolder())
		}
		fmt.Fprintf(&b, "\n%s%s\n", comment(flag.Help), line)
	}
	return b.String()
}

// comment wraps a text into lines of at most 100 columns.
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
