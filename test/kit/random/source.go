// Package random makes random commands. It covers every row of the command table and follows the
// syntax there. Most values make sense, and some commands have mistakes.
//
//   - source.go: choose a command and its arguments
//   - grammar.go: the Syntax column of the table
//   - values.go, scripts.go, functions.go: a generator for each kind of argument
//
// A new command needs nothing here, unless its syntax has a new kind of argument: add a generator
// for that to values.go.
package random

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"holdfast/fsm"
)

// Source makes commands. Equal seeds make equal commands.
type Source struct {
	// Near makes keys expire within a few seconds of Now, which is in Unix milliseconds. Otherwise
	// deadlines have passed or are far away, and no two are so close that their order depends on
	// some milliseconds.
	Near bool
	Now  int64

	// Sessions makes a third of the commands concern session policies.
	Sessions bool

	// HighDatabases makes commands use databases beyond the default 16.
	HighDatabases bool

	*rand.Rand
	rows    []row
	command string // the command that is being made, in lower case
	group   string
	entries int  // that XADD was told to add with an id
	lex     bool // the command is for sorted sets whose scores are all equal: otherwise the result of ranges by member is "unspecified", says Redis
}

type row struct {
	*fsm.Command
	syntax []node
	weight int // out of 100
}

// weights make those commands rare that would leave too few keys.
var weights = map[string]int{"flushall": 1, "flushdb": 2, "swapdb": 10, "del": 40, "unlink": 40, "move": 40, "function|flush": 5, "function|delete": 20, "function|restore": 20}

// New returns a source of all commands in the table, except for some full names.
func New(seed uint64, without ...string) *Source {
	s := &Source{Rand: rand.New(rand.NewPCG(seed, 0))}
	add := func(cmd *fsm.Command) {
		if slices.Contains(without, cmd.FullName()) || cmd.Flags&(fsm.Write|fsm.ReadOnly) == 0 || cmd.Container == "SESSION" {
			return
		}
		r := row{cmd, parse(cmp.Or(plainPolicies[cmd.FullName()], cmd.Syntax)), 100}
		if w, ok := weights[cmd.FullName()]; ok {
			r.weight = w
		}
		s.rows = append(s.rows, r)
	}
	for _, cmd := range fsm.Commands() {
		if cmd.Subcommands == nil {
			add(&cmd)
		}
		for i := range cmd.Subcommands {
			add(&cmd.Subcommands[i])
		}
	}
	return s
}

// inLex has commands that are also useful for ranges by member.
var inLex = []string{"zadd", "zrem", "zcard", "zrange", "zrangestore"}

// Command makes a command.
func (s *Source) Command() (args []string) {
	if s.Sessions && s.IntN(3) == 0 {
		return s.sessionCommand()
	}
	r := s.rows[s.IntN(len(s.rows))]
	for s.IntN(100) >= r.weight {
		r = s.rows[s.IntN(len(s.rows))]
	}
	s.command, s.group = r.FullName(), r.Group
	s.lex = strings.Contains(s.command, "lex") || slices.Contains(inLex, s.command) && s.IntN(4) == 0
	args = strings.Split(s.command, "|")
	name := len(args)
	args = s.sequence(args, r.syntax)
	s.amend(args)
	switch s.command {
	case "sort", "sort_ro":
		args = amendSort(args)
	case "xread", "xreadgroup":
		args = s.amendXread(args)
	}
	if count := slices.Index(args, "COUNT"); s.group == "geo" && count > 0 && r.Writes(words(args)) && !slices.Contains(args, "ANY") {
		// Which of several members at the same distance are stored depends on the algorithm.
		args = slices.Insert(args, count+2, "ANY")
	}
	if s.IntN(25) == 0 && !(s.lex && r.Flags&fsm.Write != 0) {
		args = s.mistake(args, name)
	}
	return args
}

