package resp

import (
	"strings"
	"sync/atomic"
	"time"

	"holdfast/fsm"
	"holdfast/resp/internal/grant"
)

// agentLink is the node's side of an agent's connection. It checks, runs and counts the commands of the agent's clients, as conn does
// for a client of its own. The handlers of AGENT decode the messages for it, and encode the answers.
type agentLink struct {
	env      *environment
	node     Node
	pause    *pause
	grants   *grant.Memory
	activity *activity
	sock     *socket
	profile  *profile
	login    *login

	opened       bool                   // the client has sent AGENT OPEN, so it is an agent
	protocol2    bool                   // it has sent AGENT PULSE, so it speaks protocol 2 or later
	stopAnswers  func()                 // ends what AGENT AWAIT has begun; nil before that
	migratesFrom atomic.Pointer[string] // nil unless the agent takes part in a migration from this source; others read it
}

// check checks a command line of an agent's client like dispatch.
func (a *agentLink) check(call fsm.Call) (*row, error) {
	args := call.Args
	unknownDB := call.DB >= fsm.Databases && int64(call.DB) >= a.env.settings.Load().databases
	if unknownDB && a.login.store.Status().Version < fsm.VersionDatabases {
		return nil, fsm.ErrDBIndex // the leader may be unable to decode it; from version 4 on, the keyspace decides
	}
	if row := a.env.table.watchRow(args); row != nil { // it has the number of a client
		return row, a.login.check(row, append(args[:1:1], args[2:]...), "toplevel")
	}
	if string(args[0]) == fsm.GrantName {
		return a.env.table.grant, a.checkGrant(args)
	}
	if strings.EqualFold(string(args[0]), "XAWAIT") { // what an agent sends for a client's XREAD
		args = append([][]byte{[]byte("XREAD")}, args[1:]...)
	}
	waits := fsm.Waits(args)
	if waits && len(args) == 2 { // UNAWAIT number
		return a.env.table.rows["PING"], nil
	}
	if waits { // AWAIT number command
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
		err = a.login.check(row, args, "toplevel")
	}
	if err != nil {
		return nil, err
	}
	return row, nil
}

// watchRow returns the row of WATCH or UNWATCH if a connection has sent it to the keyspace for its client.
func (t *table) watchRow(args [][]byte) *row {
	row := find(t.rows, args[0])
	if row != nil && (row.full == "watch" && len(args) > 2 || row.full == "unwatch" && len(args) == 2) {
		return row
	}
	return nil
}

// count adds commands to the statistics. Each has one reply.
func (a *agentLink) count(rows []*row, calls []fsm.Call, replies []fsm.Reply, took time.Duration) {
	took /= time.Duration(max(1, len(rows)))
	commands := 0
	for i, row := range rows {
		if row == a.env.table.grant { // no client has sent it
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

// withRefusals puts replies where there are no refusals, as far as there are any: the other commands have not run.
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
