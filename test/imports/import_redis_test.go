//go:build long

package imports

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/internal/keytext"
	"holdfast/internal/starttls"
	"holdfast/test/internal/sessions"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

const (
	liveSecret = "hunter2-of-the-source"
	farAway    = "4102444800123"
)

// liveCopy runs holdfast import redis, and checks its exit status and that it has printed some texts, but not the password.
func liveCopy(t *testing.T, status int, args []string, want ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	command := exec.CommandContext(ctx, suite.Binary, append([]string{"import", "redis"}, args...)...)
	printed, _ := command.CombinedOutput()
	out := string(printed)
	suite.RefuseMarkedIDs(t, out, args...)
	if command.ProcessState.ExitCode() != status || strings.Contains(out, "hunter2") ||
		slices.ContainsFunc(want, func(text string) bool { return !strings.Contains(out, text) }) {
		t.Fatalf("%q: %v, want status %d and %q:\n%.3000s", args, command.ProcessState, status, want, out)
	}
	return out
}

func between(from, to *harness.Node, flags ...string) []string {
	return append([]string{from.Addr, "--to", to.Addr}, flags...)
}

func oneHoldfast(t *testing.T, flags ...string) *harness.Node {
	t.Helper()
	c, err := harness.New(harness.Config{Binary: suite.Binary, Dir: t.TempDir(), Nodes: 1, Flags: flags})
	if err != nil {
		t.Fatal(err)
	}
	suite.EndsWith(t, c)
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	return c.Nodes[0]
}

// runLines runs commands that semicolons separate, on one connection.
func runLines(t *testing.T, n *harness.Node, lines string) {
	t.Helper()
	conn := suite.DialNode(t, n)
	for line := range strings.SplitSeq(lines, ";") {
		suite.Do(t, conn, strings.Fields(line)...)
	}
}

func fillWith(t *testing.T, n *harness.Node, count int, command func(i string) []string) {
	t.Helper()
	if err := harness.Fill(n.Addr, count, func(i int) []string { return command(strconv.Itoa(i + 1)) }); err != nil {
		t.Fatal(err)
	}
}

func wantReply(t *testing.T, n *harness.Node, line string, want any) {
	t.Helper()
	if got := suite.MustDo(t, n, strings.Fields(line)...); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("%s: got %v, want %v", line, got, want)
	}
}

// fillAllTypes writes small and large values of every type, half of them with deadlines.
func fillAllTypes(t *testing.T, n *harness.Node, fieldDeadlines bool) {
	t.Helper()
	runLines(t, n, "SET string v;SET counter 42;RPUSH list a b a;SADD set a b;SADD numbers 1 2;HSET hash a 1 b 2;PFADD log a b;"+
		"ZADD zset 0.1 a -inf b inf c 1e300 d -0 e;GEOADD geo 13.36 38.11 p;XGROUP CREATE unused g $ MKSTREAM;XADD drained MAXLEN 0 7-7 f v;"+
		"SELECT 3;SET elsewhere v;HSET hash other 3")
	suite.MustDo(t, n, "MSET", "", "no name", "empty", "", "\x00\xff\r\n{", "\x00\xff\r\n", "large string", strings.Repeat("0123456789é", 300_000))
	suite.MustDo(t, n, "FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 1 end)")
	fillWith(t, n, 1500, func(i string) []string { return []string{"SET", "sess:" + i, i, "PXAT", farAway} })
	fillWith(t, n, 6000, func(i string) []string { return []string{"RPUSH", "large-list", i} })
	fillWith(t, n, 6000, func(i string) []string { return []string{"SADD", "large-set", "m" + i} })
	fillWith(t, n, 6000, func(i string) []string { return []string{"HSET", "large-hash", i, i} })
	fillWith(t, n, 6000, func(i string) []string { return []string{"ZADD", "large-zset", i + ".3", i} })
	fillWith(t, n, 3, func(i string) []string { return []string{"HSET", "wide-hash", i, strings.Repeat(i, 1_200_000)} })
	for key, entries := range map[string]int{"stream": 20, "large-stream": 6000} {
		fillWith(t, n, entries, func(i string) []string { return []string{"XADD", key, i + "-1", "f", i, "f", "again"} })
		runLines(t, n, strings.ReplaceAll(fmt.Sprintf("XGROUP CREATE K g 0;XGROUP CREATE K late $;XGROUP CREATECONSUMER K g idle;"+
			"XREADGROUP GROUP g a COUNT 6 STREAMS K >;XREADGROUP GROUP g b COUNT %d STREAMS K >;XCLAIM K g b 0 4-1;XACK K g 6-1;"+
			"XTRIM K MINID 3;XDEL K 5-1 %d-1", entries/2, entries), " K ", " "+key+" "))
	}
	for _, key := range []string{"string", "list", "hash", "stream", "large string", "large-list", "large-zset", "large-stream"} {
		suite.MustDo(t, n, "PEXPIREAT", key, farAway)
	}
	if fieldDeadlines {
		runLines(t, n, "HPEXPIREAT hash "+farAway+" FIELDS 1 a;HPEXPIREAT large-hash "+farAway+" FIELDS 2 7 5000")
	}
}

