package suite

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/fsm"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/random"
	"holdfast/test/kit/wait"
)

// CheckAOFImport sends random commands, and then the extra ones, to the redis-server in the PATH. The import of its
// appendonlydir, with a base in either format, must equal what it loads from there itself. CheckAOFImport returns both servers.
func CheckAOFImport(t *testing.T, seed uint64, commands int, extra ...string) (ours, redis *harness.Node) {
	t.Helper()
	c, err := harness.New(harness.Config{Binary: Binary, Dir: t.TempDir(), Nodes: 1})
	if err != nil {
		t.Fatal(err)
	}
	EndsWith(t, c)
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	ours = c.Nodes[0]
	source := random.New(seed, "flushall")
	for _, preamble := range []string{"no", "yes"} {
		redis = StartRedis(t, "--appendonly", "yes", "--appendfsync", "no", "--aof-use-rdb-preamble", preamble, "--aof-timestamp-enabled", "yes")
		conn := DialNode(t, redis)
		sendRandom(t, conn, source, commands/2)
		Do(t, conn, "BGREWRITEAOF")
		wait.For(t, func() error {
			if info, err := redis.Info("persistence"); err != nil || info["aof_rewrite_in_progress"]+info["aof_rewrite_scheduled"] != "00" {
				return fmt.Errorf("the rewrite goes on: %v", err)
			}
			return nil
		})
		sendRandom(t, conn, source, commands/2)
		for _, line := range append([]string{"MULTI", "SET extended v PX 200", "PEXPIREAT extended 4102444800000", "EXEC"}, extra...) {
			Do(t, conn, strings.Fields(line)...)
		}
		time.Sleep(200 * time.Millisecond) // until the first deadline has passed
		if err := redis.Stop(); err != nil {
			t.Fatal(err)
		}
		CheckImport(t, ours, redis, "appendonlydir")
	}
	return ours, redis
}

func sendRandom(t *testing.T, conn *harness.Conn, source *random.Source, commands int) {
	t.Helper()
	var lines [][]string
	for range commands {
		args := source.Command()
		var words [][]byte
		for _, arg := range args {
			words = append(words, []byte(arg))
		}
		switch cmd, err := fsm.Lookup(words); {
		case err != nil, cmd.Flags&fsm.Write == 0, cmd.Container == "ACL", cmd.Container == "CONFIG":
		case cmd.Name == "LSET" && slices.Contains(args, "-9223372036854775808"): // Redis accepts this index by an overflow
		case source.IntN(100) == 0:
			lines = append(lines, []string{"SELECT", strconv.Itoa(source.IntN(3))})
		case cmd.Flags&fsm.Blocking != 0, source.IntN(10) == 0: // nothing blocks in a transaction
			lines = append(lines, []string{"MULTI"}, args, []string{"INCR", "transactions"}, []string{"EXEC"})
		default:
			lines = append(lines, args)
		}
	}
	for pipeline := range slices.Chunk(lines, 100) {
		if _, err := conn.Pipeline(pipeline...); err != nil {
			t.Fatal(err)
		}
	}
}

// CheckImport empties ours, imports a file of a redis-server, starts that if it was stopped, and compares the two.
func CheckImport(t *testing.T, ours, redis *harness.Node, file string) {
	t.Helper()
	MustDo(t, ours, "FLUSHALL")
	MustDo(t, ours, "FUNCTION", "FLUSH")
	if out, err := exec.CommandContext(t.Context(), Binary, "import", "rdb", filepath.Join(redis.Dir, file), "--to", ours.Addr).CombinedOutput(); err != nil {
		t.Fatalf("import of %s: %v\n%s", file, err, out)
	}
	if !redis.Running() {
		if err := redis.Start(); err != nil {
			t.Fatal(err)
		}
		if err := redis.WaitServing(time.Minute); err != nil {
			t.Fatal(err)
		}
	}
	SameKeys(t, ours, redis)
}

// SameKeys compares the values and deadlines of all keys, and the sources of the libraries.
func SameKeys(t *testing.T, ours, redis *harness.Node) {
	t.Helper()
	_, err := redis.Do("HPEXPIRETIME", "none", "FIELDS", "1", "f")
	got, want := contents(t, ours, err == nil), contents(t, redis, err == nil)
	for key := range want {
		if got[key] != want[key] {
			t.Errorf("%s: got %.600s, want %.600s", key, got[key], want[key])
		}
	}
	if len(got) != len(want) || len(want) < 10 {
		t.Errorf("got %d keys and libraries, want %d, and at least 10", len(got), len(want))
	}
}

func contents(t *testing.T, n *harness.Node, fieldDeadlines bool) map[string]string {
	conn := DialNode(t, n)
	all := map[string]string{}
	for _, library := range Do(t, conn, "FUNCTION", "LIST", "WITHCODE").([]any) {
		fields := library.([]any)
		all[fmt.Sprint("library ", fields[1])] = fmt.Sprint(fields[len(fields)-1])
	}
	for db := range fsm.Databases {
		Do(t, conn, "SELECT", strconv.Itoa(db))
		for _, key := range Do(t, conn, "KEYS", "*").([]any) {
			value := valueOf(t, conn, key.(string), fieldDeadlines)
			all[fmt.Sprintf("%q in database %d", key, db)] = fmt.Sprintf("%q until %d", value, Do(t, conn, "PEXPIRETIME", key.(string)))
		}
	}
	return all
}

// valueOf returns a key's type and elements, in an order and a notation that do not depend on the server.
func valueOf(t *testing.T, conn *harness.Conn, key string, fieldDeadlines bool) []string {
	list := func(args ...string) []any { return Do(t, conn, args...).([]any) }
	kind := Do(t, conn, "TYPE", key).(string)
	var parts []string
	add := func(part ...any) { parts = append(parts, fmt.Sprintln(part...)) }
	switch kind {
	case "string":
		add(Do(t, conn, "GET", key))
	case "list":
		add(list("LRANGE", key, "0", "-1")...)
	case "set":
		for _, member := range list("SMEMBERS", key) {
			add(member)
		}
	case "hash":
		for field := range slices.Chunk(list("HGETALL", key), 2) {
			if fieldDeadlines {
				deadline := list("HPEXPIRETIME", key, "FIELDS", "1", field[0].(string))[0].(int64)
				field = append(field, min(deadline, int64(fsm.MaxFieldDeadline))) // Valkey allows later ones
			}
			add(field...)
		}
	case "zset":
		for member := range slices.Chunk(list("ZRANGE", key, "0", "-1", "WITHSCORES"), 2) {
			score, _ := strconv.ParseFloat(member[1].(string), 64)
			add(member[0], score+0) // -0 is 0
		}
	case "stream":
		add(list("XRANGE", key, "-", "+")...)
		for _, group := range list("XINFO", "GROUPS", key) {
			info := group.([]any)
			add(info[:8]...) // name, consumers, pending, last-delivered-id
			for _, entry := range list("XPENDING", key, info[1].(string), "-", "+", "100000") {
				pending := entry.([]any)
				add(info[1], pending[0], pending[1], pending[3])
			}
		}
	}
	slices.Sort(parts)
	return append(parts, kind)
}
