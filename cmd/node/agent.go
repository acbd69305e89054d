package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"time"

	"holdfast/cluster/agent"
	"holdfast/cluster/socket"
	"holdfast/cmd/node/internal/certs"
	"holdfast/cmd/node/internal/move"
	"holdfast/cmd/node/internal/proc"
	"holdfast/cmd/node/internal/typed"
	"holdfast/cmd/node/internal/web"
	"holdfast/fsm"
	"holdfast/resp"
	"holdfast/resp/text"
)

// agentCommand runs an agent: see package agent.
type agentCommand struct {
	Nodes      []string `help:"Client addresses of one or more nodes; the agent discovers the other members from them. Required." sep:"none" placeholder:"HOST[:PORT]"`
	Listen     string   `help:"Listen address for the application. Default: ${default}." default:"127.0.0.1:6379" placeholder:"HOST:PORT"`
	UnixSocket string   `help:"Unix socket for the application, open to every local user who can enter its directory." placeholder:"FILE"`
	// Not HOLDFAST_HTTP: the image sets that for nodes, and an agent shares its ports with the application.
	HTTP string `name:"http" env:"HOLDFAST_AGENT_HTTP" help:"Listen address for /healthz, /readyz and /metrics. Default: none." placeholder:"HOST:PORT"`

	User         string `help:"ACL user that the agent authenticates as. Default: ${default}." default:"default" placeholder:"NAME"`
	Password     string `help:"Password of --user. Prefer the variable or a file, because flags are visible in the process list." placeholder:"PASSWORD"`
	PasswordFile string `help:"File with the password, reread for every connection to a node." placeholder:"FILE"`
	TLS          bool   `name:"tls" help:"Connect to the nodes with TLS."`
	clientTLS

	MoveFrom string `help:"An old Redis that gets all commands until holdfast migrate switch; rediss:// for TLS. Prefer the variable if it has a password." placeholder:"redis://[USER:PASSWORD@]HOST:PORT"`
	sourceTLS

	ProtectedMode string        `help:"Refuse non-loopback clients, which would otherwise get the rights of --user without a password: yes or no." enum:"yes,no" default:"yes"`
	CommitTimeout time.Duration `help:"How long a command waits for its outcome before it fails with CLUSTERDOWN or UNCERTAIN." default:"${commitTimeout}"`
	MaxClients    int           `help:"Maximum number of clients; lowered to fit the limit of open files." default:"${maxClients}"`
	LogLevel      string        `help:"Minimum log level: debug, info, warn or error." default:"info" enum:"debug,info,warn,error"`
	LogFormat     string        `help:"Log format: text, json, or auto (text on a terminal, otherwise json)." default:"auto" enum:"auto,text,json"`

	listenOfImage bool // Listen is not the operator's choice: see imageListen
}

func (agentCommand) Help() string {
	return `An agent runs as a sidecar, and the application connects to it as to a local Redis:

    holdfast agent --nodes a,b,c

The agent stores no data. It proxies to one node of its cluster and fails over when that node
dies: the application's connections stay open, no command fails, and none runs twice.

It waits for nodes that are not up yet. If they require a password, set HOLDFAST_PASSWORD or
--password-file.`
}

// agentHTTPConns is small enough for the descriptors that proc.AgentDescriptors keeps back.
const agentHTTPConns = 8

func (a *agentCommand) Run() error {
	d := newDaemon(a.LogFormat, a.LogLevel)
	defer d.flush()
	log := d.log
	upstreamConfig, respConfig, err := a.configs(log)
	if err != nil {
		return wrongSetting{err}
	}
	relayConfig := move.RelayConfig{Timeout: a.CommitTimeout, Log: log}
	if a.MoveFrom != "" {
		if relayConfig.Source, relayConfig.TLS, err = a.parseSource("--move-from", a.MoveFrom); err != nil {
			return wrongSetting{err}
		}
		upstreamConfig.Source = relayConfig.Source.String()
	}
	files, err := proc.AgentDescriptors()
	if err != nil {
		return err
	}
	fitDescriptors(&respConfig, files, log)
	upstreamConfig.MaxConns = files.Upstream
	debug.SetGCPercent(400) // almost nothing lives long here
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(1) // a request passes through several goroutines, and waking a thread for each costs more than their work
	}

	clients, err := a.listen()
	if err != nil {
		return err
	}
	defer clients.Close()
	var probes net.Listener
	if a.HTTP != "" {
		if probes, err = socket.Listen(a.HTTP); err != nil {
			return fmt.Errorf("listen for HTTP: %w", err)
		}
		defer probes.Close()
	}
	listener := &agentListener{}
	upstreamConfig.Listener = listener
	nodes, err := agent.Open(upstreamConfig)
	if err != nil {
		return err
	}
	health := nodes.Health
	if a.MoveFrom != "" {
		relayConfig.Cluster, relayConfig.Server = upstream{nodes.User}, listener.server.Load
		listener.relay = move.NewRelay(relayConfig)
		defer listener.relay.Close()
		health = func() agent.Health {
			h := nodes.Health()
			h.Err = cmp.Or(h.Err, listener.relay.Ready())
			return h
		}
	}
	server := resp.NewAgent(respConfig, listener.upstream(nodes.User), log)
	listener.server.Store(server)
	failed := make(chan error, len(clients)+1)
	for _, l := range clients {
		go func() { failed <- server.Serve(l) }()
	}
	if probes != nil {
		httpServer := web.NewServer(web.AgentHandler(health, server), log, agentHTTPConns)
		defer httpServer.Close()
		go func() { failed <- fmt.Errorf("serve HTTP: %w", httpServer.Serve(probes)) }()
	}
	log.Info("serving", "version", version, "clients", clients.String(), "nodes", strings.Join(upstreamConfig.Nodes, ","))
	err = d.wait(server.ShutdownAsked(), nil, failed)
	a.stop(server, log)
	nodes.Close()
	return err
}

