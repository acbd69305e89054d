package cli

import (
	"slices"

	"github.com/alecthomas/kong"
)

// connectionFlags names the flags that most tools share: those of ClusterFlags, and the address of the HTTP API.
var connectionFlags = []string{"config", "nodes", "http", "user", "password", "password-file", "tls", "tls-ca", "tls-cert", "tls-key"}

// printHelp is kong's help, with a tool's connection flags under a heading of their own, after the tool's own flags. They
// belong to that group only here, because other code takes a flag's group for a section of a settings file.
func printHelp(options kong.HelpOptions, ctx *kong.Context) error {
	if clusterFlagsOf(ctx) == nil || ctx.Selected().Name == "agent" { // the nodes are an agent's main setting
		return kong.DefaultHelpPrinter(options, ctx)
	}
	connection := &kong.Group{Key: "connection", Title: "Connection flags:"}
	for _, flag := range ctx.Flags() {
		if flag.Group == nil && slices.Contains(connectionFlags, flag.Name) {
			flag.Group = connection
			defer func() { flag.Group = nil }()
		}
	}
	// Kong prints the groups in the order of their first flags.
	command, declared := ctx.Selected(), ctx.Selected().Flags
	isShared := func(flag *kong.Flag) bool { return flag.Group == connection }
	isOwn := func(flag *kong.Flag) bool { return !isShared(flag) }
	command.Flags = append(slices.DeleteFunc(slices.Clone(declared), isShared), slices.DeleteFunc(slices.Clone(declared), isOwn)...)
	defer func() { command.Flags = declared }()
	return kong.DefaultHelpPrinter(options, ctx)
}
