package resp

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// migrationCommands are the nodes' part of a move from Redis: see docs/internals/agents.md.
var migrationCommands = []localCommand{{
	Command: fsm.Command{Name: "MIGRATION", Arity: -2, Group: "server", Since: "Holdfast",
		Summary: "Carries the internal protocol of holdfast migrate.", Cost: "Depends on subcommand."},
	subs: []localCommand{
		migrationCommand("AGENTS", 2, "", "Lists the agents of all nodes, each with the source that it moves from.", migrationAgents),
		migrationCommand("FENCE", 3, "owner", "Makes this connection's writes fail once the move has another owner.", migrationFence),
		migrationCommand("GET", 2, "", "Returns the record of the move.", migrationGet),
		migrationCommand("SET", 4, "words record", "Replaces the record of the move if it begins with some words, and returns it.", migrationSet),
	},
}}

func migrationCommand(name string, arity int, syntax, summary string, run handler) localCommand {
	return localCommand{
		Command: fsm.Command{Name: name, Arity: arity, Flags: fsm.Admin | fsm.NoScript | fsm.NoMulti, Group: "server", Since: "Holdfast",
			Summary: summary, Syntax: syntax, Cost: "O(1)"},
		run: func(c *conn, args [][]byte) (fsm.Reply, error) {
			if c.server.node == nil {
				return nil, errMigrationAtAgent
			}
			return run(c, args)
		},
	}
}

var (
	errMigrationAtAgent = fsm.NewError("ERR", "this is an agent: connect to a node")
	errTakesNoPart      = fsm.NewError("ERR", "the cluster is moving in from Redis, and this agent takes no part: upgrade it, and start it with --move-from")
	errFenceBroken      = fsm.NewError("FENCED", "an earlier write of this connection may still run")
)

const maxMigrationBytes = 1024

func migrationGet(c *conn, _ [][]byte) (fsm.Reply, error) {
	replies, err := c.store.Read(c.ctx, []fsm.Call{{Args: [][]byte{[]byte("GETMIGRATION")}}}, c.server.cfg.GroupBytes)
	if err != nil {
		return nil, err
	}
	return replies[0], nil
}

func migrationSet(c *conn, args [][]byte) (fsm.Reply, error) {
	if len(args[2]) > maxMigrationBytes || len(args[3]) > maxMigrationBytes {
		return nil, fsm.NewError("ERR", "the record of a move is too long")
	}
	record, err := status.ParseMigration(string(args[3]))
	if err != nil {
		return nil, err
	}
	return setMigration(c, string(args[2]), record)
}

func setMigration(c *conn, condition string, record status.Migration) (fsm.Reply, error) {
	defer c.server.loadSettings()
	return c.writeRequest(fsm.Request{Calls: []fsm.Call{{Args: [][]byte{[]byte("SETMIGRATION"), []byte(condition), []byte(record.String())}}}})
}

// agentMigration answers with the record of the move. If the message is the owner of a switch that still holds commands, it first
// ends the switch. Any user may, because that is always safe.
func agentMigration(c *conn, message *wire.Decoder) ([]byte, error) {
	reply, err := migrationGet(c, nil)
	if now, _ := status.ParseMigration(replyText(reply)); now.Phase == status.Holding && now.Owner == string(message.Buf) {
		reply, err = setMigration(c, now.Condition(), now.EndHold(status.Copied, time.Now().UnixMilli()))
	}
	if reply.IsError() {
		code, text, _ := strings.Cut(strings.TrimSpace(string(reply[1:])), " ")
		err = fsm.NewError(code, text)
	}
	return []byte(replyText(reply)), err
}

func migrationFence(c *conn, args [][]byte) (fsm.Reply, error) {
	c.store = &fencedStore{Store: c.server.store, owner: slices.Clone(args[2])}
	return fsm.OK, nil
}

// fencedStore has the keyspace check the owner of the move at each write, so that a late copy cannot overwrite a newer value.
type fencedStore struct {
	Store
	owner  []byte
	broken bool
}

func (f *fencedStore) Write(ctx context.Context, group []fsm.Request, limit int) ([]fsm.Reply, error) {
	if f.broken {
		return nil, errFenceBroken
	}
	fenced := slices.Clone(group)
	for i := range fenced {
		if r := &fenced[i]; !r.Read {
			r.Calls = slices.Clone(r.Calls)
			for j := range r.Calls {
				r.Calls[j].Args = append([][]byte{[]byte("FENCED"), f.owner}, r.Calls[j].Args...)
			}
		}
	}
	replies, err := f.Store.Write(ctx, fenced, limit)
	f.broken = err != nil
	return replies, err
}

// migrationAgents answers with a line for each agent: its source or "-", its host, and its name if it has one.
func migrationAgents(c *conn, _ [][]byte) (fsm.Reply, error) {
	var lines []string
	for _, answer := range c.server.node.Broadcast(c.ctx, encodeQuestion(askAgents)) {
		lines = slices.AppendSeq(lines, strings.Lines(string(answer)))
	}
	slices.Sort(lines)
	return fsm.BulkString(strings.Join(slices.Compact(lines), "")), nil
}

func answerAgents(s *Server) []byte {
	var lines []string
	for _, c := range s.openClients() {
		if info := c.currentInfo(); info.agent {
			source := "-"
			if from := c.movesFrom.Load(); from != nil {
				source = *from
			}
			lines = append(lines, fmt.Sprintf("%s %s %.100s\n", source, c.clientHost(), info.name))
		}
	}
	slices.Sort(lines)
	return []byte(strings.Join(slices.Compact(lines), ""))
}

// noteSource takes the message of AGENT OPEN, in which an agent that takes part in a move names its source.
func noteSource(c *conn, message []byte) {
	if source := string(message); source != "" && len(source) <= maxMigrationBytes && !strings.ContainsFunc(source, func(r rune) bool { return r <= ' ' || r > '~' }) {
		c.movesFrom.Store(&source)
	}
}

func isMigrating(store Store) bool {
	text, _ := store.Setting(fsm.MigrationSetting)
	record, _ := status.ParseMigration(text)
	return record.UnderWay()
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
