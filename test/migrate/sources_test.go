package migrate

import (
	"crypto/sha256"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tidwall/redcon"

	"holdfast/internal/keytext"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// Each obstacle is named with its fix, by check and by start, and nothing changes.
func TestCheck(t *testing.T) {
	s := newPlainStage(t, "--databases", "32")
	old, node, plain := s.dial(s.redis), s.dial(s.cluster.Nodes[0]), s.from
	old.says("MSET app:1 x other x", "OK")
	obstacle := func(texts ...string) {
		t.Helper()
		s.migrate("check").fails(texts...)
		s.migrate("start").fails(texts...)
	}
	s.migrate("check").succeeds("ok        transactions", "Nothing stands in the way")
	s.holdfast("migrate", "check", "--from", s.clusterURL(), "--to", plain[0]).fails("swapped")

	s.from = []string{"redis://app:pw@" + s.redis.Addr}
	old.says("ACL SETUSER app on >pw ~app:* +@all", "OK")
	obstacle("needs the keys holdfast:move*")
	old.says("ACL SETUSER app ~holdfast:move*", "OK")
	obstacle("OBSTACLE  types", keytext.Of("other"), "NOPERM")
	old.says("ACL SETUSER app ~* -@set", "OK")
	obstacle("OBSTACLE  permissions", "+sadd +sismember +sscan")
	old.says("ACL SETUSER app +@all -@transaction", "OK")
	obstacle("+@transaction")
	old.says("ACL SETUSER app +@all -@dangerous", "OK")
	s.migrate("check").succeeds("refuses CLIENT LIST", "refuses INFO", "notify-keyspace-events could not be read")

	s.from = plain
	old.says("SELECT 28", "OK", "SET k x", "OK")
	obstacle("database 28", "CONFIG SET databases 29")
	old.says("MOVE k 3", "1", "SELECT 0", "OK", "CONFIG SET notify-keyspace-events Ex maxmemory 100000", "OK")
	s.migrate("check").succeeds("1 key in database 3", "will set notify-keyspace-events", "--follow")
	old.says("CONFIG SET maxmemory 0", "OK", "SETRANGE large 40000000 x", "40000001")
	node.says("CONFIG SET maxmemory 32mb", "OK")
	obstacle("OBSTACLE  memory", "maxmemory is 32 MiB")
	old.says("DEL large", "1")

	host, port, _ := net.SplitHostPort(s.redis.Addr)
	s.from = []string{"redis://" + suite.StartRedis(t, "--replicaof", host, port).Addr}
	obstacle("is a replica of " + s.redis.Addr)

	s.from = []string{"redis://" + startHiddenShards(t, s.redis)}
	obstacle("sharded behind its address", "holdfast import redis")
	_, answers := s.readiness(s.firstAgent)
	answers("sharded behind its address")

	old.says("KEYS holdfast*", "[]")
	node.says("DBSIZE", "0", "MIGRATION GET", "")
}

// startHiddenShards imitates the hosted services that present their shards as one server, and refuse a transaction with several keys.
func startHiddenShards(t *testing.T, redis *harness.Node) (address string) {
	l, err := harness.Listen(func(nc net.Conn) {
		server, err := net.Dial("tcp", redis.Addr)
		if err != nil {
			return
		}
		defer server.Close()
		go func() {
			defer nc.Close()
			for buf := make([]byte, 64<<10); ; {
				n, err := server.Read(buf)
				if err != nil {
					return
				}
				nc.Write([]byte(strings.ReplaceAll(string(buf[:n]), "-ERR unknown command 'CROSS'", "-CROSSSLOT Keys in request don't hash to the same slot")))
			}
		}()
		var keys map[string]bool // of the transaction
		for in := redcon.NewReader(nc); ; {
			command, err := in.ReadCommand()
			if err != nil {
				return
			}
			switch name := string(command.Args[0]); {
			case name == "MULTI":
				keys = map[string]bool{}
			case name == "EXEC":
				keys = nil
			case keys != nil && name == "EXISTS":
				keys[string(command.Args[1])] = true
			}
			if len(keys) > 1 {
				command.Raw = harness.AppendCommand(nil, "CROSS")
			}
			server.Write(command.Raw)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l.Addr().String()
}

// A source at maxmemory serves through an agent what it serves directly, and can be left.
func TestFullSource(t *testing.T) { checkFullSource(t) }

func checkFullSource(t *testing.T) {
	s := newPlainStage(t)
	old := s.dial(s.redis)
	old.says("MSET a 1 b 2 c 3 d 4 e 5", "OK", "HSET h f v g w", "2", "ZADD z 1.5 m", "1", "RPUSH q 1 2", "2", "CONFIG SET maxmemory 100000", "OK")
	a, answers := s.readiness(s.firstAgent)
	answers("ok")
	c, modern := s.dial(a), s.dial(a)
	modern.send("HELLO 3")
	modern.Receive()
	c.says("GET a", "1", "GET none", "<nil>", "DEL a", "1", "SET a 1", "-OOM")
	s.holdfast("import", "redis", s.from[0], "--to", "redis://"+suite.StartRedis(t).Addr, "--mirror", "--verify").succeeds("7 equal")
	s.migrate("start").succeeds("Copied 7 keys")
	c.says("DEL b", "1", "GETDEL c", "3", "EXPIRE d 1000", "1", "HDEL h g", "1", "LPOP q", "1", "LPOP d", "-WRONGTYPE", "INCR e", "-OOM",
		"MULTI", "OK", "GET none", "QUEUED", "UNLINK e", "QUEUED", "EXEC", "[<nil> 1]")
	modern.says("GET none", "<nil>", "MGET none d none", "[<nil> 4 <nil>]", "ZRANGE z 0 -1 WITHSCORES", "[[m 1.5]]", "GETDEL none", "<nil>")
	s.migrate("switch", "--hold", "1m").succeeds("Switched")
	c.says("EXISTS a b c e", "0", "PERSIST d", "1", "HLEN h", "1", "LLEN q", "1", "SET a 1", "OK")
	s.migrate("status").succeeds("No write to the old Redis")
}

// Scripts and settings move, or are named.
func TestScriptsAndSettings(t *testing.T) {
	s := newPlainStage(t, "--notify-keyspace-events", "Egm", "--maxmemory-policy", "volatile-lru")
	const sent, late, preloaded = "return(1)", "return(2)", "return(3)"
	old, a := s.dial(s.redis), s.agent(1)
	c, other, subscriber, limited := s.dial(a), s.dial(s.agent(2)), s.dial(a), s.dial(a)
	node := s.dial(s.cluster.Nodes[0])
	node.says("ACL SETUSER app on >pw ~* +@all -script", "OK")
	old.says("SCRIPT LOAD "+preloaded, hashOf(preloaded))
	c.says("EVAL "+sent+" 0", "1", "SET k x", "OK")
	limited.says("AUTH app pw", "OK", "EVAL "+late+" 0", "2")
	subscriber.says("SUBSCRIBE __keyevent@0__:expire", "[subscribe __keyevent@0__:expire 1]")
	node.soon("SCRIPT EXISTS "+hashOf(sent), "[1]")
	s.migrate("start").succeeds()
	c.says("EVALSHA "+hashOf(preloaded)+" 0", "3")
	says := []string{"Switched", `Set maxmemory-policy to "volatile-lru"`, "no events for key misses"}
	if _, err := s.redis.Do("SCRIPT", "SHOW", hashOf(preloaded)); err == nil { // only Valkey tells a script's text
		s.migrate("switch", "--hold", "1m").succeeds(says...)
		other.says("EVALSHA "+hashOf(preloaded)+" 0", "3")
	} else {
		s.migrate("switch", "--hold", "1m").succeeds(append(says, hashOf(preloaded))...)
	}
	other.says("EVALSHA "+hashOf(sent)+" 0", "1")
	limited.says("MULTI", "OK", "INCR n", "QUEUED", "EVALSHA "+hashOf(late)+" 0", "QUEUED", "EXEC", "[1 2]")
	c.says("EXPIRE k 1000", "1")
	subscriber.gets("[message __keyevent@0__:expire k]")
	other.says("EVAL return(redis.call('PUBLISH',ARGV[1],'m')) 0 __keyevent@0__:expire", "1")
	s.migrate("status").succeeds("(2 agents)")
}

func TestPinnedCertificate(t *testing.T) {
	dir, port := t.TempDir(), suite.UnusedPort(t)
	ca, err := harness.NewCA(dir, "ca")
	if err != nil {
		t.Fatal(err)
	}
	cert, key, err := ca.Issue(filepath.Join(dir, "redis"), "redis", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	text, _ := os.ReadFile(cert)
	block, _ := pem.Decode(text)
	sum := sha256.Sum256(block.Bytes)
	s := newPlainStage(t, "--tls-port", port, "--tls-cert-file", cert, "--tls-key-file", key, "--tls-auth-clients", "no")
	secure := "rediss://127.0.0.1:" + port
	check := func(from ...string) *command {
		s.from = from
		return s.migrate("check")
	}
	check("redis://127.0.0.1:" + port).fails("write rediss://")
	check("rediss://" + s.redis.Addr).fails("write redis://")
	check(secure).fails(fmt.Sprintf("--source-tls-fingerprint %x", sum))
	check(secure, "--source-tls-fingerprint", strings.Repeat("0", 64)).fails("does not name")
	check(secure, "--source-tls-fingerprint", "0a").fails("64 hexadecimal digits")
	check(secure, "--source-tls-fingerprint", "sha256 Fingerprint="+strings.ReplaceAll(fmt.Sprintf("% X", sum), " ", ":")).succeeds("with TLS")
	s.dial(s.agent(1)).says("SET k x", "OK")
	s.switchOver()
}

// A limit of connections is no wrong password, and an interrupt is no "context canceled".
func TestMessages(t *testing.T) {
	s := newStage(t)
	a := s.agent(1)
	c := s.dial(a)
	itself := "[" + strings.Replace(a.Addr, ":", " ", 1) + "]" // at a node, a Sentinel client would bypass the source
	c.says("SET k x", "OK", "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster", itself)
	start, _ := s.stall(inFirstCopy, "start")
	start.Process.Signal(os.Interrupt)
	start.fails("run holdfast migrate start again")

	s = newPlainStage(t)
	s.dial(s.redis).says("CONFIG SET requirepass pw maxclients 1", "OK")
	s.from = []string{"redis://:pw@" + s.redis.Addr}
	_, answers := s.readiness(s.firstAgent)
	answers("max number of clients")
}
