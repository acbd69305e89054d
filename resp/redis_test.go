package resp

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// startRedis starts a real redis-server and returns its address.
func startRedis(t *testing.T, flags ...string) string {
	t.Helper()
	need.ReferenceRedis(t)
	redis, err := harness.StartRedis(t.TempDir(), append([]string{"--enable-debug-command", "yes"}, flags...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { redis.Kill() })
	return redis.Addr
}

// This server answers the commands in testdata exactly as a real Redis does.
func TestConversation(t *testing.T) {
	for _, test := range []struct{ file, password string }{
		{"conversation.txt", ""},
		{"password.txt", "secret"},
		{"pubsub.txt", ""},
		{"acl.txt", ""},
		{"operator.txt", ""},
	} {
		t.Run(test.file, func(t *testing.T) {
			cfg := DefaultConfig()
			cfg.MaxBulkBytes, cfg.QueryBufferBytes, cfg.InflightBytes = 512<<20, 512<<20, 512<<20
			cfg.RequirePass = test.password
			_, ours := serve(t, cfg, newMemoryStore())
			redis := startRedis(t, "--requirepass", test.password)
			converseAll(t, filepath.Join("testdata", test.file), redis, ours)
		})
	}
}

// Debian's Redis 7.0.15 gives these replies. The release 7.0.12 has faults there, so they cannot be part of a conversation.
func TestRepliesOfPatchedRedis(t *testing.T) {
	_, address := serve(t, DefaultConfig(), newMemoryStore())
	c := dial(t, address)
	for line, want := range map[string]string{
		"ACL SETUSER alice %~a":                            "-ERR Error in ACL SETUSER modifier '%~a': Syntax error\r\n",
		"COMMAND GETKEYSANDFLAGS SORT_RO a BY w_* GET x_*": "*1\r\n*2\r\n$1\r\na\r\n*2\r\n+RO\r\n+access\r\n",
	} {
		if got := c.do(strings.Fields(line)...); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

func converseAll(t *testing.T, file, redis, ours string) {
	script, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	a, b := dial(t, redis), dial(t, ours)
	queueing := false
	for i, line := range strings.Split(string(script), "\n") {
		timeout := replyTimeout
		if rest, ok := strings.CutPrefix(line, "silent "); ok {
			line, timeout = rest, silenceTimeout
		}
		switch {
		case line == "" || line[0] == '#':
			continue
		case line == "new":
			a, b, queueing = dial(t, redis), dial(t, ours), false
			continue
		case line[0] == '"':
			if line, err = strconv.Unquote(line); err != nil {
				t.Fatalf("line %d: %v", i+1, err)
			}
		default:
			line += "\r\n"
		}
		exchange := converse
		if queueing = line == "MULTI\r\n" || queueing && !endsTransaction.MatchString(line); queueing {
			exchange = converseInTransaction
		}
		want, got := alike(exchange(a, line, timeout)), alike(exchange(b, line, timeout))
		if timeout == replyTimeout && strings.HasSuffix(want, silent) {
			t.Fatalf("line %d: Redis does not answer %q, and the line is not marked as silent", i+1, line)
		}
		if strings.HasPrefix(line, "OBJECT IDLETIME") && want[0] == ':' && got[0] == ':' {
			continue // whole seconds, of which one may begin at any moment
		}
		if got != want {
			t.Errorf("line %d: %q\n got %q\nwant %q", i+1, line, got, want)
		}
	}
}

// alike replaces the parts of a reply that may differ: in HELLO, COMMAND INFO, SLOWLOG and
// MONITOR.
func alike(reply string) string {
	reply = regexp.MustCompile(`\*6\r\n:\d+\r\n:\d+\r\n:\d+\r\n`).ReplaceAllString(reply, "<slow>")
	reply = regexp.MustCompile(`\$\d+\r\n127.0.0.1:\d+\r\n`).ReplaceAllString(reply, "<client>")
	reply = regexp.MustCompile(`\+\d+\.\d{6} \[(\d+) [^\]]*\]`).ReplaceAllString(reply, "+<time> [$1 <client>]")
	reply = regexp.MustCompile(`\$5\r\nnotes\r\n\$\d+\r\n.*\r\n`).ReplaceAllString(reply, "<notes>")
	reply = regexp.MustCompile(`\$\d\r\n7\.\d\.\d+\r\n`).ReplaceAllString(reply, "<version>")
	return regexp.MustCompile(`\$2\r\nid\r\n:\d+\r\n`).ReplaceAllString(reply, "<id>")
}

// converse sends data and returns all replies to it. To find their end, it sends an unknown
// command afterwards and waits for the error. "<closed>" or "<silent>" at the end means that
// there was none.
func converse(c *testClient, data string, timeout time.Duration) string {
	c.send(data)
	c.Write([]byte(command(endOfReply)))
	return collect(c, timeout)
}

var endsTransaction = regexp.MustCompile(`^(EXEC|DISCARD|RESET|QUIT)\r`)

// converseInTransaction sends one command and returns its reply. An unknown command behind it would abort the transaction.
func converseInTransaction(c *testClient, data string, timeout time.Duration) string {
	c.send(data)
	c.SetReadDeadline(time.Now().Add(timeout))
	return c.reply()
}

const (
	endOfReply = "end-of-reply"
	silent     = "<silent>"

	replyTimeout   = wait.Timeout
	silenceTimeout = 200 * time.Millisecond
)

// collect returns the replies up to the end.
func collect(c *testClient, timeout time.Duration) string {
	var all, messages strings.Builder // Redis sends some messages before a reply and some after it
	for {
		c.SetReadDeadline(time.Now().Add(timeout))
		reply, err := readReply(c.r)
		switch {
		case err != nil && os.IsTimeout(err):
			return messages.String() + all.String() + reply + silent
		case err != nil:
			return messages.String() + all.String() + reply + "<closed>"
		case strings.Contains(reply, endOfReply):
			return messages.String() + all.String()
		case strings.HasPrefix(reply, ">"):
			messages.WriteString(reply)
		default:
			all.WriteString(reply)
		}
	}
}

// Operators see in CLIENT LIST what clients do, and libraries see whether a client waits.
func TestClientFlags(t *testing.T) {
	_, ours := serve(t, DefaultConfig(), newMemoryStore())
	redis := startRedis(t)
	fields := regexp.MustCompile(` (flags|multi|redir|cmd)=\S+`)
	for i, test := range []struct{ does, last string }{
		{"CLIENT TRACKING ON\r\n", "client|tracking"},
		{"CLIENT TRACKING ON BCAST PREFIX a\r\n", "client|tracking"},
		{"SUBSCRIBE a\r\nCLIENT TRACKING ON OPTIN\r\n", "client|tracking"},
		{"WATCH a\r\nMULTI\r\nGET a\r\n", "get"},
		{"CLIENT NO-EVICT ON\r\nMULTI\r\n", "multi"},
		{"MONITOR\r\n", "monitor"},
		{"BLPOP nokey 0\r\n", "blpop"},
	} {
		name := fmt.Sprint("client-", i)
		look := func(addr string, until func(seen string) bool) (seen string) {
			observer, c := dial(t, addr), dial(t, addr)
			converse(c, "HELLO 3 SETNAME "+name+"\r\n", replyTimeout)
			c.send(test.does)
			defer c.Close()
			wait.Within(wait.Timeout/2, func() error { // before the deadline of the connection
				for line := range strings.Lines(converse(observer, "CLIENT LIST\r\n", replyTimeout)) {
					if strings.Contains(line, "name="+name+" ") {
						seen = strings.Join(fields.FindAllString(line, -1), "")
					}
				}
				if !until(seen) {
					return errors.New(seen)
				}
				return nil
			})
			return seen
		}
		want := look(redis, func(seen string) bool { return strings.Contains(seen, "cmd="+test.last) })
		if got := look(ours, func(seen string) bool { return seen == want }); got != want {
			t.Errorf("%q: got %q, want %q", test.does, got, want)
		}
	}
}