// hosted starts a server that, like a hosted one, has TLS and a password but no SYNC, PSYNC or CONFIG. It returns the server,
// whose plain port is for the test, and the arguments that name it as a source.
func hosted(t *testing.T, rules ...string) (*harness.Node, []string) {
	t.Helper()
	dir, port := t.TempDir(), suite.UnusedPort(t)
	ca, err := harness.NewCA(dir, "ca")
	if err != nil {
		t.Fatal(err)
	}
	cert, key, err := ca.Issue(filepath.Join(dir, "server"), "server", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	n := suite.StartRedis(t, "--tls-port", port, "--tls-cert-file", cert, "--tls-key-file", key, "--tls-auth-clients", "no",
		"--rename-command", "SYNC", "", "--rename-command", "PSYNC", "", "--rename-command", "CONFIG", "")
	suite.MustDo(t, n, append([]string{"ACL", "SETUSER", "mover", "on", ">" + liveSecret, "~*"}, rules...)...)
	return n, []string{"rediss://mover:" + liveSecret + "@127.0.0.1:" + port, "--source-tls-ca", ca.File}
}

func TestImportRedisServers(t *testing.T) {
	ours := suite.Start(t).Nodes[1]
	for _, store := range []string{"", "redis-8", "valkey-9"} {
		for name, rules := range map[string][]string{"by DUMP": {"+@all"}, "by type": {"+@all", "-dump", "-memory"}} {
			t.Run(cmp.Or(store, "redis-7.0")+" "+name, func(t *testing.T) {
				if store != "" {
					suite.UseInstalled(t, store)
				}
				runLines(t, ours, "FLUSHALL;FUNCTION FLUSH")
				redis, args := hosted(t, rules...)
				fillAllTypes(t, redis, store != "")
				args = append(args, "--to", ours.Addr)
				liveCopy(t, 0, append(args, "--dry-run"), "1525 would be taken")
				wantReply(t, ours, "DBSIZE", 0)
				liveCopy(t, 0, args, "1525 taken")
				suite.SameKeys(t, ours, redis)
				liveCopy(t, 0, args, "1525 left out: there already")
				liveCopy(t, 0, append(args, "--verify"), "1524 equal")

				// The way back.
				runLines(t, redis, "FLUSHALL;FUNCTION FLUSH")
				liveCopy(t, 0, []string{ours.Addr, "--to", args[0], "--tls-ca", args[2], "--mirror", "--verify"}, "1525 taken", "1524 equal")
				suite.SameKeys(t, ours, redis)
			})
		}
	}
}

// Redis 7.0 refuses the payloads of Redis 8, and has no deadlines of fields.
func TestImportRedisToOlder(t *testing.T) {
	old, ours := suite.StartRedis(t), oneHoldfast(t)
	suite.UseInstalled(t, "redis-8")
	current := suite.StartRedis(t)
	fillAllTypes(t, current, false)
	liveCopy(t, 0, between(current, old), "1525 taken")
	suite.SameKeys(t, current, old)

	runLines(t, ours, "HSET timed a 1;HPEXPIREAT timed "+farAway+" FIELDS 1 a;SET plain v")
	runLines(t, old, "FLUSHALL")
	liveCopy(t, 1, between(ours, old, "--show-keys"), `failed: "timed" in database 0: target: ERR unknown command 'HPEXPIREAT'`, "1 taken")
	wantReply(t, old, "KEYS *", "[plain]")
}

// Redis 6.2 refuses Holdfast's payloads, and knows deadlines only as TTLs.
func TestImportRedisSix(t *testing.T) {
	suite.UseInstalled(t, "redis-6.2")
	redis, ours := suite.StartRedis(t), oneHoldfast(t)
	fillAllTypes(t, ours, false)
	runLines(t, ours, "FUNCTION FLUSH")
	if _, err := redis.Do("RESTORE", "k", "0", suite.MustDo(t, ours, "DUMP", "set").(string)); err == nil {
		t.Fatal("Redis accepts the payload")
	}
	liveCopy(t, 0, between(ours, redis, "--mirror", "--verify"), "1524 taken", "1524 equal")
	back := oneHoldfast(t)
	liveCopy(t, 0, between(redis, back), "1524 taken")
	for _, key := range []string{"stream", "large-stream"} {
		for _, line := range []string{"XRANGE " + key + " - +", "XPENDING " + key + " g"} {
			wantReply(t, back, line, suite.MustDo(t, ours, strings.Fields(line)...))
		}
	}
	liveCopy(t, 0, between(redis, back, "--verify"), "1524 equal")
}

// A user with nothing but @read has no MULTI, TIME, INFO or SELECT.
func TestImportRedisReadOnlyUser(t *testing.T) {
	redis, args := hosted(t, "+@read")
	ours := oneHoldfast(t)
	fillAllTypes(t, redis, false)
	liveCopy(t, 0, append(args, "--to", ours.Addr, "--mirror", "--verify"), "1522 taken", "1522 equal", "function libraries were not copied")
}

func TestImportRedisCluster(t *testing.T) {
	plain, shards, ours := suite.StartRedis(t), suite.StartRedisCluster(t), oneHoldfast(t)
	fillAllTypes(t, plain, false)
	runLines(t, plain, "SELECT 3;FLUSHDB;SELECT 0;RENAME large-set {tag}set;RENAME large-hash {}hash")
	liveCopy(t, 0, between(plain, shards[0]), "1523 taken")
	liveCopy(t, 0, between(shards[1], ours), "1523 taken")
	suite.SameKeys(t, ours, plain)

	// Slots move from the last node to the first during a scan.
	runLines(t, ours, "FLUSHALL;SET stale v")
	slices.SortFunc(shards, func(a, b *harness.Node) int { return strings.Compare(a.Addr, b.Addr) })
	reshard := exec.CommandContext(t.Context(), "redis-cli", "--cluster-yes", "--cluster", "reshard", shards[0].Addr, "--cluster-slots", "300",
		"--cluster-from", suite.MustDo(t, shards[2], "CLUSTER", "MYID").(string), "--cluster-to", suite.MustDo(t, shards[0], "CLUSTER", "MYID").(string))
	resharded := make(chan error, 1)
	time.AfterFunc(time.Second, func() { resharded <- reshard.Run() })
	liveCopy(t, 0, between(shards[2], ours, "--mirror", "--rate", "400"), "1 removed")
	if err := <-resharded; err != nil {
		t.Fatal(err)
	}
	liveCopy(t, 0, between(plain, ours, "--verify"), "1522 equal") // MIGRATE has shifted deadlines by some milliseconds

	// One node's keys must not pass for all.
	runLines(t, shards[0], "ACL SETUSER blind on >"+liveSecret+" ~* +@all -cluster")
	liveCopy(t, 1, []string{"blind:" + liveSecret + "@" + shards[0].Addr, "--to", ours.Addr, "--mirror"}, "list the nodes of the Redis Cluster")
	shards[1].Kill()
	liveCopy(t, 1, between(shards[0], ours, "--mirror", "--timeout", "1s"), "source: ")
	wantReply(t, ours, "DBSIZE", 1522)
}

// tap relays connections to a server. It shows see what a client sends before the server gets it, and breaks the connection
// after forwarding that if see returns false.
func tap(t *testing.T, to *harness.Node, see func(sent []byte) bool) *harness.Node {
	t.Helper()
	l, err := harness.Listen(func(client net.Conn) {
		server, err := net.Dial("tcp", to.Addr)
		if err != nil {
			return
		}
		defer server.Close()
		go func() {
			io.Copy(client, server)
			client.Close()
		}()
		for buf := make([]byte, 64<<10); ; {
			n, err := client.Read(buf)
			if err != nil {
				return
			}
			if string(buf[:n]) == starttls.RESP().Request { // the tap could not read an encrypted link
				io.WriteString(client, "-ERR unknown command\r\n")
				continue
			}
			keep := see(buf[:n])
			if !keep {
				client.Close()
			}
			if _, err := server.Write(buf[:n]); err != nil || !keep {
				return
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return &harness.Node{Addr: l.Addr().String()}
}

// atNth returns a function for tap that calls act when a command is sent for the nth time.
func atNth(n int64, command string, act func() (keep bool)) func([]byte) bool {
	var seen atomic.Int64
	return func(sent []byte) bool {
		return !bytes.Contains(sent, []byte("\r\n"+command+"\r\n")) || seen.Add(1) != n || act()
	}
}

func TestImportRedisBrokenConnections(t *testing.T) {
	redis, ours := suite.StartRedis(t), oneHoldfast(t)
	fillAllTypes(t, redis, false)
	cut := func() bool { return false }
	for _, command := range []string{"SCAN", "STRLEN", "LRANGE", "HSCAN", "XRANGE", "SET", "RPUSH", "APPEND", "XCLAIM", "RENAME"} {
		runLines(t, ours, "FLUSHALL")
		see := atNth(2, command, cut)
		liveCopy(t, 0, between(tap(t, redis, see), tap(t, ours, see), "--replace"), "retrying", "1525 taken")
		suite.SameKeys(t, ours, redis)
	}

	// A new process orders its keys differently, so the old cursor would skip some.
	runLines(t, ours, "FLUSHALL")
	runLines(t, redis, "SAVE")
	restart := atNth(5, "SCAN", func() bool { return redis.Kill() != nil || redis.Start() != nil })
	liveCopy(t, 0, between(tap(t, redis, restart), ours, "--batch", "100"), "scanning it again")
	suite.SameKeys(t, ours, redis)
}

func TestImportRedisLargeKeys(t *testing.T) {
	redis, ours := suite.StartRedis(t), oneHoldfast(t, "--max-bulk-bytes", "2mb")
	fillWith(t, redis, 6000, func(i string) []string { return []string{"RPUSH", "queue", i} })
	during := func(command string, act func()) func([]byte) bool {
		return atNth(3, command, func() bool { act(); return true })
	}
	copied := func() {
		t.Helper()
		liveCopy(t, 0, between(redis, ours, "--verify"), "1 equal")
		wantReply(t, ours, "KEYS *", "[queue]")
	}

	// The old value stays until the new one is whole.
	runLines(t, ours, "RPUSH queue old")
	var seen atomic.Value
	liveCopy(t, 0, between(redis, tap(t, ours, during("RPUSH", func() {
		reply, _ := ours.Do("LRANGE", "queue", "0", "-1")
		seen.Store(fmt.Sprint(reply))
	})), "--replace"))
	if seen.Load() != "[old]" {
		t.Errorf("during the copy: got %.100v, want [old]", seen.Load())
	}
	copied()

	// A list that moves between two pieces loses no element.
	liveCopy(t, 0, between(tap(t, redis, during("LRANGE", func() { redis.Do("LPOP", "queue") })), ours, "--replace"))
	copied()

	// Nor does one whose temporary key is evicted.
	liveCopy(t, 0, between(redis, tap(t, ours, during("RPUSH", func() { ours.Do("FLUSHALL") })), "--replace"))
	copied()

	// A user who may write only the key's prefix.
	runLines(t, ours, "FLUSHALL;ACL SETUSER narrow on >"+liveSecret+" ~queue* +@all")
	liveCopy(t, 0, []string{redis.Addr, "--to", "narrow:" + liveSecret + "@" + ours.Addr})
	copied()

	suite.MustDo(t, redis, "HSET", "wide", "f", strings.Repeat("x", 3<<20))
	liveCopy(t, 1, between(redis, ours, "--show-keys"), `"wide"`, "proto-max-bulk-len")
	wantReply(t, ours, "KEYS *", "[queue]")
}

// Keys go from a Holdfast whose clock is an hour behind, through Redis, to one whose clock is two hours ahead.
func TestImportRedisClocks(t *testing.T) {
	skewed := func(d time.Duration) *harness.Node {
		file := filepath.Join(t.TempDir(), "clock")
		if err := os.WriteFile(file, fmt.Append(nil, d.Milliseconds()), 0o600); err != nil {
			t.Fatal(err)
		}
		return oneHoldfast(t, "--unsafe-clock", file)
	}
	suite.UseInstalled(t, "redis-8")
	servers := []*harness.Node{skewed(-time.Hour), suite.StartRedis(t), skewed(2 * time.Hour)}
	fillWith(t, servers[0], 5000, func(i string) []string { return []string{"SADD", "large", i} })
	begun := time.Now()
	runLines(t, servers[0], "SET string v EX 600;SADD set a;EXPIRE set 600;EXPIRE large 600;HSET hash a 1;HEXPIRE hash 600 FIELDS 1 a")
	for i, to := range servers[1:] {
		liveCopy(t, 0, between(servers[i], to, "--replace", "--verify"), "4 equal")
		for _, line := range []string{"PTTL string", "PTTL set", "PTTL large", "HPTTL hash FIELDS 1 a"} {
			ms, _ := strconv.Atoi(strings.Trim(fmt.Sprint(suite.MustDo(t, to, strings.Fields(line)...)), "[]"))
			if left := time.Duration(ms) * time.Millisecond; left > 601*time.Second || left < 599*time.Second-time.Since(begun) {
				t.Errorf("server %d: %s: %v left of 10 minutes, after %v", i+1, line, left, time.Since(begun))
			}
		}
	}
}

func TestImportRedisMirror(t *testing.T) {
	redis, ours := suite.StartRedis(t), suite.StartRedis(t)
	runLines(t, redis, "MSET sess:kept 1 cache:x 1;ACL SETUSER narrow on >"+liveSecret+" ~sess:kept +@all")
	runLines(t, ours, "MSET [a]sess:kept 0 [a]sess:ended 0 [a]cache:y 0 asess:other 0 sess:other 0;SELECT 1;SET [a]sess:ended 0")
	mirror := []string{"--to", ours.Addr, "--mirror", "--prefix", "[a]", "--match", "sess:*"}
	unchanged := func() { t.Helper(); wantReply(t, ours, "DBSIZE", 5) }

	liveCopy(t, 0, append([]string{redis.Addr, "--dry-run"}, mirror...), "would be removed: "+keytext.Of("sess:ended"), "1 would be removed")
	wantReply(t, ours, "GET [a]sess:kept", 0)
	unchanged()
	liveCopy(t, 1, append([]string{"narrow:" + liveSecret + "@" + redis.Addr}, mirror...), "NOPERM", "0 removed")
	unchanged()
	liveCopy(t, 1, append([]string{redis.Addr + "/5", "--db", "0"}, mirror...), "database 5 of the source is empty")
	unchanged()
	liveCopy(t, 1, append([]string{ours.Addr}, mirror...), "the same database")
	unchanged()

	liveCopy(t, 0, append([]string{redis.Addr}, mirror...), "1 removed", "database 1 is left out")
	wantReply(t, ours, "MGET [a]sess:kept [a]sess:ended [a]cache:y asess:other sess:other [a]cache:x", "[1 <nil> 0 0 0 <nil>]")
	wantReply(t, ours, "COPY sess:other [a]sess:ended DB 1", 0)

	runLines(t, redis, "SELECT 2;SET sess:two 2")
	liveCopy(t, 1, append([]string{redis.Addr, "--db", "0"}, mirror...), "cannot merge")
}

func TestImportRedisVerify(t *testing.T) {
	redis, ours := suite.StartRedis(t), oneHoldfast(t)
	fillAllTypes(t, redis, false)
	liveCopy(t, 0, between(redis, ours))
	runLines(t, ours, "DEL sess:1;SET new v;INCR counter;DEL set;SET set v;PERSIST sess:2;EXPIRE sess:3 600;LSET large-list 4000 x;"+
		"LMOVE list list LEFT RIGHT;SREM large-set m1;ZINCRBY zset 1e-9 a;XACK stream g 3-1;HEXPIRE hash 600 FIELDS 1 a")
	before := suite.MustDo(t, ours, "DEBUG", "DIGEST")
	liveCopy(t, 1, between(redis, ours, "--verify", "--show-keys"), "12 of 1525", `only at the source: "sess:1"`, `only at the target: "new"`,
		`"counter" in database 0: value`, `"set" in database 0: type set at the source, string at the target`, "never at the target",
		`"sess:3" in database 0: deadline`, `"large-list"`, `"list"`, `"large-set"`, `"zset"`, `"stream"`, "deadlines of fields")
	wantReply(t, ours, "DEBUG DIGEST", before)
	liveCopy(t, 0, between(redis, ours, "--mirror", "--verify"), "1 removed", "1524 equal")
}

func TestImportRedisSessionPolicies(t *testing.T) {
	redis, ours := suite.StartRedis(t), oneHoldfast(t)
	runLines(t, ours, "POLICY SET sess: USER @json.user FENCE 10m LIFETIME 1h;POLICY SET hash: FIELD data USER @json.user FENCE 10m")
	suite.MustDo(t, ours, "POLICY", "SET", "", "TOUCH", "50%")
	runLines(t, redis, `SET sess:1 {"user":"ann"} EX 86400;SET sess:2 {"user":"ann"};HSET hash:1 data {"user":"bob"};EXPIRE hash:1 86400;`+
		"ACL SETUSER plain on >"+liveSecret+" ~* +@all -dump")
	// Replacing a session must not look like a logout.
	for _, from := range []string{redis.Addr, "plain:" + liveSecret + "@" + redis.Addr, redis.Addr} {
		liveCopy(t, 0, []string{from, "--to", ours.Addr, "--mirror", "--verify"}, "3 taken", "3 equal")
		wantReply(t, ours, "SESSION COUNT ann", 2)
		wantReply(t, ours, "SESSION COUNT bob", 1)
	}
	runLines(t, ours, "DEL sess:1 hash:1")
	liveCopy(t, 0, between(redis, ours), "0 taken", "2 left out: the session has ended at the cluster")
	wantReply(t, ours, "KEYS *", "[sess:2]")
	runLines(t, ours, "SESSION CHECK")
}

// The fencing tokens of a preset are no difference, and importing again is no new login.
func TestImportRedisSessionsWithFencingTokens(t *testing.T) {
	redis, ours := suite.StartRedis(t), oneHoldfast(t)
	runLines(t, ours, "POLICY PRESET flask")
	runLines(t, redis, `SET session:1 {"_user_id":"ann"};SET session:2 {"_user_id":"bob"}`)
	liveCopy(t, 0, []string{redis.Addr, "--to", ours.Addr, "--mirror", "--verify"}, "2 taken", "2 equal")
	runLines(t, ours, "SESSION REVOKE USER ann")
	liveCopy(t, 0, between(redis, ours), "0 taken", "1 left out: the session has ended at the cluster")
	wantReply(t, ours, "KEYS *", "[session:2]")
}

func TestImportRedisRefusals(t *testing.T) {
	redis, args := hosted(t, "+@all")
	ours := suite.StartRedis(t, "--databases", "2")
	noAuth := suite.StartRedis(t, "--rename-command", "AUTH", "")
	runLines(t, redis, "SET k v;SELECT 3;SET k v")
	liveCopy(t, 1, []string{args[0], "--to", ours.Addr, "--tls-ca", args[2]}, "certificate", "--source-tls-ca")
	liveCopy(t, 1, []string{"mover:hunter2@" + redis.Addr, "--to", ours.Addr}, "source: connect to", "WRONGPASS")
	liveCopy(t, 1, []string{"hunter2@" + noAuth.Addr, "--to", ours.Addr}, "unknown command 'AUTH'")
	liveCopy(t, 1, []string{"http://:hunter2@" + redis.Addr}, "the source is no URL")
	liveCopy(t, 1, []string{args[0], args[0]}, "--help")
	liveCopy(t, 1, between(redis, ours), "target: database 3")
	wantReply(t, ours, "DBSIZE", 0)
	runLines(t, ours, "CONFIG SET maxmemory 1")
	liveCopy(t, 1, between(redis, ours, "--db", "1"), "target: OOM")
	runLines(t, ours, "CONFIG SET maxmemory 0")
	t.Setenv("HOLDFAST_FROM", args[0]+"/3")
	liveCopy(t, 0, append(args[1:], "--to", ours.Addr+"/1"), "1 taken")
	wantReply(t, ours, "DBSIZE", 0)

	fillWith(t, redis, 30, func(i string) []string { return []string{"SET", i, i} })
	begun := time.Now()
	if liveCopy(t, 0, between(redis, ours, "--rate", "20", "--db", "0")); time.Since(begun) < 1400*time.Millisecond {
		t.Errorf("32 keys at 20 per second took only %v", time.Since(begun))
	}
}

// The importer keeps no values. Without policies its memory does not grow with the number of keys, and under a preset it
// only records the rank of each session. The log has the times.
func TestImportRedisMillion(t *testing.T) {
	redis, ours := suite.StartRedis(t), suite.Start(t, "--maxmemory", "1gb").Nodes[0]
	measure := func(keys int, args ...string) (peak int64) {
		runLines(t, ours, "FLUSHALL")
		ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
		defer cancel()
		command := exec.CommandContext(ctx, suite.Binary, slices.Concat([]string{"import"}, args, []string{"--to", ours.Addr})...)
		begun := time.Now()
		if err := command.Start(); err != nil {
			t.Fatal(err)
		}
		ended := make(chan error, 1)
		go func() { ended <- command.Wait() }()
		for {
			select {
			case err := <-ended:
				if wantReply(t, ours, "DBSIZE", keys); err != nil {
					t.Fatalf("%q: %v", args, err)
				}
				t.Logf("import %s of %d sessions: %v, %d MiB resident", args[0], keys, time.Since(begun).Round(100*time.Millisecond), peak>>20)
				return peak
			case <-time.After(20 * time.Millisecond):
				rss, _ := harness.RSS(command.Process.Pid)
				peak = max(peak, rss)
			}
		}
	}
	const keys, bytesPerRank = 1_000_000, 200 // the mean value alone has 286 bytes
	var peaks []int64
	for _, count := range []int{keys / 10, keys} {
		if err := sessions.Express.Fill(redis.Addr, count); err != nil {
			t.Fatal(err)
		}
		peaks = append(peaks, measure(count, "redis", redis.Addr))
	}
	if peaks[1] > peaks[0]+8<<20 {
		t.Errorf("ten times the keys took %d bytes instead of %d", peaks[1], peaks[0])
	}
	runLines(t, ours, "FLUSHALL;POLICY PRESET express")
	runLines(t, redis, "SAVE")
	for _, source := range [][]string{{"redis", redis.Addr}, {"rdb", filepath.Join(redis.Dir, "dump.rdb")}} {
		if peak := measure(keys, source...); peak > peaks[0]+keys*bytesPerRank {
			t.Errorf("import %s under a preset took %d bytes, from %d", source[0], peak, peaks[0])
		}
	}
}
