package cli

import (
	"cmp"
	"os"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// ignore warns that a flag's value has no effect. It is silent if no source sets the flag, and warns only once of each.
func (rs *Readings) ignore(name, why string) {
	if rs == nil { // the Reach of a caller that has no command line
		return
	}
	r := rs.of(name)
	if r == nil || r.source == nowhere || r.isIgnored {
		return
	}
	r.isIgnored = true
	rs.warnIgnoring(cmp.Or(r.origin, "--"+name), why)
}

func (rs *Readings) warnIgnoring(origin, why string) {
	rs.warn("holdfast: ignoring " + origin + ", because " + why + "\n")
}

// warnOfOtherVariables names the variables that set a flag of the same name in other commands, but not in this one. UnknownEnvironment
// has those that no command reads.
func (rs *Readings) warnOfOtherVariables() {
	for _, r := range rs.all {
		name := variableOf(r.flag.Name)
		isRead := func(flag *kong.Flag) bool { return slices.Contains(flag.Envs, name) }
		if r.source != nowhere || isEmpty(os.Getenv(name)) || isRead(r.flag) || isImageHTTP(name) {
			continue
		}
		if slices.ContainsFunc(flagsOf(rs.ctx.Model.Node), isRead) {
			sources := append([]string{"--" + r.flag.Name}, r.flag.Envs...)
			rs.warnIgnoring(name, "this command takes only "+strings.Join(sources, " or "))
		}
	}
}

// warnOfAgentLines names the lines of an agent's file that a tool does not take, although it has such a flag. The line http is left
// out, because it is the agent's own address and no setting of the tool.
func (rs *Readings) warnOfAgentLines() {
	for _, r := range rs.all {
		name := r.flag.Name
		isDropped := rs.file.has(name) && !rs.file.serves(rs.ctx.Command(), name)
		if isDropped && r.source == nowhere && name != "http" {
			rs.warnIgnoring(rs.file.lines[name].origin, "a tool takes only the connection settings from an agent's file; give --"+name)
		}
	}
}

// WithoutTLS warns of the settings for TLS, for a tool that connects without it. A node's file and variables are left out, since
// they have these settings for the node itself.
func (r *Reach) WithoutTLS() {
	if r.TLS && r.sources["tls"] == variable {
		r.readings.ignore("tls", "it applies only to --nodes; for this address, give --tls")
	}
	for _, name := range []string{"tls-ca", "tls-cert", "tls-key"} {
		isForTool := r.sources[name] == commandLine || len(r.Nodes) > 0 && !r.local.isNode
		if isForTool && r.sources[name] > r.sources["tls"] {
			r.readings.ignore(name, "the connection has no TLS without --tls")
		}
	}
}
