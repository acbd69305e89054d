package cli

import (
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/alecthomas/kong"

	"holdfast/cmd/node/internal/flagvalue"
	"holdfast/cmd/node/internal/keycopy"
	"holdfast/cmd/node/internal/portkind"
	"holdfast/resp/text"
)

// ClusterFlags holds the flags with which every tool, and the agent, connects to a cluster. A subcommand embeds it as
// an anonymous field, so that Readings.Apply finds it, and then calls Resolve.
type ClusterFlags struct {
	Config       string   `env:"${configVariable=HOLDFAST_CONFIG}" help:"Read settings from this file, which has one NAME VALUE per line. A tool also takes an agent's file, or on its host a node's." placeholder:"FILE"`
	Nodes        []string `help:"Connect to the nodes at these client addresses. The port defaults to 6379." sep:"none" placeholder:"HOST[:PORT]"`
	User         string   `help:"Log in as this ACL user. Default: ${default}." default:"default" placeholder:"NAME"`
	Password     string   `help:"Log in with this password. Prefer the variable or a file, because flags are visible in the process list." placeholder:"PASSWORD"`
	PasswordFile string   `help:"Read the password from this file." placeholder:"FILE"`
	TLS          bool     `name:"tls" help:"Require TLS, and verify the nodes' certificates. Without it, links to nodes are encrypted but not verified."`
	ClientTLS

	readings *Readings
	sources  map[string]source // where each flag of the subcommand got its value, by flag name
	local    localProcess
	used     []portkind.Port // the ports that Run probes if the subcommand fails: see WillUse
	release  string          // the release of this binary, which Run sets
	isWarned bool            // CompareRelease has printed its warning
}

const (
	defaultUser = "default"
	defaultPort = 6379
	defaultNode = "127.0.0.1:6379"
)

// Cluster holds the resolved addresses, credentials and TLS configuration for connecting to a cluster.
// ClusterFlags.Resolve returns it.
type Cluster struct {
	Nodes    []string    // the nodes' client addresses as HOST:PORT; at least one
	User     string      // the ACL user; "" for the default user
	Password string      // "" if there is no password
	TLS      *tls.Config // TLS is nil if nodes are not verified. If it has no ServerName, the dialer uses the node's host name, as tls.Dial does.
}

// Server converts c to a keycopy.Server, which can connect to the nodes and log in.
func (c Cluster) Server() keycopy.Server {
	server := keycopy.Server{TLS: c.TLS}
	for _, address := range c.Nodes {
		server.URLs = append(server.URLs, flagvalue.URL{Address: address, TLS: c.TLS != nil, User: c.User, Password: c.Password, DB: -1})
	}
	return server
}

// NamesCluster reports whether --nodes or --config is set. Without either, Resolve returns 127.0.0.1:6379.
func (r *ClusterFlags) NamesCluster() bool { return len(r.Nodes) > 0 || r.Config != "" }

// LacksAddress reports whether the user has named no server at all, through --nodes, --config or the tool's own address
// flag. flag is that flag's name, such as "to". A flag that is given with an empty value counts as naming a server.
func (r *ClusterFlags) LacksAddress(flag string) bool {
	return max(r.sources["nodes"], r.sources["config"], r.sources[flag]) == nowhere && !r.NamesCluster()
}

// IsImplied reports whether a tool takes its server from the variable or the default of its own address flag.
func (r *ClusterFlags) IsImplied(flag string) bool {
	return r.sources[flag] != commandLine && !r.NamesCluster()
}

// Resolve returns the cluster that the flags describe, and reads the password and TLS files that they name. If --config
// is a node's settings file, the result is that one node, unless the command line has --nodes.
func (r *ClusterFlags) Resolve() (c Cluster, err error) {
	c.User, c.Password, err = r.Login()
	if err != nil {
		return c, err
	}
	if r.local.isNode && r.sources["nodes"] != commandLine {
		r.readings.ignore("nodes", standsForNode)
		return r.atLocalNode(c)
	}
	c.Nodes, err = r.Addresses()
	switch {
	case err != nil:
		return c, err
	case len(c.Nodes) == 0 && r.sources["nodes"] != nowhere: // --nodes is empty, for example from an unset shell variable
		return c, errors.New("nodes: want at least one address")
	case len(c.Nodes) == 0:
		c.Nodes = []string{defaultNode}
	}
	switch {
	case r.TLS, r.local.certificate != "" && r.sources["tls"] == nowhere:
		c.TLS, err = r.Secure()
	case r.sources["tls-ca"] == commandLine && r.sources["tls"] == nowhere && len(r.Nodes) > 0:
		err = errors.New("--tls-ca needs --tls: without it, the nodes would not be verified")
	default:
		r.WithoutTLS()
	}
	return c, err
}

// Addresses returns the entries of --nodes as HOST:PORT, with 6379 as the default port.
func (r *ClusterFlags) Addresses() ([]string, error) {
	return flagvalue.Addresses(r.Nodes, defaultPort)
}

// Login returns the credentials with which a tool logs in. The default ACL user is returned as "", and its password
// falls back to the local node's setting requirepass.
func (r *ClusterFlags) Login() (user, password string, err error) {
	password, err = r.ReadPassword()
	if err != nil && !errors.As(err, new(*text.Error)) {
		return "", "", err
	}
	if r.User != defaultUser && r.User != "" {
		return r.User, password, nil
	}
	if password == "" {
		password = r.local.requirepass
	}
	return "", password, nil
}

