package resp

import (
	"cmp"
	"context"
	"slices"
	"time"

	"holdfast/cluster/status"
	"holdfast/fsm"
)

// migrationCommands are the nodes' part of a migration from Redis or back to it: see
// docs/internals/transfer.md#migration.
var migrationCommands = []localCommand{{
	Command: fsm.Command{Name: "MIGRATION", Arity: -2, Group: "server", Since: "Holdfast",
		Summary: "Carries the internal protocol of holdfast migrate.", Cost: "See each subcommand"},
	subs: []localCommand{
		migrationCommand("AGENTS", 2, "", "Lists the agents of all nodes, each with the source that it migrates from.", migrationAgents),
		migrationCommand("CHANGES", 2, "",
			"Returns the names of the keys that have changed since this connection last asked, or null for all.", migrationChanges),
		migrationCommand("CLIENTS", 2, "", "Lists each agent of all nodes, and the clients that use keys without one.", migrationClients),
		migrationCommand("FENCE", 3, "owner", "Makes this connection's writes fail once the migration has another owner.", migrationFence),
		migrationCommand("GET", 2, "", "Returns the record of the migration.", migrationGet),
		migrationCommand("SCRIPTS", 2, "", "Returns the sources of the cached scripts.", migrationScripts),
		migrationCommand("SET", 4, "words record",
			"Replaces the record of the migration if it begins with some words, and returns it.", migrationSet),
	},
}}

func migrationCommand(name string, arity int, syntax, summary string, run handler) localCommand {
	return localCommand{
		Command: fsm.Command{Name: name, Arity: arity, Flags: fsm.Admin | fsm.NoScript | fsm.NoMulti, Group: "server", Since: "Holdfast",
			Summary: summary, Syntax: syntax, Cost: "O(1)"},
		run: run, retry: atAgent,
	}
}

var (
	errMigrationAtAgent = fsm.NewError("ERR", "this is an agent: connect to a node")
	errTakesNoPart      = fsm.NewError("ERR", "the cluster is a copy in a migration from Redis, and this agent takes no part: upgrade it, and start it with --migrate-from")
	errNoWayBack        = fsm.NewError("ERR", "the way back needs cluster version 4: see INFO raft")
	errEarlierWrite     = fsm.NewError("FENCED", "an earlier write of this connection may still run")
)

const maxMigrationBytes = 1024

func migrationGet(c *conn, _ [][]byte) (fsm.Reply, error) { return c.readInternal("GETMIGRATION") }

func migrationScripts(c *conn, _ [][]byte) (fsm.Reply, error) { return c.readInternal("GETSCRIPTS") }

func (c *conn) readInternal(name string) (fsm.Reply, error) {
	replies, err := c.login.store.Read(c.ctx, []fsm.Call{serverCall([][]byte{[]byte(name)})}, c.server.cfg.GroupBytes)
	if err != nil {
		return nil, err
	}
	return replies[0], nil
}

func migrationSet(c *conn, args [][]byte) (fsm.Reply, error) {
	if len(args[2]) > maxMigrationBytes || len(args[3]) > maxMigrationBytes {
		return nil, fsm.NewError("ERR", "the record of a migration is too long")
	}
	record, err := status.ParseMigration(string(args[3]))
	if err != nil {
		return nil, err
	}
	if record.IsWayBack() && c.login.store.Status().Version < fsm.VersionStaleCopies {
		return nil, errNoWayBack
	}
	return setMigration(c, string(args[2]), record)
}

func setMigration(c *conn, condition string, record status.Migration) (fsm.Reply, error) {
	defer c.server.loadSettings()
	args := [][]byte{[]byte("SETMIGRATION"), []byte(condition), []byte(record.String())}
	return c.writeRequest(requestOf(serverCall(args)))
}

// agentMigration handles AGENT MIGRATION, and answers with the migration's record. If the migration is in a hold (a
// phase in which agents hold back commands until traffic is switched) and the message names the attempt that owns the
// migration, it first abandons that hold. Any user may do so, because it is always safe.
func agentMigration(c *conn, message []byte) ([]byte, error) {
	reply, err := migrationGet(c, nil)
	now, _ := status.ParseMigration(replyText(reply))
	if next, holds := now.GiveUpHold(time.Now().UnixMilli()); holds && now.Owner == string(message) {
		reply, err = setMigration(c, now.Condition(), next)
	}
	return []byte(replyText(reply)), cmp.Or(replyError(reply), err)
}

func migrationFence(c *conn, args [][]byte) (fsm.Reply, error) {
	c.login.store = &ownedStore{Store: c.server.store, owner: slices.Clone(args[2])}
	return fsm.OK, nil
}

// ownedStore is the Store of a connection after MIGRATION FENCE. It makes each write conditional on owner still owning
// the migration, so that a delayed copy of a key cannot overwrite a newer value. After a write has failed, and so may
// still run, it refuses all further writes.
type ownedStore struct {
	Store
	owner  []byte
	broken bool
}

func (o *ownedStore) Write(ctx context.Context, group []fsm.Request, limit int) ([]fsm.Reply, error) {
	if o.broken {
		return nil, errEarlierWrite
	}
	checked := slices.Clone(group)
	for i := range checked {
		if r := &checked[i]; !r.Read {
			r.Calls = slices.Clone(r.Calls)
			for j := range r.Calls {
				r.Calls[j].Args = append([][]byte{[]byte("FENCED"), o.owner}, r.Calls[j].Args...)
			}
		}
	}
	replies, err := o.Store.Write(ctx, checked, limit)
	o.broken = err != nil
	return replies, err
}

func migrationOf(store Store) status.Migration {
	text, _ := store.Setting(fsm.MigrationSetting)
	record, _ := status.ParseMigration(text)
	return record
}

// checkSide refuses an agent's command if the agent and the cluster disagree about a migration: the source is the
// authoritative side but the agent takes no part, or the agent takes part in a migration that is over. In the other
// phases the keyspace decides, because only it knows whether a resent request has already run.
func (a *agentLink) checkSide(row *row) error {
	known := a.env.settings.Load().migration
	switch {
	case a.migratesFrom.Load() == nil && known.Truth() == status.Source:
		return errTakesNoPart
	case a.migratesFrom.Load() == nil || known.Truth() != "" || row.run != nil || row.RunsOnCopy():
		// Commands with a handler in this package are allowed even if the agent takes part in a migration that is over.
		// That includes WATCH, and the internal UNAWAIT, which is checked as if it were a PING.
		return nil
	case migrationOf(a.login.store).Truth() != "":
		return nil
	}
	return fsm.ErrStale
}

// refuseIfStale replaces the replies that were just read for a migrating agent by fsm.ErrStale, if the source Redis may
// have newer values. It reads the migration's record after the keys, so the record is at least as new as they were.
func (a *agentLink) refuseIfStale(calls []fsm.Call, replies []fsm.Reply) {
	if a.migratesFrom.Load() == nil || migrationOf(a.login.store).Serves() {
		return
	}
	for i := range replies {
		replies[i] = errorReply(fsm.ErrStale)
		calls[i].Fate.Set(fsm.FateStale)
	}
}
