package move

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"holdfast/cluster/respconn"
	"holdfast/fsm"
	"holdfast/resp"
)

// transaction is a group of requests as the source gets it.
type transaction struct {
	commands [][][]byte
	at       []int // of each call, the index of its command
	db       uint8 // after the commands
	marks    [][]byte
	writes   bool  // it must not be repeated
	unmarked error // why its effect cannot be marked, or nil
}

func newTransaction(group []fsm.Request) *transaction {
	t := &transaction{}
	for _, request := range group {
		for _, call := range request.Calls {
			t.use(call.DB)
			t.at, t.commands = append(t.at, len(t.commands)), append(t.commands, call.Args)
			t.mark(call)
		}
	}
	t.use(0)
	return t
}

func (t *transaction) use(db uint8) {
	if db != t.db {
		t.db, t.commands = db, append(t.commands, respconn.Args("SELECT", strconv.Itoa(int(db))))
	}
}

// mark notes the keys that a call may change. A changed deadline is a change.
func (t *transaction) mark(call fsm.Call) {
	args := call.Args
	cmd, err := fsm.Lookup(args)
	if err != nil || cmd.Group == "pubsub" {
		t.writes = true // a message
		return
	}
	if !cmd.Writes(args) {
		return
	}
	t.writes = true
	cmd.KeysIn(args, func(key []byte, _ fsm.KeyRange) { t.marks = append(t.marks, markOf(int(call.DB), key)) })
	markIn := func(db, key []byte) {
		if n, err := strconv.Atoi(string(db)); err == nil && n >= 0 && n < fsm.Databases {
			t.marks = append(t.marks, markOf(n, key))
		}
	}
	switch {
	case cmd.Name == "MOVE":
		markIn(args[2], args[1])
	case cmd.Name == "COPY":
		for i := 3; i+1 < len(args); i++ {
			if strings.EqualFold(string(args[i]), "DB") {
				markIn(args[i+1], args[2])
			}
		}
	case cmd.Group == "scripting" && cmd.Container == "":
		t.marks = append(t.marks, []byte(scriptsMark))
	case cmd.Keys == (fsm.KeySpec{}) && cmd.Container != "SCRIPT":
		t.unmarked = fsm.NewError("ERR", fmt.Sprintf("'%s' is refused during a move from Redis", cmd.FullName()))
	}
}

// run runs the first requests of a group at the source, at least one.
func (r *Relay) run(ctx context.Context, group []fsm.Request) ([]fsm.Reply, error) {
	protocol := resp.Protocol(ctx)
	ctx, cancel := context.WithTimeout(ctx, r.config.Timeout)
	defer cancel()
	for {
		c, err := r.admit(ctx, protocol)
		if err != nil {
			return nil, err
		}
		replies, err := r.runOn(ctx, c, group)
		switch {
		case errors.Is(err, errAgain):
		case err == nil && len(replies) == 0: // one of them cannot run, and so none has
			group = group[:1]
		default:
			return replies, err
		}
	}
}

// errAgain means that nothing has changed, because the gate has or the connection broke.
var errAgain = errors.New("try again")

