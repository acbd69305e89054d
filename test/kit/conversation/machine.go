package conversation

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"holdfast/fsm"
)

// Machine is a Server without a cluster: an fsm.Machine in virtual time. As in a cluster, a
// command that writes becomes a log entry, and one that reads does not.
type Machine struct {
	*fsm.Machine
	Clock fsm.Millis // the leader's clock
	Seed  uint64     // of the next entry

	db          uint8
	begin       fsm.Millis
	seq         uint64
	incarnation uint64

	waiting map[string]*waiting // by the name of the client
}

// waiting is a client that waits, or that has waited.
type waiting struct {
	number uint64   // for the keyspace
	call   fsm.Call // of XREAD: the keyspace does not know that the client waits
	reply  fsm.Reply
}

// machineBegin is the time at which each conversation with a Machine begins.
const machineBegin = 1_700_000_000_000

// NewMachine returns an empty machine.
func NewMachine() *Machine {
	m := &Machine{Machine: fsm.New(), Clock: machineBegin, begin: machineBegin}
	m.incarnation = m.Index() + 1
	m.Apply(m.incarnation, fsm.AppendRegistration(nil, m.Clock, "n1", 1, 0))
	return m
}

func (m *Machine) Version() int   { return 0 }
func (m *Machine) Begin() int64   { return int64(m.begin) }
func (m *Machine) Until(at int64) { m.Clock = max(m.Clock, m.begin+fsm.Millis(at)) }

// Do runs a command. SELECT is a command for connections: it chooses the database here.
func (m *Machine) Do(args []string) (Value, error) {
	if isSelect(args) {
		db, err := strconv.ParseUint(args[1], 10, 8)
		m.db = uint8(db)
		return Value{Kind: '+', Text: "OK"}, err
	}
	return Parse(m.Run(m.db, args))
}

// Pipeline runs commands, one after the other.
func (m *Machine) Pipeline(commands [][]string) (replies []Value, err error) {
	for _, args := range commands {
		reply, err := m.Do(args)
		if err != nil {
			return nil, err
		}
		replies = append(replies, reply)
	}
	return replies, nil
}

// Run runs a command in a database and returns its reply.
func (m *Machine) Run(db uint8, args []string) fsm.Reply {
	call := fsm.Call{DB: db}
	for _, arg := range args {
		call.Args = append(call.Args, []byte(arg))
	}
	cmd, err := fsm.Lookup(call.Args)
	switch {
	case err != nil:
		return fsm.ErrorReply(err)
	case !cmd.Accepts(len(args)):
		return fsm.ErrorReply(fsm.ErrArity(cmd.FullName()))
	case cmd.MayWait(call.Args) && cmd.Writes(call.Args):
		return m.await(call)
	case cmd.Writes(call.Args):
		return m.Write(fsm.Request{Calls: []fsm.Call{call}})
	}
	replies, due := m.Read(m.Clock, m.Seed, []fsm.Call{call})
	if due != 0 { // as in a cluster: the key is reaped first
		m.Reap()
		replies, _ = m.Read(m.Clock, m.Seed, []fsm.Call{call})
	}
	return replies[0]
}

// await runs a command such as BLPOP like a connection. If there is nothing, time passes until the command gives up.
func (m *Machine) await(call fsm.Call) fsm.Reply {
	call.Args = append([][]byte{[]byte("AWAIT"), fmt.Append(nil, m.seq)}, call.Args...)
	reply := m.Write(fsm.Request{Calls: []fsm.Call{call}})
	for string(reply) == string(fsm.Waiting) {
		next, ok := m.NextDeadline()
		if !ok {
			return fsm.ErrorReply(errors.New("it waits for ever"))
		}
		m.Clock = max(m.Clock, next)
		m.Reap()
		for _, served := range m.Served() {
			reply = served.Reply
		}
	}
	return reply
}

// Write applies an entry with one request and returns its reply.
func (m *Machine) Write(request fsm.Request) fsm.Reply {
	m.seq++
	section := fsm.Section{Incarnation: m.incarnation, LowWater: m.seq - 1, Count: 1, Requests: fsm.AppendRequest(nil, m.seq, request)}
	reply := m.Apply(m.Index()+1, fsm.Stamp(fsm.AppendEntry(nil, m.Clock, m.Seed, []fsm.Section{section}), fsm.LatestVersion))[0].Reply
	m.Seed++
	m.serve()
	return reply
}

// Wait begins a command that waits.
func (m *Machine) Wait(client string, args []string) error {
	w := &waiting{number: 1<<32 + m.seq}
	for _, arg := range args {
		w.call.Args = append(w.call.Args, []byte(arg))
	}
	if m.waiting == nil {
		m.waiting = map[string]*waiting{}
	}
	m.waiting[client] = w
	if strings.EqualFold(args[0], "XREAD") {
		w.call.Args[0] = []byte("XAWAIT")
		m.serve()
		return nil
	}
	line := append([][]byte{[]byte("AWAIT"), strconv.AppendUint(nil, w.number, 10)}, w.call.Args...)
	w.call.Args = nil
	if reply := m.Write(fsm.Request{Calls: []fsm.Call{{Args: line}}}); string(reply) != string(fsm.Waiting) {
		return fmt.Errorf("it does not wait: %q", reply)
	}
	return nil
}

// serve looks for replies to those who wait.
func (m *Machine) serve() {
	for _, w := range m.waiting {
		for _, served := range m.Served() {
			if served.Number == w.number {
				w.reply = served.Reply
			}
		}
		if w.reply == nil && w.call.Args != nil {
			replies, _ := m.Read(m.Clock, m.Seed, []fsm.Call{w.call})
			if again, err := Parse(replies[0]); err != nil || again.Kind != '*' {
				w.reply = replies[0]
			} else {
				w.call.Args = nil
				for _, word := range again.Items {
					w.call.Args = append(w.call.Args, []byte(word.Text))
				}
			}
		}
	}
}

// Hear returns the reply to a client that has waited.
func (m *Machine) Hear(client string) (Value, error) {
	w := m.waiting[client]
	if w != nil && w.reply == nil {
		m.Reap()
	}
	delete(m.waiting, client)
	if w == nil || w.reply == nil {
		return Value{}, fmt.Errorf("%s still waits", client)
	}
	return Parse(w.reply)
}

// Reap applies an entry that removes all keys whose deadline has passed.
func (m *Machine) Reap() {
	m.Apply(m.Index()+1, fsm.AppendEntry(nil, m.Clock, m.Seed, nil))
	m.serve()
}

func isSelect(args []string) bool { return len(args) == 2 && strings.EqualFold(args[0], "SELECT") }