func (s *Source) sequence(args []string, nodes []node) []string {
	for _, n := range nodes {
		switch {
		case n.word != "" && n.isToken():
			args = append(args, n.word)
		case n.word == "numkeys" || n.word == "numfields":
			args = append(args, "\x00"+n.word) // see amend
		case n.word != "":
			args = append(args, generators[n.word](s))
		default:
			for range s.times(n.how) {
				args = s.sequence(args, n.either[s.IntN(len(n.either))])
			}
		}
	}
	return args
}

func (s *Source) times(how group) int {
	switch {
	case how == optional:
		return s.IntN(5) / 3
	case how == one:
		return 1
	case s.IntN(50) == 0:
		return s.IntN(150)
	}
	return s.IntN(4)
}

// amend fills in arguments that depend on others: the number of keys, and the ends of ranges.
func (s *Source) amend(args []string) {
	for i, arg := range args {
		switch arg {
		case "\x00numkeys", "\x00numfields":
			n := 0
			for i+1+n < len(args) && !slices.Contains(afterKeys, args[i+1+n]) {
				n++
			}
			if s.command == "hsetex" || s.command == "msetex" {
				n /= 2 // each field or key has a value
			}
			if s.IntN(20) == 0 {
				n += s.IntN(4) - 2
			}
			args[i] = strconv.Itoa(n)
		case "BYSCORE", "BYLEX":
			if !s.lex {
				args[i] = "BYSCORE"
			}
			at := slices.Index([]string{"zrange", "zrangestore"}, s.command) + 2
			if at >= 2 && s.IntN(10) > 0 {
				end := generators["min"]
				if args[i] == "BYLEX" {
					end = lexEnd
				}
				args[at], args[at+1] = end(s), end(s)
			}
		}
	}
}

// amendSort avoids what Redis leaves open:
//
//   - Whether it can sort numbers depends on errno, which an earlier strtod may have set. So only
//     strings are stored.
//   - If two elements have equal strings as weights, their order depends on the algorithm.
func amendSort(args []string) []string {
	if slices.Contains(args, "STORE") && !slices.Contains(args, "ALPHA") && len(args) > 2 {
		args = slices.Insert(args, 2, "ALPHA")
	}
	if by := slices.Index(args, "BY"); by > 0 && by+1 < len(args) && slices.Contains(args, "ALPHA") {
		args[by+1] = "nosort"
	}
	return args
}

func words(args []string) (words [][]byte) {
	for _, arg := range args {
		words = append(words, []byte(arg))
	}
	return words
}

// amendXread makes as many ids as keys.
func (s *Source) amendXread(args []string) []string {
	first := slices.Index(args, "STREAMS") + 1
	keys := first
	for keys < len(args) && len(args[keys]) == 2 && args[keys][0] >= 'a' { // "x1": see key
		keys++
	}
	args = args[:keys]
	for range keys - first {
		args = append(args, streamID(s))
	}
	return args
}

// afterKeys has the words that can follow a counted list of keys.
var afterKeys = []string{"LEFT", "RIGHT", "MIN", "MAX", "LIMIT", "WEIGHTS", "AGGREGATE", "WITHSCORES", "COUNT",
	"NX", "XX", "EX", "PX", "EXAT", "PXAT", "KEEPTTL"}

// mistake changes a command so that it will probably be refused. name is the number of words in
// its name.
func (s *Source) mistake(args []string, name int) []string {
	i := name
	if len(args) > name {
		i += s.IntN(len(args) - name)
	}
	switch s.IntN(5) {
	case 0:
		return args[:i]
	case 1:
		return append(args, s.pick("x", "", "1", "NX", "GET", "COUNT", "LIMIT"))
	case 2:
		return slices.Insert(args, i, s.pick("x", "0", "-1", "REV", "XX"))
	case 3:
		if i < len(args) {
			args[i] = s.pick("", "x", "-1", "1.5", "99999999999999999999", " 1", "a\r\nb")
		}
		return args
	}
	if i < len(args) {
		return append(args, args[i])
	}
	return args
}

func (s *Source) pick(from ...string) string { return from[s.IntN(len(from))] }
