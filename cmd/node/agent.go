package main

import (
	"os"
	"runtime"
	"strings"
	"time"

	"holdfast/cluster/agent"
	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/migrate"
	"holdfast/cmd/node/internal/proc"
	"holdfast/cmd/node/internal/systemd"
	"holdfast/cmd/node/internal/web"
	"holdfast/cmd/node/sidecar"
)

// agentCommand is "holdfast agent", which runs the sidecar proxy between an application and the nodes. See package
// agent.
type agentCommand struct {
	// An agent takes --config from HOLDFAST_AGENT_CONFIG, because in a shared environment HOLDFAST_CONFIG names a
	// node's file.
	cli.ClusterFlags `set:"configVariable=HOLDFAST_AGENT_CONFIG"`

	Listen          string `help:"Listen for the application at this address; 127.0.0.1 includes ::1. With none, clients have only --unix-socket. Default: ${default}." default:"127.0.0.1:6379" placeholder:"HOST:PORT|none"`
	UnixSocket      string `help:"Also listen at this Unix socket. It admits the accounts of --local-users, or with a group or a mode, whoever those let connect." placeholder:"FILE"`
	UnixSocketGroup string `help:"Give the Unix socket to this group, of which the agent must be a member. Default: none." placeholder:"NAME|GID"`
	UnixSocketMode  string `help:"Give the Unix socket these permissions; a client needs write permission. Default: 660 with a group, and otherwise 777." placeholder:"OCTAL"`
	// Announce is not read from HOLDFAST_ANNOUNCE: an agent that shares its environment with a node would send its
	// clients to that node.
	Announce    string `env:"HOLDFAST_AGENT_ANNOUNCE" help:"Announce this address to Sentinel and Cluster clients, as is needed behind NAT. Default: the address at which each client's connection arrives." placeholder:"HOST:PORT"`
	ClusterMode string `help:"With emulated, the agent looks like a Redis Cluster of one node, for clients in Cluster mode. The nodes need no setting. Default: ${default}." enum:"no,emulated" default:"no" placeholder:"no|emulated"`
	// SentinelListen is not read from HOLDFAST_SENTINEL_LISTEN: an agent that shares its environment with a node would
	// take the node's port.
	SentinelListen string `env:"HOLDFAST_AGENT_SENTINEL_LISTEN" help:"Also listen at this address as a Sentinel and nothing else, as Redis does at port 26379. StackExchange.Redis needs that for its Sentinel mode. Default: none." placeholder:"HOST:PORT"`
	// HTTP is not read from HOLDFAST_HTTP: the container image sets that variable for nodes, and an agent shares its
	// port space with the application.
	HTTP string `name:"http" env:"HOLDFAST_AGENT_HTTP" help:"Serve /healthz, /readyz and /metrics at this address. Default: none." placeholder:"HOST:PORT"`

	MigrateFrom string `aliases:"move-from" help:"Send all commands to this Redis until holdfast migrate switch. Name it as for holdfast migrate --from. Prefer the variable if it has a password." placeholder:"redis://[USER:PASSWORD@]HOST:PORT[/DB]"`
	cli.SourceTLS

	Nearest       string        `help:"With yes, the agent moves to the nearest node, or to the leader if they tie. With no, the agent keeps a node until it fails." enum:"yes,no" default:"yes"`
	ProtectedMode string        `help:"With yes, a client without a password has to be on this host, under an account of --local-users. With no, anybody gets the permissions of --user." enum:"yes,no" default:"yes"`
	LocalUsers    []string      `help:"Let these accounts of this host, such as the application's, use the agent's login, besides root and the agent's own. List names, numbers or @GROUP with commas, or give all or none. Default: none, but all in the container image." sep:"none" placeholder:"ACCOUNT"`
	CommitTimeout time.Duration `help:"Fail a command with CLUSTERDOWN or UNCERTAIN when it has waited this long for its outcome." default:"${commitTimeout}"`
	MaxClients    int           `help:"Admit at most this many clients, or fewer if the limit of open files is too low." default:"${maxClients}"`
	LogLevel      string        `help:"Log from this level up: debug, info, warn or error. The audit trail is logged at every level." default:"info" enum:"debug,info,warn,error"`
	LogFormat     string        `help:"Write the log as text or as json. With auto, a terminal gets text and anything else json." default:"auto" enum:"auto,text,json"`

	localUsersPlace cli.Place // where the operator adds an account to LocalUsers
}

