package main

import (
	"cmp"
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
	"holdfast/resp"
)

// agentCommand runs an agent: see package agent.
type agentCommand struct {
	// Not HOLDFAST_CONFIG, which in a shared environment names the file of a node.
	cli.Reach `set:"configVariable=HOLDFAST_AGENT_CONFIG"`

	Listen     string `help:"Listen for the application at this address; 127.0.0.1 includes ::1. Default: ${default}." default:"127.0.0.1:6379" placeholder:"HOST:PORT"`
	UnixSocket string `help:"Also listen at this Unix socket, which is open to every local user who can enter its directory." placeholder:"FILE"`
	// Not HOLDFAST_ANNOUNCE: an agent that shares its environment with a node would send its clients there.
	Announce    string `env:"HOLDFAST_AGENT_ANNOUNCE" help:"Announce this address to Sentinel and Cluster clients, as is needed behind NAT. Default: the address at which each client's connection arrives." placeholder:"HOST:PORT"`
	ClusterMode string `help:"With emulated, the agent looks like a Redis Cluster of one node, for clients in Cluster mode. The nodes need no setting. Default: ${default}." enum:"no,emulated" default:"no" placeholder:"no|emulated"`
	// Not HOLDFAST_SENTINEL_LISTEN: an agent that shares its environment with a node would take that port.
	SentinelListen string `env:"HOLDFAST_AGENT_SENTINEL_LISTEN" help:"Also listen at this address as a Sentinel and nothing else, as Redis does at port 26379. StackExchange.Redis needs that for its Sentinel mode. Default: none." placeholder:"HOST:PORT"`
	// Not HOLDFAST_HTTP: the image sets that for nodes, and an agent shares its ports with the application.
	HTTP string `name:"http" env:"HOLDFAST_AGENT_HTTP" help:"Serve /healthz, /readyz and /metrics at this address. Default: none." placeholder:"HOST:PORT"`

	MigrateFrom string `aliases:"move-from" help:"Send all commands to this Redis until holdfast migrate switch. Name it as for holdfast migrate --from. Prefer the variable if it has a password." placeholder:"redis://[USER:PASSWORD@]HOST:PORT[/DB]"`
	cli.SourceTLS

	Nearest       string        `help:"With yes, the agent moves to the nearest node, or to the leader if they tie. With no, the agent keeps a node until it fails." enum:"yes,no" default:"yes"`
	ProtectedMode string        `help:"With yes, the agent refuses remote clients. With no, they get the permissions of --user without a password." enum:"yes,no" default:"yes"`
	CommitTimeout time.Duration `help:"Fail a command with CLUSTERDOWN or UNCERTAIN when it has waited this long for its outcome." default:"${commitTimeout}"`
	MaxClients    int           `help:"Admit at most this many clients, or fewer if the limit of open files is too low." default:"${maxClients}"`
	LogLevel      string        `help:"Log from this level up: debug, info, warn or error." default:"info" enum:"debug,info,warn,error"`
	LogFormat     string        `help:"Write the log as text or as json. With auto, a terminal gets text and anything else json." default:"auto" enum:"auto,text,json"`
}

func (agentCommand) Help() string {
	return `An agent runs as a sidecar, and the application connects to it as to a local Redis:

    holdfast agent --nodes a,b,c

The agent stores no data. It proxies to the nearest node and fails over when that node
dies: the application's connections stay open, no command fails, and none runs twice.

--nodes is required. One node is enough, because the agent discovers the other members, and it waits
for nodes that are not up yet. If they require a password, set HOLDFAST_PASSWORD or --password-file,
which is reread for every connection.`
}

// agentHTTPConns is small enough for the descriptors that proc.AgentDescriptors keeps back.
const agentHTTPConns = 8

func (a *agentCommand) Run() error {
	d := newDaemon(a.LogFormat, a.LogLevel)
	defer d.flush()
	store := systemd.Open(d.log)
	err := a.serve(d, store)
	if err != nil && systemd.IsManager() {
		store.Clear()
		// The unit restarts at once, for clients that wait. A start that fails must not use up its attempts at that pace.
		time.Sleep(time.Until(d.started.Add(time.Second)))
	}
	return err
}

func (a *agentCommand) serve(d *daemon, store *systemd.Store) error {
	log := d.log
	setup, err := a.setUp(log)
	if err != nil {
		return wrongSetting{err}
	}
	files, err := proc.AgentDescriptors()
	if err != nil {
		return err
	}
	fitDescriptors(&setup.resp, files, log)
	setup.upstream.MaxConns = files.Upstream
	limitAgentMemory(&setup.resp)
	if os.Getenv("GOMAXPROCS") == "" {
		// A request passes through several goroutines, and waking a thread for each costs more than their work.
		runtime.GOMAXPROCS(1)
	}

	ports, err := a.listen(store, log)
	if err != nil {
		return err
	}
	defer ports.Close()
	listener := &sidecar.Link{}
	setup.upstream.Listener = listener
	nodes, err := agent.Open(setup.upstream)
	if err != nil {
		return err
	}
	health := nodes.Health
	if a.MigrateFrom != "" {
		setup.relay.Cluster = sidecar.Upstream(nodes.User)
		setup.relay.Server = listener.Server
		relay := migrate.NewRelay(setup.relay)
		defer relay.Close()
		listener.Relay = relay
		health = func() agent.Health {
			h := nodes.Health()
			h.Err = cmp.Or(h.Err, relay.Ready())
			return h
		}
	}
	server := listener.NewServer(setup.resp, nodes, log)
	awaitLimits(nodes, log)
	attachClients(server, store, ports, log)
	httpServer := web.NewServer(web.AgentHandler(health, server), log, agentHTTPConns)
	defer httpServer.Close()
	failed := ports.serve(server, httpServer)
	log.Info("serving", "version", version, "clients", ports.clients.String(), "nodes", strings.Join(setup.upstream.Nodes, ","))
	err = d.wait(server.ShutdownAsked(), nil, failed)
	if err := drainClients(server, store, log); err != nil {
		log.Warn("drain timed out; closing the remaining clients", "error", err)
	}
	leaveCluster(nodes)
	return err
}

const (
	// agentBaseMemory, in bytes, is what a busy agent needs beside the backlogs of its clients.
	agentBaseMemory = 128 << 20

	// agentHeapTarget, in bytes, keeps an agent with full backlogs within 256 MB even if it has no memory limit.
	agentHeapTarget = 160 << 20
)

// limitAgentMemory keeps garbage and unfinished commands within the memory that the process can use. The largest command still fits.
func limitAgentMemory(c *resp.Config) {
	memory := proc.Memory().Bytes
	if memory > 0 {
		c.InflightBytes = min(c.InflightBytes, max(memory/2, 2*c.QueryBufferBytes))
		c.BacklogBytes = min(c.BacklogBytes, max(memory-agentBaseMemory, memory/8))
	}
	proc.LimitHeap(memory)
	proc.TargetHeap(agentHeapTarget)
	new(proc.GCTuner).Watch()
	go proc.Trim()
}
