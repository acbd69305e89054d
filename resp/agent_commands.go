package resp

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"slices"

	"golang.org/x/sync/errgroup"

	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/internal/agentproto"
)

// agentCommands defines AGENT and its subcommands for the command table. They are the node's side of the agent
// protocol, which package agentproto specifies. An agent (package agent) is a sidecar that forwards its clients'
// commands to a node's client port, with the permissions of the ACL user that it has logged in as.
var agentCommands = []localCommand{{
	Command: fsm.Command{Name: agentproto.Command, Arity: -2, Group: "connection", Since: "7.2.0",
		Summary: "Carries the internal protocol of holdfast agent.", Cost: "See each subcommand"},
	subs: []localCommand{
		agentGreeting(agentproto.NameKeepalive, "Makes a node send signs of life while it works on an agent's request.", agentKeepalive),
		agentGreeting(agentproto.NameResume, "Logs an agent in with a ticket.", agentResume),
		agentGreeting(agentproto.NamePing, "Lets an agent measure its distance from a node.", agentPing),
		agentCommand(agentproto.NameReady, fsm.Stale, "Tells an agent whether it may move to a node.", agentReady),
		agentCommand(agentproto.NameProbe, fsm.Stale, "Lets an agent time its way through a node to the leader.", agentProbe),
		agentCommand(agentproto.NameTicket, 0, "Gives an agent a ticket, which stands for its password.", agentTicket),
		agentCommand(agentproto.NameOpen, fsm.Stale, "Tells an agent about its user and the nodes.", agentOpen),
		agentCommand(agentproto.NameRegister, 0, "Gives an agent the number that the ids of its requests begin with.", agentRegister),
		agentCommand(agentproto.NameRenew, 0, "Extends an agent's registration and ticket without a log entry.", agentRenew),
		agentCommand(agentproto.NameWrite, 0, "Runs requests that count once, however often an agent sends them.", agentWrite),
		agentCommand(agentproto.NameRead, fsm.Stale, "Runs commands that only read.", agentRead),
		agentCommand(agentproto.NameTouch, 0, "Answers touches that need no log entry, or says that they need one.", agentTouch),
		agentCommand(agentproto.NameCall, 0, "Runs a command about the node or the cluster.", agentCall),
		agentCommand(agentproto.NameSettle, 0, "Waits until all nodes have followed a change of users or settings.", agentSettle),
		agentCommand(agentproto.NameAwait, 0, "Tells an agent what its clients get that have waited.", agentAwait),
		agentCommand(agentproto.NameListen, 0, "Changes the subscriptions of an agent.", agentListen),
		agentCommand(agentproto.NamePublish, 0,
			"Sends messages that every client gets once, however often an agent sends them.", agentPublish),
		agentCommand(agentproto.NameReceivers, 0, "Counts the subscribers that a script's messages reach.", agentReceivers),
		agentCommand(agentproto.NameReport, 0, "Takes the named clients of an agent.", agentReport),
		agentCommand(agentproto.NameClients, 0, "Lists the named clients of all nodes and of other agents.", agentClients),
		agentCommand(agentproto.NameMigration, 0, "Tells an agent how far a migration from Redis has come.", agentMigration),
		agentCommand(agentproto.NameEnd, 0, "Forgets an agent.", agentEnd),
	},
}}

// agentHandler decodes the message of one subcommand of AGENT, runs it, and returns the encoded answer.
type agentHandler func(c *conn, message []byte) ([]byte, error)

// agentCommand defines a subcommand of AGENT that needs a login. Every ACL user may send it, because the handler checks
// the permissions for the commands inside the message.
func agentCommand(name string, flags fsm.Flags, summary string, run agentHandler) localCommand {
	isWork := !slices.Contains([]string{agentproto.NameOpen, agentproto.NameReady, agentproto.NameProbe}, name)
	return agentRow(name, flags, summary, func(c *conn, message []byte) ([]byte, error) {
		if !c.login.authenticated {
			return nil, c.login.orDenied(errNoAuth)
		}
		c.agent.works = c.agent.works || isWork
		return run(c, message)
	})
}

// agentGreeting defines a subcommand of AGENT that is allowed before the login.
func agentGreeting(name, summary string, run agentHandler) localCommand {
	return agentRow(name, fsm.Stale, summary, run)
}

func agentRow(name string, flags fsm.Flags, summary string, run agentHandler) localCommand {
	return localCommand{
		Command: fsm.Command{Name: name, Arity: 3, Flags: fsm.NoAuth | fsm.NoScript | fsm.NoMulti | fsm.SkipMonitor | fsm.SkipSlowlog | flags,
			Group: "connection", Since: "7.2.0", Summary: summary, Syntax: "message", Cost: "Depends on the message."},
		retry: atAgent,
		run: func(c *conn, args [][]byte) (fsm.Reply, error) {
			answer, err := run(c, args[2])
			if err != nil || c.subs.sub != nil {
				// After AGENT AWAIT or AGENT LISTEN, the connection gets no ordinary replies, since the handler pushes
				// any answer as an event.
				return nil, forAgent(err)
			}
			return fsm.Bulk(answer), nil
		},
	}
}

var (
	errNotNode      = fsm.NewError("ERR", "this is an agent itself: list the nodes in --nodes")
	errAgentMessage = fsm.NewError("ERR", "malformed agent message")
	errAgentMemory  = fsm.NewError("ERR", "too many commands in an agent message")
	errNotForAgents = fsm.NewError("ERR", "an agent cannot send this command")
)

