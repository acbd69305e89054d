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
	s.assume(&agentRole{upstream: upstream, server: s, reportSecret: randomHex(20)})
	return s
}

// isRanByNode reports whether a command is about a node or the cluster, so that an agent has a node run it. All others of this
// package are about the connection or this process; INFO is about both.
func (r *row) isRanByNode() bool { return r.retry > atAgent }

// changesState reports whether such a command must not run twice.
func (r *row) changesState() bool { return r.retry == withID || r.retry == sentOnce }

// takeLong lists those of them that may rightly take longer than Config.CommitTimeout.
var takeLong = map[string]bool{"wait": true, "waitaof": true, "save": true, "debug": true, "cluster|failover": true,
	"cluster|forget": true, "session|revokeall": true}

// aboutShard lists those that an agent with a shard answers, because that shard is the agent alone.
var aboutShard = map[string]bool{"cluster|info": true, "cluster|myid": true, "cluster|myshardid": true, "cluster|nodes": true,
	"cluster|replicas": true, "cluster|shards": true, "cluster|slaves": true, "cluster|slots": true}

// refusedByAgent has the commands whose subcommands need a connection to a node.
var refusedByAgent = map[string]error{"AGENT": errNotNode, "MIGRATION": errMigrationAtAgent}

// newAgentTable keeps SENTINEL at the agent, or its clients would be sent past it. Nodes still run that for older agents.
func newAgentTable(emulates bool) *table {
	t := newTable()
	t.all(func(r *row) {
		namesServers := strings.HasPrefix(r.full, "sentinel|") && r.full != "sentinel|ckquorum"
		own := r.full == "info" || namesServers || emulates && aboutShard[r.full]
		r.checkedByNode = r.run == nil || (r.isRanByNode() && r.full != "info")
		switch refusal := refusedByAgent[r.Container]; {
		case refusal != nil && r.Name != "HELP":
			r.run = func(*conn, [][]byte) (fsm.Reply, error) { return nil, refusal }
		case r.retry == withID:
			r.run = r.orCallNode(r.run)
		case r.isRanByNode() && !own:
			r.run = r.callNode
		}
	})
	t.byFullName([]byte("config|get")).run = configGetAtAgent
	set := t.byFullName([]byte("config|set"))
	set.run = thenLoadSettings(set.run)
	t.byFullName([]byte("config|resetstat")).run = resetStatAtAgent
	return t
}

// configGetAtAgent returns the node's parameters, but the agent's own cluster-enabled.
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

// thenLoadSettings returns a handler that applies the new settings at this agent before it answers.
func thenLoadSettings(run handler) handler {
	return func(c *conn, args [][]byte) (fsm.Reply, error) {
		reply, err := run(c, args)
		if err != nil {
			return nil, err
		}
		if learned := c.learnRights(); learned { // the answer has the settings too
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

// orCallNode returns a handler that leaves the whole command to a node while the cluster cannot take it under a request id.
func (r *row) orCallNode(run handler) handler {
	return func(c *conn, args [][]byte) (fsm.Reply, error) {
		if c.login.store.Status().Version < fsm.VersionAgentRequests {
			return r.callNode(c, args)
		}
		return run(c, args)
	}
}

// callNode is the handler of a row that a node runs. The command has no id, so it is resent only if it changes nothing.
func (r *row) callNode(c *conn, args [][]byte) (fsm.Reply, error) {
	if r.Flags&fsm.Write != 0 || r.Container == "ACL" || r.Name == "DEBUG" {
		use := c.server.grants.BeginAny()
		defer use.End()
	}
	call := fsm.Call{DB: c.db, Args: args}
	if r.changesState() || r.full == "acl|log" && resetsACLLog(args) {
		call.Resend = fsm.ResendNever
	}
	if takeLong[r.full] {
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

// Protocol returns the version of RESP that the client speaks on whose behalf an Upstream is called.
func Protocol(ctx context.Context) int {
	if version, ok := ctx.Value(protocolKey{}).(*int); ok {
		return *version
	}
	return 2
}

// ErrTimeIsUp is what an Upstream that waits in XAWAIT itself returns when the command's time is over.
var ErrTimeIsUp = errTimeIsUp