func (agentCommand) Help() string {
	return `An agent runs as a sidecar, and the application connects to it as to a local Redis:

    holdfast agent --nodes a,b,c --local-users www-data

The agent stores no data. It proxies to the nearest node and fails over when that node
dies: the application's connections stay open, no command fails, and none runs twice.

--nodes is required. One node is enough, because the agent discovers the other members, and it waits
for nodes that are not up yet. If they require a password, set HOLDFAST_PASSWORD or --password-file,
which is reread for every connection.`
}

// agentHTTPConns is the connection limit of an agent's HTTP server (see web.NewServer). It fits into the file
// descriptors that proc.AgentDescriptors holds in reserve.
const agentHTTPConns = 8

func (a *agentCommand) Run() error {
	d := newDaemon(a.LogFormat, a.LogLevel)
	defer d.flush()
	store := systemd.Open(d.log)
	err := a.serve(d, store)
	if err != nil && systemd.IsManager() {
		store.Clear()
		// Make a failed run last at least a second. systemd restarts the agent almost at once, for the sake of waiting
		// clients, so quicker failures would soon exhaust the unit's start limit.
		time.Sleep(time.Until(d.started.Add(time.Second)))
	}
	return err
}

func (a *agentCommand) serve(d *daemon, store *systemd.Store) error {
	log := d.log
	setup, err := a.setUp(log)
	if err != nil {
		return configError{err}
	}
	files, err := proc.AgentDescriptors()
	if err != nil {
		return err
	}
	fitDescriptors(&setup.resp, files, log)
	setup.upstream.MaxConns = files.Upstream
	memory := limitAgentMemory(&setup.resp)
	if os.Getenv("GOMAXPROCS") == "" {
		// Use a single processor: a request passes through several goroutines, and waking a thread for each costs more
		// than the goroutines' work.
		runtime.GOMAXPROCS(1)
	}

	ports, err := a.listen(store, setup.socket, log)
	if err != nil {
		return err
	}
	defer ports.Close()
	listener := &sidecar.Link{}
	setup.upstream.Listener = listener
	setup.upstream.Port = uint16(setup.resp.Port)
	setup.upstream.Refused = listener.RefusedClients
	front := &frontCheck{link: listener}
	if a.UnixSocket != "" {
		front.watchSocket(a.UnixSocket)
	}
	setup.upstream.Unready = front.unready
	nodes, err := agent.Open(setup.upstream)
	if err != nil {
		return err
	}
	if a.MigrateFrom != "" {
		setup.relay.Cluster = sidecar.Upstream(nodes.User)
		setup.relay.Server = listener.Server
		relay := migrate.NewRelay(setup.relay)
		defer relay.Close()
		listener.Relay = relay
		front.relay.Store(relay)
	}
	server := listener.NewServer(setup.resp, nodes, log)
	go memory.follow(server, log)
	awaitLimits(nodes, log)
	attachClients(server, store, ports, log)
	httpServer := web.NewServer(web.AgentHandler(nodes.Health, server), log, agentHTTPConns)
	defer httpServer.Close()
	failed := ports.serve(server, httpServer)
	logLocalUsers(&setup.resp, log)
	log.Info("serving", "version", version, "clients", ports.clients.String(), "nodes", strings.Join(setup.upstream.Nodes, ","))
	err = d.wait(server.ShutdownAsked(), nil, failed)
	if err := drainClients(server, store, log); err != nil {
		log.Warn("drain timed out; closing the remaining clients", "error", err)
	}
	leaveCluster(nodes)
	return err
}