// fleetNode is a Node that knows, without blocking, what the agents of a large fleet need to pace themselves.
type fleetNode interface {
	Agents() int     // how many agents are registered with the cluster
	IsSuspect() bool // whether this node has lately been slower than the others
}

// agentOpen answers AGENT OPEN with an agentproto.Welcome, and marks the connection as an agent's. It is also the
// agent's liveness check.
func agentOpen(c *conn, message []byte) ([]byte, error) {
	noteSource(c, message)
	now := c.server.node.Membership() // Membership must not block: the agent seeks another node if AGENT OPEN is answered late
	if !c.agent.opened {
		info := c.profile.currentInfo()
		c.server.roster.Arrived(c.agentKey(info.agentProcess()))
	}
	c.agent.opened = true
	user := *c.login.user
	user.Passwords = nil
	welcome := agentproto.Welcome{
		Protocol: status.AgentProtocol, Build: c.server.cfg.Build, Commands: uint64(fsm.CountCommands()), ACLLine: user.String(),
		NodeID: now.NodeID, ClusterID: now.ClusterID, HasLeader: followsLeader(&now), Leads: now.LeaderID == now.NodeID,
		MaxStaged: now.MaxStaged, Version: now.Version, LeaderTrip: now.RoundTrip, Plan: now.Overlap,
	}
	if user.LimitsDatabases() {
		welcome.ACLLine, welcome.ACLLineWithDatabases = user.InAllDatabases().String(), user.String()
	}
	if node, ok := c.server.node.(fleetNode); ok {
		welcome.Agents = uint64(node.Agents())
		welcome.Clients = uint64(c.server.clients.authenticated())
		if !node.IsSuspect() {
			welcome.ServiceTime = c.server.serviceTime.longest()
		}
	}
	welcome.MaxMessage, welcome.Settings = c.server.settings.Load().forAgent()
	welcome.Settings = append(welcome.Settings, c.server.endedLogins())
	if origin, isRestored := c.server.node.Setting(fsm.RestoredFromSetting); isRestored {
		welcome.Settings = append(welcome.Settings, agentproto.Setting{Name: agentproto.RestoredFrom, Value: origin})
	}
	for _, m := range now.Members {
		if m.ClientTLS != "" && c.isSecure() {
			m.Client = m.ClientTLS
		}
		welcome.Addresses = append(welcome.Addresses, m.Client)
	}
	return welcome.Encode(), nil
}

// reserveDecoded reserves the bytes of memory that decoding a message will take, until done is called. It fails if they
// exceed half of Config.InflightBytes, or are not available within Config.StallTimeout. The memory of the encoded
// message is already accounted for.
func (a *agentLink) reserveDecoded(bytes int) (done func(), err error) {
	if bytes <= unreservedBytes {
		return func() {}, nil
	}
	if int64(bytes) > a.env.limits().InflightBytes/2 {
		return nil, errAgentMemory
	}
	ctx, cancel := context.WithTimeout(a.sock.ctx, a.env.cfg.StallTimeout)
	defer cancel()
	if err := a.env.commandMemory.Acquire(ctx, int64(bytes)); err != nil {
		return nil, errAgentMemory
	}
	return func() { a.env.commandMemory.Release(int64(bytes)) }, nil
}

// unreservedBytes is how much memory a decoded message may take without a reservation. Most messages take less.
const unreservedBytes = 1 << 20

// agentName returns an agent's name in the cluster, which is the SHA-256 hash of its secret. Knowing the name does not
// let anybody pose as the agent.
func agentName(secret []byte) string {
	sum := sha256.Sum256(secret)
	return hex.EncodeToString(sum[:])
}

func agentRegister(c *conn, message []byte) ([]byte, error) {
	m, err := agentproto.DecodeIdentity(message)
	if err != nil || len(m.Secret) < agentproto.MinSecretBytes {
		return nil, errAgentMessage
	}
	incarnation, err := c.server.node.RegisterAgent(c.ctx, agentName(m.Secret), c.login.user.Name)
	return agentproto.Number(incarnation).Encode(), err
}

// renewer is the optional method of a Node that extends an agent's registration and ticket without a log entry. It
// returns their numbers, with 0 for one that it has not extended.
type renewer interface {
	RenewAgent(name, ticketName, user string) (incarnation, ticket uint64, err error)
}

func agentRenew(c *conn, message []byte) ([]byte, error) {
	m, err := agentproto.DecodeIdentity(message)
	if err != nil {
		return nil, errAgentMessage
	}
	var renewed agentproto.Renewed
	if node, ok := c.server.node.(renewer); ok {
		ticket := ""
		if c.login.hasValidPassword() {
			ticket = ticketName(m.Secret, c.login.proof.password)
		}
		renewed.Incarnation, renewed.Ticket, err = node.RenewAgent(agentName(m.Secret), ticket, c.login.user.Name)
	}
	return renewed.Encode(), err
}

// agentEnd answers AGENT END. It removes the registration and the ticket concurrently, because a stopping agent waits
// only for a second.
func agentEnd(c *conn, message []byte) ([]byte, error) {
	m, err := agentproto.DecodeIdentity(message)
	if err != nil {
		return nil, errAgentMessage
	}
	name, ticket := agentName(m.Secret), ticketName(m.Secret, c.login.proof.password)
	var removals errgroup.Group
	removals.Go(func() error { return c.server.node.ForgetAgent(c.ctx, name) })
	removals.Go(func() error { return c.server.node.RevokeTickets(c.ctx, ticket, c.login.user.Name) })
	return nil, removals.Wait()
}
