// Package conversation runs scripts of commands with the replies that are expected. The same
// script runs on a bare fsm.Machine, on a cluster and on Redis.
//
//	# A comment. Words are quoted as in redis-cli: "a\x00b", 'b c'.
//	SET k "a b" EX 100
//	> OK
//	GET k
//	> "a b"
//	TTL k
//	> about 100s
//	at 1500
//
// "at 1500" continues 1500 ms after the beginning. In virtual time that is exact; with a real
// server it may be later. So a script must not check that a key is still there shortly before its
// deadline.
//
// Scripts use the commands of the keyspace, and SELECT. Package resp has conversations of its own
// for the commands that a connection answers.
//
// In a word, {s} and {ms} are the Unix time at the beginning, in seconds or milliseconds. {s+100}
// is 100 s later. {3*ab} is "ababab".
//
// A reply may continue in further lines that begin with ">". It is one of these:
//
//	OK  "bulk"  12  -ERR text  nil  nil-array  ["a" 1]  +"any status"  -"ERR any text"
//	{"key" 1}  ~["a" "b"]  ,1.5  #t  ="txt:..."     maps and other types of RESP3; in RESP2, their replacements
//	pairs ["a" ,1 "b" ,2]                           [["a" ,1] ["b" ,2]]; flat in RESP2
//	any                                             anything but an error
//	any-of ["a" "b"]                                "a" or "b"
//	unordered ["a" "b"]  unordered {"k" 1 "l" 2}    all of them in any order; pairs stay together
//	2-of ["a" "b" "c"]                              two of them
//	5-from pairs ["a" 1]                            five of them; the same one may come again
//	about 100s  about 100000ms                      exact in virtual time
//
// A command that waits needs a connection of its own, which has a name. The script goes on while it waits:
//
//	alice: BLPOP list 0
//	RPUSH list a
//	> 1
//	alice:
//	> ["list" "a"]
//
// These clients use database 0. Before another one begins to wait, the replies to all that have one must be read.
//
// With the line "not in redis 7.0", a script does not run on Redis.
package conversation

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
)

// ownMark is the line of a script that does not run on Redis.
const ownMark = "not in redis 7.0"

// Script is a conversation.
type Script struct {
	Name  string
	Steps []Step
	Own   bool // Redis 7.0 does not know the commands
	lines []string
}

// Step is a command and the expected reply.
type Step struct {
	At     int64    // milliseconds after the beginning
	Client string   // one that waits: with Args it begins to, and without Args its reply is expected
	Args   []string // see expand
	Line   int      // of the command, counted from 1
	want   string
	end    int // the line after the reply, counted from 0
}

var clientName = regexp.MustCompile(`^([a-z]+):( |$)`)

// Load reads a script from a file.
func Load(path string) (*Script, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	s := &Script{Name: path, lines: strings.Split(strings.TrimSuffix(string(data), "\n"), "\n")}
	var at int64
	var last *Step
	for i, line := range s.lines {
		switch text := strings.TrimSpace(line); {
		case text == "" || text[0] == '#':
			last = nil
		case text[0] == '>':
			if last == nil {
				return nil, fmt.Errorf("%s:%d: a reply to nothing", path, i+1)
			}
			last.want = strings.TrimSpace(last.want + " " + strings.TrimSpace(text[1:]))
			last.end = i + 1
		case text == ownMark:
			s.Own, last = true, nil
		case strings.HasPrefix(text, "at "):
			next, err := strconv.ParseInt(text[3:], 10, 64)
			if err != nil || next < at {
				return nil, fmt.Errorf("%s:%d: %q after %d", path, i+1, text, at)
			}
			at, last = next, nil
		default:
			client := ""
			if name := clientName.FindStringSubmatch(text); name != nil {
				client, text = name[1], text[len(name[0]):]
			}
			args, err := words(text)
			if err != nil {
				return nil, fmt.Errorf("%s:%d: %w", path, i+1, err)
			}
			s.Steps = append(s.Steps, Step{At: at, Client: client, Args: args, Line: i + 1, end: i + 1})
			last = &s.Steps[len(s.Steps)-1]
		}
	}
	for _, step := range s.Steps {
		if step.racesClock() {
			return nil, fmt.Errorf("%s:%d: a busy machine takes its time: about %s", path, step.Line, step.want)
		}
	}
	return s, nil
}

// racesClock reports whether the expected reply is right only on a fast machine: a TTL to the
// second.
func (s *Step) racesClock() bool {
	if s.Client != "" || !strings.EqualFold(s.Args[0], "TTL") && !strings.EqualFold(s.Args[0], "PTTL") {
		return false
	}
	left, err := strconv.ParseInt(s.want, 10, 64)
	return err == nil && left > 0
}

// words splits a line as redis-cli does.
func words(line string) (words []string, err error) {
	for line = strings.TrimLeft(line, " "); line != ""; line = strings.TrimLeft(line, " ") {
		var word string
		switch line[0] {
		case '"':
			quoted, err := strconv.QuotedPrefix(line)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", line, err)
			}
			if word, err = strconv.Unquote(quoted); err != nil {
				return nil, fmt.Errorf("%s: %w", quoted, err)
			}
			line = line[len(quoted):]
		case '\'':
			var ok bool
			if word, line, ok = strings.Cut(line[1:], "'"); !ok {
				return nil, fmt.Errorf("' without an end: %s", word)
			}
		default:
			word, line, _ = strings.Cut(line, " ")
			line = " " + line
		}
		if line != "" && line[0] != ' ' {
			return nil, fmt.Errorf("no space before %s", line)
		}
		words = append(words, word)
	}
	return words, nil
}

var template = regexp.MustCompile(`\{(?:(s|ms)([+-]\d+)?|(\d+)\*([^{}]*))\}`)

// expand replaces the templates in a word. begin is in milliseconds.
func expand(word string, begin int64) string {
	return template.ReplaceAllStringFunc(word, func(found string) string {
		parts := template.FindStringSubmatch(found)
		if parts[1] == "" {
			n, _ := strconv.Atoi(parts[3])
			return strings.Repeat(parts[4], n)
		}
		offset, _ := strconv.ParseInt(parts[2], 10, 64)
		if parts[1] == "s" {
			return strconv.FormatInt(begin/1000+offset, 10)
		}
		return strconv.FormatInt(begin+offset, 10)
	})
}