// YieldUser moves the --user of the command line to a list, for a tool in which that flag can also name an application's user.
// It reports whether there was one. From then on, the tool logs in as if the flag had not been given.
func (r *ClusterFlags) YieldUser(to *[]string) bool {
	if r.sources["user"] != commandLine || r.User == defaultUser || r.User == "" {
		return false
	}
	args := r.readings.ctx.Args // kong keeps only the last value of a repeated flag
	for i, arg := range args {
		if id, hasValue := strings.CutPrefix(arg, "--user="); hasValue {
			*to = append(*to, id)
		} else if arg == "--user" {
			*to = append(*to, args[i+1:min(i+2, len(args))]...)
		}
	}
	r.readings.warn("holdfast: --user does not log in as an ACL user here, so it is taken for --user-id\n")
	r.User, r.sources["user"] = os.Getenv("HOLDFAST_USER"), nowhere
	if r.User == "" && r.readings.file.appliesTo(r.readings.ctx.Command(), "user") {
		r.User = r.readings.file.lines["user"].value
	}
	return true
}

// IsLoginRefusal reports whether an error says that a server has refused or demanded a login.
func IsLoginRefusal(err error) bool {
	return err != nil && (strings.Contains(err.Error(), "WRONGPASS") || strings.Contains(err.Error(), "AUTH"))
}

// ReadPassword returns --password or the contents of --password-file, whichever comes from the source with higher
// precedence. If the file is not text, it returns the file's bytes as the password together with a *text.Error.
func (r *ClusterFlags) ReadPassword() (password string, err error) {
	lead := r.sources["password"] - r.sources["password-file"]
	switch {
	case r.PasswordFile == "", r.Password != "" && lead > 0:
		return r.Password, nil
	case r.Password != "" && lead == 0:
		return "", errors.New("give --password or --password-file, not both")
	}
	data, err := text.ReadFile(r.PasswordFile)
	if err == nil {
		password, err = ParsePassword(data)
	}
	if err != nil {
		err = fmt.Errorf("password-file: %w", WithoutPath(err))
	}
	return password, err
}

// Prefers reports whether a tool should use its own address flag, such as --to, instead of --nodes. That is the case if
// the flag is set, unless the command line names nodes, directly or through --config. Giving both flags on the command
// line is an error. --from wins over a cluster only on the command line, because its variable also names the source of
// imports and migrations.
func (r *ClusterFlags) Prefers(flag string) (bool, error) {
	own, nodes := r.sources[flag], r.sources["nodes"]
	if own == commandLine && nodes == commandLine {
		return false, fmt.Errorf("give --nodes or --%s, not both", flag)
	}
	namesNodes := nodes == commandLine || nodes != nowhere && !r.local.isNode && r.sources["config"] == commandLine
	prefersOwn := own == commandLine || own != nowhere && !namesNodes
	switch {
	case flag == "from" && own != commandLine && r.NamesCluster():
		r.readings.ignore(flag, "a cluster is named too, and this is usually the source of a migration; to use it, give --from")
		return false, nil
	case prefersOwn && (nodes >= own || own != commandLine):
		r.readings.ignore("nodes", "the setting "+flag+" names a server; to use the nodes, give --nodes")
	case !prefersOwn && own > nodes:
		r.readings.ignore(flag, "the file of --config names nodes; to use this server, give --"+flag)
	}
	return prefersOwn, nil
}

// IgnoreNodesVariable discards, with a warning, a --nodes value that comes from the environment. A subcommand calls it
// when it must reach this host's own node, because HOLDFAST_NODES may list other nodes for an agent on the same host.
func (r *ClusterFlags) IgnoreNodesVariable() {
	if r.sources["nodes"] == variable {
		r.readings.ignore("nodes", "without an id the command is about the node of this host")
		r.Nodes, r.sources["nodes"] = nil, nowhere
	}
}

// CheckArgument returns an error if the command line has --nodes. A tool calls it when a positional argument already
// names a server.
func (r *ClusterFlags) CheckArgument() error {
	if r.sources["nodes"] == commandLine {
		return errors.New("give --nodes or an address as the argument, not both")
	}
	return nil
}

// OverrideByArgument warns that flag is ignored if it is on the command line. A tool calls it when a positional
// argument takes that flag's place.
func (r *ClusterFlags) OverrideByArgument(flag string) {
	if r.sources[flag] == commandLine {
		r.readings.ignore(flag, "the argument takes its place")
	}
}

// AddsTLS reports whether the setting tls also applies to address, which comes from a tool's own flag or argument
// rather than from --nodes. --tls on the command line always applies. A tls line in the settings file applies unless
// the address has a URL scheme. HOLDFAST_TLS counts only when it overrides such a line, because otherwise it may be
// meant for an agent in the same environment.
func (r *ClusterFlags) AddsTLS(address string) bool {
	hasScheme := strings.Contains(address, "://")
	return r.TLS && (r.sources["tls"] == commandLine || r.readings.file.has("tls") && !hasScheme)
}

func (r *ClusterFlags) clusterFlags() *ClusterFlags { return r }

// clusterFlagsOf returns the ClusterFlags that the parsed subcommand or one of its parents embeds, or nil.
func clusterFlagsOf(ctx *kong.Context) *ClusterFlags {
	for command := ctx.Selected(); command != nil; command = command.Parent {
		if r, ok := command.Target.Addr().Interface().(interface{ clusterFlags() *ClusterFlags }); ok {
			return r.clusterFlags()
		}
	}
	return nil
}

func (r *ClusterFlags) complete(rs *Readings) (err error) {
	r.readings = rs
	r.sources = map[string]source{}
	for _, reading := range rs.all {
		r.sources[reading.flag.Name] = reading.source
	}
	r.local, err = rs.localProcess()
	return err
}