func (a *agentCommand) stop(server *resp.Server, log *slog.Logger) {
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	if err := server.Shutdown(ctx); err != nil {
		log.Warn("drain timed out; closing the remaining clients", "error", err)
	}
}

func (a *agentCommand) configs(log *slog.Logger) (agent.Config, resp.Config, error) {
	if a.listenOfImage && a.ProtectedMode == "yes" {
		a.Listen = "127.0.0.1:6379"
	}
	r := resp.DefaultConfig()
	host, port, err := splitPort("listen", a.Listen)
	if err != nil {
		return agent.Config{}, r, err
	}
	r.Port, r.Bind, r.Build, r.MaxClients, r.ProtectedMode = port, host, version, a.MaxClients, a.ProtectedMode == "yes"
	r.QueryBufferBytes -= 1 << 20 // a node has the usual limit, also for what the agent adds to a command
	if err := r.Validate(); err != nil {
		return agent.Config{}, r, err
	}
	name, _ := os.Hostname()
	c := agent.Config{User: a.User, Password: a.password, Name: "holdfast-agent@" + name, Timeout: a.CommitTimeout, MaxBytes: 64 << 20, Logger: log}
	if c.Nodes, err = typed.Addresses(a.Nodes, 6379); err != nil || len(c.Nodes) == 0 {
		//lint:ignore ST1005 this is kong's text for a required flag
		return c, r, cmp.Or(err, errors.New("missing flags: --nodes=HOST[:PORT],..."))
	}
	if a.Password != "" && a.PasswordFile != "" {
		return c, r, errors.New("give --password or --password-file, not both")
	}
	password, err := a.readPassword()
	if errors.As(err, new(*text.Error)) {
		log.Warn("the password file is not text, so its bytes are the password", "error", err)
	} else if err != nil {
		return c, r, err
	} else if password == "" && a.PasswordFile != "" {
		log.Warn("the password file is empty")
	}
	warnOfPassword(log, password, "HOLDFAST_PASSWORD", "HOLDFAST_REQUIREPASS")
	if a.TLS {
		config, err := certs.Reloaded(log, a.files(), func() (*tls.Config, error) { return a.config("rediss://") })
		if err != nil {
			return c, r, err
		}
		c.TLS = func(address string) *tls.Config {
			own := config().Clone()
			own.ServerName, _, _ = net.SplitHostPort(address)
			return own
		}
	}
	return c, r, nil
}

// password reads the file each time, because the password can be replaced while the agent runs.
func (a *agentCommand) password() (string, error) {
	password, err := a.readPassword()
	if errors.As(err, new(*text.Error)) { // configs has warned
		return password, nil
	}
	return password, err
}

func (a *agentCommand) readPassword() (password string, err error) {
	if a.PasswordFile == "" {
		return a.Password, nil
	}
	data, err := text.ReadFile(a.PasswordFile)
	if err == nil {
		password, err = parsePassword(data)
	}
	if err != nil {
		err = fmt.Errorf("password-file: %w", withoutPath(err))
	}
	return password, err
}

func (a *agentCommand) listen() (clients listeners, err error) {
	tcp, err := socket.Listen(a.Listen)
	if err != nil {
		return nil, fmt.Errorf("listen for clients: %w", err)
	}
	clients = append(clients, tcp)
	if a.UnixSocket == "" {
		return clients, nil
	}
	if c, err := net.Dial("unix", a.UnixSocket); err == nil {
		c.Close()
		clients.Close()
		return nil, fmt.Errorf("%s is in use", a.UnixSocket)
	}
	os.Remove(a.UnixSocket) // left by a process that was killed
	unix, err := net.Listen("unix", a.UnixSocket)
	if err == nil {
		err = os.Chmod(a.UnixSocket, 0o777)
	}
	if err != nil {
		clients.Close()
		return nil, fmt.Errorf("listen for clients: %w", err)
	}
	return append(clients, unix), nil
}

// upstream is an agent.User in the form that package resp needs.
type upstream struct{ *agent.User }

func (u upstream) Login(ctx context.Context, name, password string) (resp.Upstream, error) {
	other, err := u.User.Login(ctx, name, password)
	return upstream{other}, err
}

func (u upstream) Subscribe(ctx context.Context, kind uint64, name string, clients int) error {
	return u.User.Subscribe(ctx, agent.Subscription{Kind: kind, Name: name}, clients)
}

// agentListener passes on the messages of channels.
type agentListener struct {
	server atomic.Pointer[resp.Server]
	relay  *move.Relay // nil without --move-from
}

// upstream returns the keyspace of a user's clients.
func (l *agentListener) upstream(user *agent.User) resp.Upstream {
	if l.relay != nil {
		return l.relay.Wrap(upstream{user})
	}
	return upstream{user}
}

func (l *agentListener) Message(to *agent.User, s agent.Subscription, message fsm.Reply) {
	if l.relay == nil || !l.relay.Hides(s.Kind, message) {
		l.server.Load().Deliver(l.upstream(to), s.Kind, s.Name, message)
	}
}

func (l *agentListener) Missed(to *agent.User) { l.server.Load().CutOff(l.upstream(to)) }
