package resp

import (
	"context"
	"log/slog"
	"slices"
	"strings"

	"holdfast/fsm"
)

// NewAgent returns the server of an agent. It has no keys, and asks the nodes through upstream. cfg must be
// valid.
func NewAgent(cfg Config, upstream Upstream, log *slog.Logger) *Server {
	s := newServer(cfg, upstream, newAgentTable(cfg.EmulateCluster), log)
	s.setRole(&agentRole{upstream: upstream, server: s, reportSecret: randomHex(20)})
	return s
}

// isRunByNode reports whether a command of this package is about a node or the cluster, so that an agent has a node run
// it. The other commands of this package are about the connection or this process; INFO is about both.
func (r *row) isRunByNode() bool { return r.retry > atAgent }

// changesState reports whether a command that a node runs for an agent has an effect, and so must not run twice.
func (r *row) changesState() bool { return r.retry == withID || r.retry == sentOnce }

// longRunning lists the commands that a node runs for an agent and that may legitimately take longer than
// Config.CommitTimeout.
var longRunning = map[string]bool{"wait": true, "waitaof": true, "save": true, "debug": true, "cluster|failover": true,
	"cluster|forget": true, "session|revokeall": true}

// aboutShard lists the subcommands of CLUSTER that an agent answers itself while it emulates Redis Cluster, because its
// shard consists of the agent alone.
var aboutShard = map[string]bool{"cluster|info": true, "cluster|myid": true, "cluster|myshardid": true, "cluster|nodes": true,
	"cluster|replicas": true, "cluster|shards": true, "cluster|slaves": true, "cluster|slots": true}

// refusedByAgent has the commands that need a direct connection to a node, each with the error that an agent answers to
// its subcommands.
var refusedByAgent = map[string]error{"AGENT": errNotNode, "MIGRATION": errMigrationAtAgent}

// newAgentTable returns the command table of an agent, in which commands about the node or the cluster are forwarded to
// a node. The agent answers SENTINEL itself, or its clients would be sent past it to the nodes. Nodes still answer
// SENTINEL for older agents.
func newAgentTable(emulates bool) *table {
	t := newTable()
	t.all(func(r *row) {
		namesServers := strings.HasPrefix(r.full, "sentinel|") && r.full != "sentinel|ckquorum"
		own := r.full == "info" || namesServers || emulates && aboutShard[r.full]
		r.checkedByNode = r.run == nil || (r.isRunByNode() && r.full != "info")
		switch refusal := refusedByAgent[r.Container]; {
		case refusal != nil && r.Name != "HELP":
			r.run = func(*conn, [][]byte) (fsm.Reply, error) { return nil, refusal }
		case r.retry == withID:
			r.run = r.orCallNode(r.run)
		case r.isRunByNode() && !own:
			r.run = r.callNode
		}
	})
	t.byFullName([]byte("config|get")).run = configGetAtAgent
	set := t.byFullName([]byte("config|set"))
	set.run = thenLoadSettings(set.run)
	t.byFullName([]byte("config|resetstat")).run = resetStatAtAgent
	return t
}

// configGetAtAgent handles CONFIG GET at an agent. It returns the node's parameters, but the agent's own value of
// cluster-enabled.
func configGetAtAgent(c *conn, args [][]byte) (fsm.Reply, error) {
	reply, err := c.server.table.byFullName([]byte("config|get")).callNode(c, args)
	if err != nil {
		return nil, err
	}
	for pairs, _ := nextHeader(reply); len(pairs) > 0; {
		name, fromValue := nextReply(pairs)
		_, pairs = nextReply(fromValue)
		if strings.EqualFold(replyText(name), "cluster-enabled") {
			own := fsm.BulkString(yesOrNo(c.server.cfg.EmulateCluster))
			reply = slices.Concat(reply[:len(reply)-len(fromValue)], own, pairs)
		}
	}
	return reply, nil
}

// thenLoadSettings wraps the handler of CONFIG SET, so that an agent applies the new settings before it answers.
func thenLoadSettings(run handler) handler {
	return func(c *conn, args [][]byte) (fsm.Reply, error) {
		reply, err := run(c, args)
		if err != nil {
			return nil, err
		}
		if learned := c.learnRights(); learned { // the node sends the current settings along with the permissions
			c.server.loadSettings()
		}
		return reply, nil
	}
}

// resetStatAtAgent resets the counters of both the node and the agent, since the agent's INFO has some of each.
func resetStatAtAgent(c *conn, args [][]byte) (fsm.Reply, error) {
	reply, err := c.server.table.byFullName([]byte("config|resetstat")).callNode(c, args)
	if err != nil || reply.IsError() {
		return reply, err
	}
	return configResetStat(c, args)
}

// orCallNode wraps the handler of an administrative command at an agent. While the cluster version is too low to run
// the command under the agent's request id, the wrapper forwards the whole command to a node instead.
func (r *row) orCallNode(run handler) handler {
	return func(c *conn, args [][]byte) (fsm.Reply, error) {
		if c.login.store.Status().Version < fsm.VersionAgentRequests {
			return r.callNode(c, args)
		}
		return run(c, args)
	}
}

// callNode is an agent's handler for a command that a node runs. The command has no request id, so it is resent only if
// it changes nothing.
func (r *row) callNode(c *conn, args [][]byte) (fsm.Reply, error) {
	if r.Flags&fsm.Write != 0 || r.Container == "ACL" || r.Name == "DEBUG" {
		use := c.server.grants.BeginAny()
		defer use.End()
	}
	call := c.callOf(args)
	if r.changesState() || r.full == "acl|log" && resetsACLLog(args) {
		call.Resend = fsm.ResendNever
	}
	if longRunning[r.full] {
		defer c.waits.end(forEver)
		return c.login.upstream().CallLong(c.waits.begin(forEver), call)
	}
	return c.callUpstream(call)
}

func (c *conn) callUpstream(call fsm.Call) (fsm.Reply, error) {
	defer c.waits.end(forReply)
	return c.login.upstream().Call(c.waits.begin(forReply), call)
}

type protocolKey struct{}

// Protocol returns the RESP version of the client on whose behalf an Upstream is called with ctx. It returns 2 if ctx
// belongs to no client.
func Protocol(ctx context.Context) int {
	if version, ok := ctx.Value(protocolKey{}).(*int); ok {
		return *version
	}
	return 2
}

// ErrTimeIsUp is the error that an Upstream returns when the timeout of a blocking XREAD expires, if the Upstream does
// the waiting for the internal command XAWAIT itself.
var ErrTimeIsUp = errTimeIsUp
