package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"holdfast/cluster/respconn"
	"holdfast/cmd/node/internal/retry"
	"holdfast/fsm"
	"holdfast/internal/errcode"
	"holdfast/resp"
)

// transaction is a group of client requests, translated into the commands that the source runs in one MULTI.
type transaction struct {
	commands [][][]byte
	at       []int // for each of the clients' calls, its index in transaction.commands, which also holds SELECTs
	db       uint8 // database that the connection has selected after the commands added so far
	// members holds what the transaction must add to the source's set of changed keys.
	members     [][]byte
	first       int   // number of the migration's own commands (the SADD of changed keys) that precede transaction.commands
	writes      bool  // the transaction has side effects, so it must not be repeated if its reply is lost
	untrackable error // why the set of changed keys cannot record the effect, as with FLUSHDB; nil if it can
}

// newTransaction translates a group of requests into commands for the source. It inserts SELECT commands where the
// database changes. home is the database that the connection has selected before the transaction, and is selected again
// at the end.
func newTransaction(group []fsm.Request, home uint8) *transaction {
	t := &transaction{db: home}
	for _, request := range group {
		for _, call := range request.Calls {
			if usesDatabase(call) {
				t.use(call.DB)
			}
			t.at = append(t.at, len(t.commands))
			t.commands = append(t.commands, call.Args)
			t.track(call)
		}
	}
	t.use(home)
	return t
}

func usesDatabase(call fsm.Call) bool {
	cmd, err := fsm.Lookup(call.Args)
	return err == nil && cmd.Group != "pubsub" && cmd.Container != "SCRIPT" && cmd.Container != "FUNCTION"
}

func (t *transaction) use(db uint8) {
	if db != t.db {
		t.db = db
		t.commands = append(t.commands, respconn.Args("SELECT", strconv.Itoa(int(db))))
	}
}

// track collects the keys that a call may change, for the set of changed keys. Changing only a key's deadline counts as
// a change.
func (t *transaction) track(call fsm.Call) {
	args := call.Args
	cmd, err := fsm.Lookup(args)
	if err != nil || cmd.Group == "pubsub" {
		t.writes = true // a published message changes no key, but must not be sent twice
		return
	}
	if !cmd.Writes(args) {
		return
	}
	t.writes = true
	cmd.KeysIn(args, func(key []byte, _ fsm.KeyRange) { t.members = append(t.members, memberOf(int(call.DB), key)) })
	trackIn := func(db, key []byte) {
		if n, err := strconv.ParseInt(string(db), 10, 32); err == nil && n >= 0 {
			t.members = append(t.members, memberOf(int(n), key))
		}
	}
	switch {
	case cmd.Name == "MOVE":
		trackIn(args[2], args[1])
	case cmd.Name == "COPY":
		for i := 3; i+1 < len(args); i++ {
			if strings.EqualFold(string(args[i]), "DB") {
				trackIn(args[i+1], args[2])
			}
		}
	case cmd.Group == "scripting" && cmd.Container == "":
		t.members = append(t.members, []byte(scriptsMember))
		if cmd.Name == "EVALSHA" {
			t.members = append(t.members, []byte(hashMemberPrefix+strings.ToLower(string(args[1]))))
		}
	case cmd.Keys == (fsm.KeySpec{}) && cmd.Container != "SCRIPT":
		t.untrackable = fsm.NewError("ERR", fmt.Sprintf("'%s' is refused during a migration from Redis", cmd.FullName()))
	}
}

// run runs a prefix of the group's requests at the source, at least one request, and returns their replies. It returns
// errSwitched if the cluster is authoritative.
func (r *Relay) run(ctx context.Context, u upstream, group []fsm.Request) ([]fsm.Reply, error) {
	protocol := resp.Protocol(ctx)
	ctx, cancel := context.WithTimeout(ctx, r.config.Timeout)
	defer cancel()
	for {
		c, err := r.admit(ctx, protocol)
		if err != nil {
			return nil, err
		}
		replies, err := r.runAs(ctx, u, c, group)
		switch {
		case errors.Is(err, errAgain):
		case err == nil && len(replies) == 0: // one request was rejected, so none has run; retry with the first alone
			group = group[:1]
		default:
			return replies, err
		}
	}
}

// errAgain means that an attempt to run commands at the source had no effect and may be repeated, because the gate (the
// key at the source that admits or stops agents) had changed, or the connection broke.
var errAgain = errors.New("try again")

// runAs calls runOn, first replacing EVALSHA with EVAL for the user's scripts that the source may lack: see
// upstream.withScripts.
func (r *Relay) runAs(ctx context.Context, u upstream, c *conn, group []fsm.Request) ([]fsm.Reply, error) {
	return u.withScripts(ctx, c.backend, group, func(ctx context.Context, group []fsm.Request) ([]fsm.Reply, error) {
		return r.runOn(ctx, c, group)
	})
}

