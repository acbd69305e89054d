package sim

import (
	"fmt"
	"go/ast"
	"go/parser"
	gotoken "go/token"
	"go/types"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/fsm"
	"holdfast/test/kit/harness"
)

var (
	errorCode = regexp.MustCompile(`^[A-Z]{3,}$`)
	// A literal that is a reply, or with which Holdfast compares the beginning of one.
	replyLiteral = regexp.MustCompile(`^([-+][A-Z]{2,}|ERR )`)
)

// ownTexts collects from Holdfast's source the errors and statuses that it can answer with.
func ownTexts(t *testing.T) (texts []string) {
	for _, dir := range []string{"cluster", "cmd", "fsm", "internal", "resp"} {
		err := filepath.WalkDir("../../"+dir, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			file, err := parser.ParseFile(gotoken.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err != nil {
				return err
			}
			for node := range ast.Preorder(file) {
				if text, _, _ := strings.Cut(strings.ReplaceAll(replyIn(node), "\r", ""), "\n"); text != "" {
					texts = append(texts, text)
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, known := range []string{fsm.ErrPutOff.Error(), fsm.ErrStale.Error(), "UNCERTAIN " + outbox.ErrUncertain.Error(), "QUEUED"} {
		if !slices.Contains(texts, known) {
			t.Fatalf("%q was not found in the source", known)
		}
	}
	slices.Sort(texts)
	return slices.Compact(texts)
}

// replyIn returns the text of the reply that a piece of source spells out, or "".
func replyIn(node ast.Node) string {
	var maker ast.Expr
	var parts []ast.Expr
	switch node := node.(type) {
	case *ast.BasicLit:
		if text := constantText(node); replyLiteral.MatchString(text) {
			return strings.TrimLeft(text, "-+")
		}
	case *ast.CallExpr:
		maker, parts = node.Fun, node.Args
	case *ast.CompositeLit:
		maker, parts = node.Type, node.Elts
	}
	if maker == nil {
		return ""
	}
	name := types.ExprString(maker)
	if !strings.HasSuffix(name, "Error") && !strings.HasSuffix(name, "Status") {
		return ""
	}
	var words []string
	for _, part := range parts {
		if text := constantText(part); len(words) > 0 || errorCode.MatchString(text) {
			words = append(words, text)
		}
	}
	return strings.Join(words, " ")
}

// constantText joins the string literals of an expression.
func constantText(expr ast.Expr) (text string) {
	for node := range ast.Preorder(expr) {
		if literal, ok := node.(*ast.BasicLit); ok && literal.Kind == gotoken.STRING {
			part, _ := strconv.Unquote(literal.Value)
			text += part
		}
	}
	return text
}

// everywhere runs a test on a connection to the leader, to a follower and to an agent.
func (s *street) everywhere(test func(where string, c *respClient)) {
	time.Sleep(3 * time.Second) // the agent learns the version and the policies
	for _, at := range []struct{ where, ip string }{
		{"leader", s.leader().setupNow().ip}, {"follower", s.others(s.leader())[0].setupNow().ip}, {"agent", s.agent.ip},
	} {
		c := s.dial(at.ip)
		c.do("AUTH", adminPassword) // the scripts of a restricted user would all go through the log
		test(at.where, c)
		c.close()
	}
}

// exchange is a command with the reply that it must get.
type exchange struct {
	words []string
	want  string
}

func inTransaction(commands []exchange) []exchange {
	all := []exchange{{[]string{"MULTI"}, "+OK\r\n"}}
	exec := exchange{[]string{"EXEC"}, fmt.Sprintf("*%d\r\n", len(commands))}
	for _, command := range commands {
		all = append(all, exchange{command.words, "+QUEUED\r\n"})
		exec.want += command.want
	}
	return append(all, exec)
}

// expect sends commands as one pipeline.
func (s *street) expect(where string, c *respClient, commands ...exchange) {
	if s.Failed() {
		return
	}
	for _, command := range commands {
		c.AddWords(command.words...)
	}
	c.Flush()
	c.nc.SetReadDeadline(time.Now().Add(3 * deadline))
	for _, command := range commands {
		if got, err := c.Receive(); string(got) != command.want {
			s.fail("a wrong reply", "%q at the %s: got %q, %v, want %q", command.words, where, got, err, command.want)
		}
	}
}

// echoes returns writes and reads that answer with a text. Each script among the writes increments the key runs.
func echoes(text string) (scripts, values, reads []exchange) {
	const counts = "redis.call('incr','runs') return {[ARGV[1]]=ARGV[2]}"
	failure, bulk := "-"+text+"\r\n", string(fsm.BulkString("-"+text+"\r\n"))
	aborted := string(fsm.Aborted(fsm.Reply(failure)))
	scripts = []exchange{
		{[]string{"EVAL", counts, "0", "err", text}, failure},
		{[]string{"EVAL", counts, "0", "err", aborted[1 : len(aborted)-2]}, aborted},
		{[]string{"EVAL", counts, "0", "ok", text}, "+" + text + "\r\n"},
	}
	values = []exchange{
		{[]string{"SET", "k", failure}, "+OK\r\n"},
		{[]string{"GET", "k"}, bulk},
		{[]string{"RPUSH", "l", text}, ":1\r\n"},
		{[]string{"BLMOVE", "l", "l", "LEFT", "LEFT", "1"}, string(fsm.BulkString(text))},
		{[]string{"DEL", "l"}, ":1\r\n"},
	}
	return scripts, values, []exchange{{[]string{"EVAL_RO", "return {err=ARGV[1]}", "0", text}, failure}}
}

// Scripts and values get every text that Holdfast itself can answer with. Each command runs once, and its client gets that text.
func TestRepliesSteerNothing(t *testing.T) {
	t.Parallel()
	texts, seed := ownTexts(t), harness.Seed(t)
	t.Logf("%d texts", len(texts))
	simulate(t, func(t *testing.T) {
		inStreet(t, seed, func(s *street) {
			dice, runs := s.dice(1), 0
			s.everywhere(func(where string, c *respClient) {
				dice.Shuffle(len(texts), func(i, j int) { texts[i], texts[j] = texts[j], texts[i] })
				for some := range slices.Chunk(texts, 5+dice.IntN(20)) {
					var writes, reads []exchange
					for _, text := range some {
						scripts, values, read := echoes(text)
						s.expect(where, c, scripts[0])
						writes = slices.Concat(writes, scripts, values)
						reads = append(reads, read...)
						runs += 1 + 2*len(scripts)
					}
					s.expect(where, c, slices.Concat(writes, reads)...)
					s.expect(where, c, inTransaction(writes)...)
					s.expect(where, c, inTransaction(reads)...)
					s.expect(where, c, exchange{[]string{"INCRBY", "runs", "0"}, fmt.Sprintf(":%d\r\n", runs)})
				}
			})
		})
	})
}

// A real limit fails a transaction that only reads, wherever that runs.
func TestLimitFailsReadingTransaction(t *testing.T) {
	simulate(t, func(t *testing.T) {
		inStreet(t, 1, func(s *street) {
			s.everywhere(func(where string, c *respClient) {
				if got := c.pipeline("SET k v; MULTI; EVAL_RO string.rep('x',2e9) 0; EXEC"); got != "OK OK QUEUED EXECABORT" {
					t.Errorf("at the %s: got %q", where, got)
				}
			})
		})
	})
}
