package resp

import (
	"context"
	"log/slog"
	"slices"
	"strings"

	"holdfast/fsm"
	"holdfast/internal/errcode"
)

// NewAgent returns the server of an agent. It has no keys, and asks the nodes through upstream. cfg must be
// valid.
func NewAgent(cfg Config, upstream Upstream, log *slog.Logger) *Server {
	s := newServer(cfg, upstream, newAgentTable(cfg.EmulateCluster), log)
	s.assume(&agentRole{upstream: upstream, server: s, reportSecret: randomHex(20)})
	return s
}

// ranByNode lists the commands about a node or the cluster. A container stands for all its subcommands. An
// agent has a node run them. All others are about the connection or this process; INFO is about both.
var ranByNode = map[string]bool{
	"acl": true, "cluster": true, "config": true, "debug": true, "failover": true, "memory": true, "module": true, "policy": true,
	"pubsub": true, "sentinel": true, "session": true,
	"bgsave": true, "info": true, "lastsave": true, "lolwut": true, "role": true, "save": true, "time": true, "wait": true, "waitaof": true,
}

func (r *row) isRanByNode() bool {
	container, _, _ := strings.Cut(r.full, "|")
	return r.run != nil && ranByNode[container]
}

// takeLong lists those of them that may rightly take longer than Config.CommitTimeout.
var takeLong = map[string]bool{"wait": true, "waitaof": true, "save": true, "debug": true, "failover": true, "cluster|failover": true,
	"cluster|forget": true, "session|revokeall": true, "policy|preset": true}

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
		case r.isRanByNode() && !own:
			r.run = r.callNode
		}
	})
	t.byFullName([]byte("config|get")).run = configGetAtAgent
	t.byFullName([]byte("config|set")).run = configSetAtAgent
	t.byFullName([]byte("config|resetstat")).run = resetStatAtAgent
	return t
}

// configGetAtAgent returns the node's parameters, but the agent's own cluster-enabled.
func configGetAtAgent(c *conn, args [][]byte) (fsm.Reply, error) {
	reply, err := c.server.table.byFullName([]byte("config|get")).callNode(c, args)
	if err != nil {
		return nil, err
	}
	for _, pairs, _ := nextHeader(reply); len(pairs) > 0; {
		name, fromValue := nextReply(pairs)
		_, pairs = nextReply(fromValue)
		if strings.EqualFold(replyText(name), "cluster-enabled") {
			own := fsm.BulkString(yesOrNo(c.server.cfg.EmulateCluster))
			reply = slices.Concat(reply[:len(reply)-len(fromValue)], own, pairs)
		}
	}
	return reply, nil
}

// configSetAtAgent applies the new settings at this agent before it answers.
func configSetAtAgent(c *conn, args [][]byte) (fsm.Reply, error) {
	reply, err := callNode(c, args)
	if err != nil {
		return nil, err
	}
	if learned := c.learnRights(); learned { // the answer has the settings too
		c.server.loadSettings()
	}
	return reply, nil
}

// resetStatAtAgent resets the counters of both the node and the agent, since the agent's INFO has some of each.
func resetStatAtAgent(c *conn, args [][]byte) (fsm.Reply, error) {
	reply, err := callNode(c, args)
	if err != nil || reply.IsError() {
		return reply, err
	}
	return configResetStat(c, args)
}

// callNode has a node run a command.
func callNode(c *conn, args [][]byte) (fsm.Reply, error) {
	defer c.waits.end(forReply)
	return c.login.upstream().Call(c.waits.begin(forReply), fsm.Call{DB: c.db, Args: args})
}

// callNode is the handler of a row that a node runs.
func (r *row) callNode(c *conn, args [][]byte) (fsm.Reply, error) {
	if r.Flags&fsm.Write != 0 || r.Container == "ACL" || r.Name == "DEBUG" {
		use := c.server.grants.BeginAny()
		defer use.End()
	}
	if takeLong[r.full] || takeLong[strings.ToLower(r.Container)] {
		defer c.waits.end(forEver)
		return c.login.upstream().CallLong(c.waits.begin(forEver), fsm.Call{DB: c.db, Args: args})
	}
	reply, err := callNode(c, args)
	if errcode.Has(err, "UNCERTAIN") && r.Flags&(fsm.Write|fsm.Admin) == 0 {
		err = errLate // it changes nothing
	}
	return reply, err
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
