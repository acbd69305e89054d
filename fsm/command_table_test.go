package fsm_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"holdfast/fsm"
	"holdfast/test/kit/conversation"
	"holdfast/test/kit/random"
)

// conversations returns the scripts in testdata. Every data type has one.
func conversations(t *testing.T) (scripts []*conversation.Script) {
	t.Helper()
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no conversations: %v", err)
	}
	for _, file := range files {
		script, err := conversation.Load(file)
		if err != nil {
			t.Fatal(err)
		}
		scripts = append(scripts, script)
	}
	return scripts
}

// Runs the conversations on a bare machine and in virtual time.
func TestConversations(t *testing.T) {
	for _, script := range conversations(t) {
		t.Run(filepath.Base(script.Name), func(t *testing.T) { script.Run(t, conversation.NewMachine()) })
	}
}

// Checks what the type of a row cannot express.
func TestTable(t *testing.T) {
	used := map[string]bool{}
	for _, script := range conversations(t) {
		for _, step := range script.Steps {
			if len(step.Args) == 0 {
				continue
			}
			var args [][]byte
			for _, arg := range step.Args {
				args = append(args, []byte(arg))
			}
			if cmd, err := fsm.Lookup(args); err == nil && cmd.Accepts(len(args)) {
				used[cmd.FullName()] = true
			}
		}
	}
	for _, row := range rows() {
		name := row.FullName()
		complain := func(format string, args ...any) {
			t.Helper()
			t.Errorf("%s: "+format, append([]any{name}, args...)...)
		}
		write, read := row.Flags&fsm.Write != 0, row.Flags&fsm.ReadOnly != 0
		if write && read {
			complain("both Write and ReadOnly")
		}
		if !write && !read && row.Keys != (fsm.KeySpec{}) {
			complain("it has keys, and neither Write nor ReadOnly")
		}
		if row.Flags&fsm.DenyOOM != 0 && !write {
			complain("DenyOOM without Write")
		}
		if least := max(row.Arity, -row.Arity); row.Keys.First >= least || row.Keys.Last >= least {
			complain("keys %v of %d arguments", row.Keys, least)
		}
		if k := row.Keys; k.First < 0 || k.First > 0 && (k.Step < 1 || k.Last >= 0 && k.Last < k.First) {
			complain("keys %v", k)
		}
		if strings.ToUpper(row.Name) != row.Name {
			complain("the name is not upper case")
		}
		if row.Summary == "" || !strings.HasSuffix(row.Summary, ".") {
			complain("the summary %q is no sentence", row.Summary)
		}
		if row.Group == "" || row.Since == "" || row.Cost == "" {
			complain("group %q, since %q, cost %q", row.Group, row.Since, row.Cost)
		}
		if least := max(row.Arity, -row.Arity); (least > 1 && row.Container == "" || least > 2) && row.Syntax == "" {
			complain("no syntax")
		}
		if row.Run == nil {
			complain("no handler")
		}
		if !used[name] {
			complain("no conversation in testdata uses it")
		}
	}
}

// rows returns the rows of all commands that clients send, with subcommands instead of their
// containers.
func rows() (rows []fsm.Command) {
	for _, row := range fsm.Commands() {
		if row.Subcommands != nil {
			rows = slices.Concat(rows, row.Subcommands)
		} else {
			rows = append(rows, row)
		}
	}
	return rows
}

// Of the commands that can be in a group, only those with the flag LongReply answer with values of
// keys: see GroupLength.
func TestLongReplyFlag(t *testing.T) {
	source, long := random.New(1), strings.Repeat("x", 10_000)
	tried := map[string]bool{}
	for range 10_000 {
		args := source.Command()
		command := fsm.Call{}
		for _, arg := range args {
			command.Args = append(command.Args, []byte(arg))
		}
		cmd, err := fsm.Lookup(command.Args)
		if err != nil || cmd.Flags&(fsm.Write|fsm.Fast) == 0 || cmd.Flags&fsm.LongReply != 0 {
			continue
		}
		var calls []fsm.Call
		cmd.KeysIn(command.Args, func(key []byte, _ fsm.KeyRange) {
			fill := map[string][]string{"hash": {"HSET"}, "list": {"RPUSH", long}, "set": {"SADD", long}, "sorted-set": {"ZADD", "1", long}, "stream": {"XADD", "*", "field", long}}[cmd.Group]
			if fill == nil {
				fill = []string{"SET", long}
			}
			if cmd.Group == "hash" {
				for _, field := range args[2:] {
					fill = append(fill, field, long)
				}
			}
			call := fsm.Call{Args: [][]byte{[]byte(fill[0]), key}}
			for _, arg := range fill[1:] {
				call.Args = append(call.Args, []byte(arg))
			}
			calls = append(calls, call)
		})
		m := fsm.New()
		m.Apply(1, fsm.AppendRegistration(nil, 1, "n", 1, 0))
		var requests []byte
		for i, call := range append(calls, command) {
			requests = fsm.AppendRequest(requests, uint64(i+1), fsm.Request{Calls: []fsm.Call{call}})
		}
		results := m.Apply(2, fsm.Stamp(fsm.AppendEntry(nil, 1, 1, []fsm.Section{{Incarnation: 1, Count: len(calls) + 1, Requests: requests}}), fsm.LatestVersion))
		reply := results[len(results)-1].Reply
		if len(reply) >= len(long) {
			t.Errorf("%.200q: a reply of %d bytes", args, len(reply))
		}
		if !reply.IsError() {
			tried[cmd.FullName()] = true
		}
	}
	if len(tried) < 50 {
		t.Errorf("only %d commands were tried", len(tried))
	}
}
