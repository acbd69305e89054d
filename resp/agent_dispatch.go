package resp

import (
	"strings"
	"sync/atomic"
	"time"

	"holdfast/fsm"
	"holdfast/resp/internal/grant"
)

// agentLink is the node's side of an agent's connection. It checks, runs and counts the commands of the agent's
// clients, as conn does for a direct client. The handlers of AGENT decode the messages for it, and encode the answers.
type agentLink struct {
	env      *environment
	node     Node
	pause    *pause
	grants   *grant.Cache
	activity *activity
	sock     *socket
	profile  *profile
	login    *login

	opened       bool                   // the client has sent AGENT OPEN, so it is an agent
	works        bool                   // the agent has sent a health check or work, which it does only to the node that it uses
	protocol2    bool                   // the agent has sent AGENT PULSE, so it speaks protocol 2 or later
	client       string                 // the client for which the agent has opened the connection or sent the current AGENT CALL, or ""
	stopAnswers  func()                 // stops the stream that AGENT AWAIT has started; nil without one
	migratesFrom atomic.Pointer[string] // the Redis that the agent migrates from, or nil; other connections read it
}

// check looks up a command that an agent forwards for a client, and checks its database, its arity and the user's
// permissions. It also accepts the internal forms in which agents send WATCH and blocking commands, and the internal
// command GRANT.
func (a *agentLink) check(call fsm.Call) (*row, error) {
	args := call.Args
	unknownDB := call.DB >= fsm.Databases && int64(call.DB) >= a.env.settings.Load().databases
	if unknownDB && a.login.store.Status().Version < fsm.VersionDatabases {
		// Refuse a database number that is out of range here, because an older leader may be unable to decode it. From
		// cluster version 4 on, the keyspace checks the number.
		return nil, fsm.ErrDBIndex
	}
	if row := a.env.table.watchRow(args); row != nil { // args[1] is a client's number, which the ACL check must skip
		return row, a.login.check(row, fsm.Call{DB: call.DB, Args: append(args[:1:1], args[2:]...)}, "toplevel")
	}
	if string(args[0]) == fsm.GrantName {
		return a.env.table.grant, a.checkGrant(call)
	}
	if strings.EqualFold(string(args[0]), "XAWAIT") { // the form in which an agent sends a client's XREAD
		args = append([][]byte{[]byte("XREAD")}, args[1:]...)
	}
	if fsm.IsWaiterUpkeep(args) { // it needs no permission, and counts as a PING
		return a.env.table.rows["PING"], nil
	}
	waits := fsm.Waits(args)
	if waits { // "AWAIT number command..." is checked as the command that it wraps
		args = args[2:]
	}
	row, err := a.env.table.lookup(args)
	switch {
	case err != nil:
		return nil, err
	case !row.Accepts(len(args)):
		return nil, fsm.ErrArity(row.full)
	case row.run != nil, waits && !(row.MayWait(args) && row.Writes(args)):
		return nil, errNotForAgents
	case row.MayWait(args) && row.Writes(args):
		err = a.node.CheckBlocking()
	}
	if err == nil {
		err = a.login.check(row, fsm.Call{DB: call.DB, Args: args}, "toplevel")
	}
	if err != nil {
		return nil, err
	}
	return row, nil
}

// watchRow returns the command table's entry for WATCH or UNWATCH if args is the keyspace's form of that command, which
// has a client's number as its first argument. Otherwise it returns nil.
func (t *table) watchRow(args [][]byte) *row {
	row := find(t.rows, args[0])
	if row != nil && (row.full == "watch" && len(args) > 2 || row.full == "unwatch" && len(args) == 2) {
		return row
	}
	return nil
}

// count adds an agent's commands to the node's statistics, and divides their total duration evenly among them. rows,
// calls and replies are parallel.
func (a *agentLink) count(rows []*row, calls []fsm.Call, replies []fsm.Reply, took time.Duration) {
	a.env.serviceTime.add(took)
	took /= time.Duration(max(1, len(rows)))
	commands := 0
	for i, row := range rows {
		if row == a.env.table.grant { // the agent itself has added this GRANT, so it is not a client's command
			continue
		}
		commands++
		failed := int64(0)
		if replies[i].IsError() {
			failed = 1
			a.env.stats.countError(replies[i], 1)
		}
		row.stats.add(1, failed, took)
	}
	a.env.stats.commands.Add(int64(commands))
	a.activity.observeClient(a.profile, rows, calls, took)
}

// withRefusals fills the nil elements of refusals with replies, in order and in place. The result ends at the first nil
// element for which no reply is left, because that command has not run.
func withRefusals(refusals, replies []fsm.Reply) []fsm.Reply {
	all := refusals[:0]
	for _, reply := range refusals {
		if reply == nil {
			if len(replies) == 0 {
				break
			}
			reply, replies = replies[0], replies[1:]
		}
		all = append(all, reply)
	}
	return all
}