// runOn makes one attempt, and disposes of the connection. It returns no replies if a group of several has to be split.
func (r *Relay) runOn(ctx context.Context, c *conn, group []fsm.Request) ([]fsm.Reply, error) {
	t := newTransaction(group)
	rejection, err := checkDatabases(ctx, c, group)
	if err != nil {
		r.drop(c)
		return nil, errAgain
	}
	if c.gate.state == gateMarking && t.unmarked != nil {
		rejection = fsm.ErrorReply(t.unmarked)
	}
	if rejection != nil {
		c.Close() // it may have a client's WATCH
		return rejected(group, rejection), nil
	}
	if c.gate.state == gateMarking && len(t.marks) > 0 {
		t.commands = append(t.commands, append(respconn.Args("SADD", marksKey), t.marks...))
	}
	reply, err := c.transact(ctx, t.commands)
	if err != nil {
		r.drop(c)
	} else {
		r.put(c)
	}
	switch {
	case reply == nil && (t.writes || errors.As(err, new(refusal))):
		return nil, fsm.NewError("UNCERTAIN", fmt.Sprintf("no reply from %v: %v", r.config.Source, err))
	case reply == nil || respconn.IsNull(reply):
		return nil, errAgain
	case reply.IsError():
		return rejected(group, reply), nil
	}
	return t.replies(group, respconn.Elements(reply))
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

// replies picks those to the requests from the replies to all commands.
func (t *transaction) replies(group []fsm.Request, all []fsm.Reply) (replies []fsm.Reply, err error) {
	if len(all) != len(t.commands) {
		return nil, fsm.NewError("UNCERTAIN", "malformed reply from the source")
	}
	at := t.at
	for _, request := range group {
		var b fsm.Builder
		if request.Multi {
			b.Array(len(request.Calls))
		}
		for range request.Calls {
			b.Append(all[at[0]])
			at = at[1:]
		}
		replies = append(replies, b.Reply())
	}
	return replies, nil
}

// checkDatabases returns the source's error if it lacks a database. Inside a transaction, the commands behind a failed SELECT
// would run in another one.
func checkDatabases(ctx context.Context, c *conn, group []fsm.Request) (rejection fsm.Reply, err error) {
	for _, request := range group {
		for _, call := range request.Calls {
			if call.DB == 0 || slices.Contains(c.dbs, call.DB) {
				continue
			}
			if reply, err := c.do(ctx, "SELECT", strconv.Itoa(int(call.DB))); reply.IsError() {
				return reply, nil
			} else if err != nil {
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

// endWatch returns the connection of a client's WATCH, and whether that began at the source.
func (r *Relay) endWatch(number uint64) (c *conn, began bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c, began = r.watches[number]
	delete(r.watches, number)
	return c, began
}

// watch gives a client's WATCH a connection of its own.
func (r *Relay) watch(ctx context.Context, number uint64, call fsm.Call) (reply fsm.Reply, err error) {
	protocol := resp.Protocol(ctx)
	ctx, cancel := context.WithTimeout(ctx, r.config.Timeout)
	defer cancel()
	c, began := r.endWatch(number)
	if !began {
		if c, err = r.admit(ctx, protocol); err != nil {
			return nil, err
		}
	}
	if reply = fsm.OK; c != nil {
		if reply, err = watchOn(ctx, c, call); err != nil || reply.IsError() {
			c.Close()
			c = nil
		}
		if err != nil {
			reply = fsm.OK
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.watches[number] = c
	return reply, nil
}

// watchOn returns the first error reply, or OK.
func watchOn(ctx context.Context, c *conn, call fsm.Call) (fsm.Reply, error) {
	commands := [][][]byte{append(respconn.Args("WATCH"), call.Args[2:]...)}
	if call.DB != 0 {
		commands = [][][]byte{respconn.Args("SELECT", strconv.Itoa(int(call.DB))), commands[0], respconn.Args("SELECT", "0")}
	}
	for _, args := range commands {
		c.Add(args...)
	}
	if err := c.flush(ctx); err != nil {
		return nil, err
	}
	for range commands {
		if reply, err := c.Receive(); err != nil || reply.IsError() {
			return reply, err
		}
	}
	return fsm.OK, nil
}

func (r *Relay) unwatch(ctx context.Context, number uint64) (fsm.Reply, error) {
	c, began := r.endWatch(number)
	if !began && r.switched.Load() {
		return nil, errSwitched
	}
	if c != nil {
		ctx, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		if c.arm(ctx) == nil {
			r.put(c)
		} else {
			c.Close()
		}
	}
	return fsm.OK, nil
}

// exec runs a transaction that watches keys. If the gate has changed since the WATCH, it aborts as if one of them had.
func (r *Relay) exec(ctx context.Context, request fsm.Request) (fsm.Reply, error) {
	c, began := r.endWatch(request.Watch)
	switch {
	case !began && r.switched.Load():
		return nil, errSwitched
	case c == nil:
		return fsm.NilArray, nil
	case r.switched.Load() || c.protocol != resp.Protocol(ctx):
		c.Close()
		return fsm.NilArray, nil
	}
	ctx, cancel := context.WithTimeout(ctx, r.config.Timeout)
	defer cancel()
	replies, err := r.runOn(ctx, c, []fsm.Request{request})
	if errors.Is(err, errAgain) {
		return fsm.NilArray, nil
	} else if err != nil {
		return nil, err
	}
	return replies[0], nil
}