// runOn makes one attempt to run a group on c, and then returns c to the pool or closes it. If it returns neither
// replies nor an error, one of several requests was rejected, and the caller has to split the group.
func (r *Relay) runOn(ctx context.Context, c *conn, group []fsm.Request) ([]fsm.Reply, error) {
	t := newTransaction(group, uint8(r.config.Source.home()))
	rejection, err := r.checkDatabases(ctx, c, group)
	if err != nil {
		r.drop(c)
		return nil, errAgain
	}
	if c.gate.state == gateMarking && t.untrackable != nil {
		rejection = fsm.ErrorReply(t.untrackable)
	}
	if rejection != nil {
		defer c.Close() // do not pool the connection, which may carry a client's WATCH
		seen := c.gate
		if err := c.watchGate(ctx); err != nil || c.gate != seen {
			// The migration's gate key has changed or could not be read, so retry instead of rejecting the commands:
			// after a switch to the cluster, the source's limitations do not apply to them.
			return nil, errAgain
		}
		return rejected(group, rejection), nil
	}
	reply, err := t.run(ctx, c, group)
	demoted := errcode.InReply(reply, "READONLY") && c.info != "" // the server has become a replica; reconnecting finds the master
	if err != nil || demoted {
		r.drop(c)
	} else {
		r.put(c)
	}
	switch {
	case reply == nil && (t.writes || retry.IsFinal(err)):
		return nil, fsm.NewError("UNCERTAIN", fmt.Sprintf("no reply from %v: %v", r.config.Source, err))
	case reply == nil || respconn.IsNull(reply) || demoted:
		return nil, errAgain
	case reply.IsError():
		return rejected(group, reply), nil
	}
	return t.replies(group, respconn.Elements(reply))
}

// run sends the transaction on c, and returns the same results as conn.transact. While the migration's gate key at the
// source is in the state gateMarking, the transaction begins with an SADD of the written keys to the set of changed
// keys.
//
// A source at maxmemory refuses the transaction. If the source would serve the commands to a direct client, and the
// client watches no keys, run then resends them as plain reads, or inside the Lua script fullScript.
func (t *transaction) run(ctx context.Context, c *conn, group []fsm.Request) (fsm.Reply, error) {
	commands, expected := t.commands, c.gate
	if c.gate.state == gateMarking && len(t.members) > 0 {
		commands = slices.Insert(slices.Clip(commands), 0, append(respconn.Args("SADD", changedSetKey), t.members...))
	}
	t.first = len(commands) - len(t.commands)
	reply, err := c.transact(ctx, commands)
	switch {
	case err != nil || !errcode.InReply(reply, "OOM") || group[0].Watch != 0:
		return reply, err
	case c.gate != expected:
		return fsm.NilArray, nil
	case all(group, isPlainRead):
		return c.readUnguarded(ctx, commands)
	case len(t.members) > maxScriptWords || !all(callsOf(group), func(call fsm.Call) bool { return fitsScript(call, c.protocol) }):
		return reply, nil
	}
	evaluated, err := c.evaluate(ctx, t.first, commands)
	if evaluated.IsError() {
		return reply, err
	}
	return evaluated, err
}

func all[T any](list []T, holds func(T) bool) bool {
	return !slices.ContainsFunc(list, func(x T) bool { return !holds(x) })
}

func rejected(group []fsm.Request, why fsm.Reply) []fsm.Reply {
	switch {
	case len(group) > 1:
		return nil
	case group[0].Multi:
		return []fsm.Reply{fsm.Aborted(why)}
	}
	return []fsm.Reply{why}
}

// replies builds one reply per request from the elements of the reply to EXEC. It skips the replies to SELECT and to
// the migration's own commands.
func (t *transaction) replies(group []fsm.Request, all []fsm.Reply) (replies []fsm.Reply, err error) {
	if len(all) != t.first+len(t.commands) {
		return nil, fsm.NewError("UNCERTAIN", "malformed reply from the source")
	}
	at := t.at
	for _, request := range group {
		var b fsm.Builder
		if request.Multi {
			b.Array(len(request.Calls))
		}
		for range request.Calls {
			b.Append(all[t.first+at[0]])
			at = at[1:]
		}
		replies = append(replies, b.Reply())
	}
	return replies, nil
}

// checkDatabases returns an error reply if the group uses a database that the migration does not cover, or that the
// source does not have. This must be checked beforehand, because inside a transaction the commands after a failed
// SELECT would run in the wrong database.
func (r *Relay) checkDatabases(ctx context.Context, c *conn, group []fsm.Request) (rejection fsm.Reply, err error) {
	source := r.config.Source
	for _, request := range group {
		for _, call := range request.Calls {
			if int(call.DB) == source.home() || slices.Contains(c.dbs, call.DB) || !usesDatabase(call) {
				continue
			}
			if !source.covers(int(call.DB)) {
				return r.otherDatabase(call.DB), nil
			}
			reply, err := c.do(ctx, "SELECT", strconv.Itoa(int(call.DB)))
			if reply.IsError() {
				return reply, nil
			}
			if err != nil {
				return nil, err
			}
			if _, err := c.do(ctx, "SELECT", "0"); err != nil {
				return nil, err
			}
			c.dbs = append(c.dbs, call.DB)
		}
	}
	return nil, nil
}

func (r *Relay) otherDatabase(db uint8) fsm.Reply {
	text := fmt.Sprintf("this connection uses database %d, and --migrate-from names only database %d", db, r.config.Source.URL.DB)
	return fsm.ErrorReply(fsm.NewError("ERR", text))
}
