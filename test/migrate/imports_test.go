package migrate

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"holdfast/internal/keytext"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/need"
)

// What cannot arrive is refused before the first write, from a file and from a server.
func TestImportRefusesFirst(t *testing.T) {
	s := newPlainStage(t, "--databases", "64")
	old, node := s.dial(s.redis), s.dial(s.cluster.Nodes[0])
	dump := filepath.Join(s.redis.Dir, "dump.rdb")
	old.says("SET first x", "OK", "SELECT 28", "OK", "SET k x", "OK", "SAVE", "OK")
	s.holdfast("import", "rdb", dump, "--to", s.clusterURL()).fails("database 28", "nothing was written")
	s.holdfast("import", "redis", s.from[0], "--to", s.clusterURL()).fails("database 28", "nothing was written")

	old.says("MOVE k 1", "1", "SELECT 1", "OK", "SETRANGE long 2000000 x", "2000001", "SAVE", "OK")
	node.says("CONFIG SET proto-max-bulk-len 1mb", "OK")
	s.holdfast("import", "rdb", dump, "--to", s.clusterURL()).fails(keytext.Of("long")+" is too long", "--skip-unknown")

	old.says("SETRANGE a 20000000 x", "20000001", "SETRANGE b 20000000 x", "20000001", "SAVE", "OK")
	node.says("CONFIG SET proto-max-bulk-len 32mb maxmemory 32mb", "OK")
	s.holdfast("import", "rdb", dump, "--to", s.clusterURL()).fails("maxmemory is 33554432", "nothing was written")
	node.says("DBSIZE", "0")
}

func TestImportCountsFencedSessions(t *testing.T) {
	s := newPlainStage(t)
	old, node := s.dial(s.redis), s.dial(s.cluster.Nodes[0])
	old.says(`MSET sess:1 {"user":"ann"} sess:2 {"user":"bob"}`, "OK", "SAVE", "OK")
	node.says("POLICY SET sess: USER @json.user FENCE 10m", "OK", `SET sess:1 {"user":"ann"}`, "OK", "SESSION REVOKE USER ann", "1")
	s.holdfast("import", "rdb", filepath.Join(s.redis.Dir, "dump.rdb"), "--to", s.clusterURL()).succeeds("1 taken", "1 left out: the session has ended at the cluster")
	node.says("KEYS *", "[sess:2]")
}

// Under policies a value takes several commands. Its deadline may pass between them, and the user may lack some of them.
func TestImportUnderPolicies(t *testing.T) {
	s := newPlainStage(t)
	node, dump := s.dial(s.cluster.Nodes[0]), filepath.Join(s.redis.Dir, "dump.rdb")
	node.says("POLICY SET sess: USER @json.user FENCE 10m", "OK", "ACL SETUSER loader on >pw ~sess:* +set", "OK")
	suite.MustDo(t, s.redis, "EVAL", "for i = 1, 5000 do redis.call('SET', 'sess:' .. i, '{}', 'PX', i) end", "0")
	s.dial(s.redis).says("SET sess:stays {}", "OK", "SAVE", "OK")
	s.holdfast("import", "rdb", dump, "--to", s.clusterURL()).succeeds()
	s.holdfast("import", "rdb", dump, "--to", "redis://loader:pw@"+s.cluster.Nodes[0].Addr, "--replace").fails("import as a user with +exists")
	node.says("GET sess:stays", "{}")
}

// Redis 7.0 loads a stream whose stored length differs from its entries, and so does an import.
func TestImportMiscountedStream(t *testing.T) {
	s := newPlainStage(t, "--rdbcompression", "no", "--rdbchecksum", "no")
	s.dial(s.redis).says("XADD s 7-7 f v", "7-7", "XADD s 9-9 f w", "9-9", "SAVE", "OK")
	dump := filepath.Join(s.redis.Dir, "dump.rdb")
	data, err := os.ReadFile(dump)
	const lengthAndLastID = "\xff\x02\x09\x09" // behind the end of the listpack
	if err != nil || bytes.Count(data, []byte(lengthAndLastID)) != 1 {
		t.Fatalf("the dump is %q, %v", data, err)
	}
	os.WriteFile(dump, bytes.Replace(data, []byte(lengthAndLastID), []byte("\xff\x05\x09\x09"), 1), 0o600)
	t.Run("Redis", func(t *testing.T) {
		need.ReferenceRedis(t) // Redis 8 refuses the file
		redis := suite.StartRedis(t, "--dir", s.redis.Dir)
		if length := suite.MustDo(t, redis, "XLEN", "s"); length != int64(5) {
			t.Errorf("XLEN: got %v, want 5", length)
		}
	})
	s.holdfast("import", "rdb", dump, "--to", s.clusterURL()).succeeds("1 taken", "a wrong length for these streams, which were imported with all their entries: "+keytext.Of("s"))
	s.dial(s.cluster.Nodes[0]).says("XLEN s", "2", "XRANGE s - +", "[[7-7 [f v]] [9-9 [f w]]]")
}

// Before start, the agents show which side is authoritative. After the switch, the mirror of 0.1.0's manual is the way back.
func TestImportOntoSource(t *testing.T) {
	s := newPlainStage(t)
	c := s.dial(s.agent(1))
	mirror := func() *command {
		return s.holdfast("import", "redis", s.clusterURL(), "--to", s.from[0], "--mirror", "--verify")
	}
	c.says("MSET k 1 out x", "OK")
	s.holdfast("import", "redis", s.from[0], "--to", s.clusterURL()).succeeds("2 taken")
	mirror().fails("relay to the target", "--allow-stale")
	s.dial(s.cluster.Nodes[0]).says("FLUSHALL", "OK")
	s.switchOver()
	c.says("DEL out", "1")
	mirror().succeeds("Rolled back", "Comparing")
	s.dial(s.redis).says("INCR k", "2")
	c.says("MGET k out", "[2 <nil>]")
	mirror().fails("stale copy")
}
