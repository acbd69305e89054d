package conversation

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// Server is what a script talks to: a Machine, a cluster or redis-server.
type Server interface {
	// Begin returns the Unix time in milliseconds at which the conversation begins.
	Begin() int64

	// Until returns at the earliest so many milliseconds after the beginning.
	Until(at int64)

	// Do runs a command.
	Do(args []string) (Value, error)

	// Wait runs a command of a client that has to wait, and returns when it waits.
	Wait(client string, args []string) error

	// Hear returns the reply to a client that has waited.
	Hear(client string) (Value, error)

	// Version returns the version of the protocol, or 0 for the replies of a Machine.
	Version() int
}

// Hold runs the script and returns the replies. It does not check them.
func (s *Script) Hold(server Server) (replies []Value, err error) {
	for _, step := range s.Steps {
		server.Until(step.At)
		args := make([]string, len(step.Args))
		for i, arg := range step.Args {
			args[i] = expand(arg, server.Begin())
		}
		var reply Value
		var err error
		switch {
		case step.Client == "":
			reply, err = server.Do(args)
		case len(args) > 0:
			err = server.Wait(step.Client, args)
		default:
			reply, err = server.Hear(step.Client)
		}
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %.200q: %w", s.Name, step.Line, args, err)
		}
		replies = append(replies, reply)
	}
	return replies, nil
}

// Run runs the script. The test fails if a reply is not as expected.
func (s *Script) Run(t testing.TB, server Server) {
	t.Helper()
	replies, err := s.Hold(server)
	if err != nil {
		t.Fatal(err)
	}
	for i, step := range s.Steps {
		switch ok, err := step.expects(replies[i], server); {
		case err != nil:
			t.Errorf("%s:%d: %v", s.Name, step.Line, err)
		case !ok:
			t.Errorf("%s:%d: %.200q\n got %.1000v\nwant %.1000s", s.Name, step.Line, step.Args, replies[i], step.want)
		}
	}
}

func (step *Step) expects(reply Value, server Server) (bool, error) {
	if step.Client != "" && len(step.Args) > 0 {
		return true, nil
	}
	want, err := parsePattern(expand(step.want, server.Begin()))
	if err != nil {
		return false, fmt.Errorf("in the expected reply: %w", err)
	}
	return want.match(reply, server.Version()), nil
}

// Rewrite updates the script's file with the replies of Redis in RESP2 and in RESP3. It leaves
// correct ones as they are. Read the difference before you commit it: a reply that depends on
// chance or time needs a pattern.
func (s *Script) Rewrite(resp2, resp3 Server, replies2, replies3 []Value) error {
	var lines []string
	from := 0
	for i, step := range s.Steps {
		ok2, err2 := step.expects(replies2[i], resp2)
		ok3, err3 := step.expects(replies3[i], resp3)
		if ok2 && ok3 && err2 == nil && err3 == nil {
			continue
		}
		lines = append(lines, s.lines[from:step.Line]...)
		lines = append(lines, replyLines(strings.ToUpper(strings.Join(step.Args[:min(1, len(step.Args))], "")), merge(replies2[i], replies3[i]))...)
		from = step.end
	}
	lines = append(lines, s.lines[from:]...)
	return os.WriteFile(s.Name, []byte(strings.Join(lines, "\n")+"\n"), 0o644)
}

// merge returns a reply of RESP3, but with the nulls of RESP2, which has two kinds of them.
func merge(two, three Value) Value {
	if three.Kind == '_' {
		return two
	}
	if pairs := flat(three); pairs != nil && len(two.Items) == len(pairs) && two.Items[0].Kind != '*' {
		return Value{Kind: '^', Items: pairs}
	}
	if pairs := flat(two); three.Kind == '%' && len(pairs) == len(three.Items) && len(pairs) > 0 {
		for i := range three.Items {
			three.Items[i] = merge(pairs[i], three.Items[i])
		}
		return Value{Kind: '&', Items: three.Items}
	}
	if two.Kind == '*' && len(two.Items) == len(three.Items) {
		for i := range three.Items {
			three.Items[i] = merge(two.Items[i], three.Items[i])
		}
	}
	return three
}

// flat returns the items of an array of pairs as one list. It returns nil if the value is no such
// array.
func flat(v Value) (items []Value) {
	for _, pair := range v.Items {
		if pair.Kind != '*' || len(pair.Items) != 2 {
			return nil
		}
		items = append(items, pair.Items...)
	}
	return items
}

// noOrder has the commands that reply with a list in no order. In replies of scans, this list
// follows the cursor.
var noOrder = map[string]bool{
	"HGETALL": true, "HKEYS": true, "HVALS": true, "KEYS": true,
	"SDIFF": true, "SINTER": true, "SMEMBERS": true, "SUNION": true,
}

// replyLines returns the lines of the script for a reply.
func replyLines(command string, v Value) (lines []string) {
	if v.Kind == '-' && plainError.MatchString(v.Text) {
		return []string{"> -" + v.Text}
	}
	before, list, after := "", v, ""
	switch {
	case strings.HasSuffix(command, "SCAN") && len(v.Items) == 2 && len(v.Items[1].Items) > 1:
		before, list, after = "["+v.Items[0].String()+" unordered ", v.Items[1], "]"
	case noOrder[command] && len(v.Items) > 1:
		before = "unordered "
	}
	text := list.String()
	line := "> " + before
	if len(list.Items) == 0 {
		return []string{line + text + after}
	}
	open := strings.IndexAny(text, "[{") + 1 // after "pairs", too
	line += text[:open]
	for i, item := range list.Items {
		word := item.String()
		if i > 0 {
			word = " " + word
		}
		if len(line)+len(word) > 110 {
			lines = append(lines, line)
			line = ">"
		}
		line += word
	}
	return append(lines, line+text[len(text)-1:]+after)
}
