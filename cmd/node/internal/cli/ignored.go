package cli

import (
	"cmp"
	"os"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// ignore warns that the flag with the given name has no effect. why is the reason, as a clause that follows "because".
// It does nothing if the flag is unset, and warns only once per flag.
func (rs *Readings) ignore(name, why string) {
	if rs == nil { // a ClusterFlags that was built in code, not parsed, has no Readings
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

// warnOfOtherVariables warns of each environment variable that sets a flag of the same name in other subcommands, but
// that this subcommand does not read. UnknownEnvironment covers the variables that no subcommand reads.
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

// warnOfAgentLines warns of each line in an agent's settings file that a tool ignores although the tool has a flag of
// that name. The setting "http" gets no warning, because it is the agent's own address and not meant for the tool.
func (rs *Readings) warnOfAgentLines() {
	for _, r := range rs.all {
		name := r.flag.Name
		isDropped := rs.file.has(name) && !rs.file.appliesTo(rs.ctx.Command(), name)
		if isDropped && r.source == nowhere && name != "http" {
			rs.warnIgnoring(rs.file.lines[name].origin, "a tool takes only the connection settings from an agent's file; give --"+name)
		}
	}
}

// WithoutTLS warns that the TLS settings have no effect; a tool calls it when it connects without --tls. Certificate
// settings from a node's file or environment get no warning, since they are meant for the node itself.
func (r *ClusterFlags) WithoutTLS() {
	if r.TLS && r.sources["tls"] == variable {
		r.readings.ignore("tls", "it applies only to --nodes; for this address, give --tls")
	}
	for _, name := range []string{"tls-ca", "tls-cert", "tls-key"} {
		isForTool := r.sources[name] == commandLine || len(r.Nodes) > 0 && !r.local.isNode
		if isForTool && r.sources[name] > r.sources["tls"] {
			r.readings.ignore(name, "the connection uses no certificates without --tls")
		}
	}
}
