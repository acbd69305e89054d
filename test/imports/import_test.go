//go:build long

package imports

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"holdfast/fsm"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// The AOF, the RDB file and the DUMP payloads of each current server give the keys that it has.
func TestImportCurrentServers(t *testing.T) {
	const fields = "HSET timed a 1 b 2;HPEXPIREAT timed 4102444800000 FIELDS 1 a"
	const streams = "XADD new 1-1 f v;XADD new 2-1 f v;XADD new 3-1 f v;XADD new 4-1 f v;XADD new KEEPREF MAXLEN 9 IDMP p i * f v;XADD new IDMPAUTO p * f v;" +
		"XGROUP CREATE new g 0;XREADGROUP GROUP g c COUNT 2 STREAMS new >;XACKDEL new g IDS 2 1-1 3-1;XDELEX new KEEPREF IDS 1 4-1;XCFGSET new IDMP-DURATION 99"
	for name, extra := range map[string]string{"redis-7.4": fields, "redis-8": fields + ";" + streams, "valkey-9": fields} {
		for seed := range uint64(3) {
			t.Run(fmt.Sprint(name, " seed ", seed), func(t *testing.T) {
				suite.UseInstalled(t, name)
				ours, redis := suite.CheckAOFImport(t, seed, 20_000, strings.Split(extra, ";")...)
				suite.MustDo(t, redis, "SAVE")
				suite.CheckImport(t, ours, redis, "dump.rdb")

				suite.MustDo(t, ours, "FLUSHALL")
				from, to := suite.DialNode(t, redis), suite.DialNode(t, ours)
				suite.Do(t, to, "FUNCTION", "RESTORE", suite.Do(t, from, "FUNCTION", "DUMP").(string), "FLUSH")
				for db := range fsm.Databases {
					suite.Do(t, from, "SELECT", strconv.Itoa(db))
					suite.Do(t, to, "SELECT", strconv.Itoa(db))
					for _, key := range suite.Do(t, from, "KEYS", "*").([]any) {
						deadline := max(suite.Do(t, from, "PEXPIRETIME", key.(string)).(int64), 0)
						suite.Do(t, to, "RESTORE", key.(string), fmt.Sprint(deadline), suite.Do(t, from, "DUMP", key.(string)).(string), "ABSTTL")
					}
				}
				suite.SameKeys(t, ours, redis)
			})
		}
	}
}

// Every output of mongodump and mongoexport gives all sessions, beside collections whose segments interleave with theirs.
func TestImportMongoTools(t *testing.T) {
	suite.UseInstalled(t, "mongodb")
	suite.UseInstalled(t, "mongo-tools")
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := l.Addr().String()
	l.Close()
	_, port, _ := strings.Cut(address, ":")
	mongod, _ := exec.LookPath("mongod")
	dir := t.TempDir()
	server := harness.NewProcess("mongod", address, dir, mongod, "--dbpath", t.TempDir(), "--bind_ip", "127.0.0.1", "--port", port, "--nounixsocket")
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	defer server.Kill()
	ours := suite.Start(t).Nodes[0]
	shell := func(script, input string) string {
		command := exec.CommandContext(t.Context(), "bash", "-eo", "pipefail", "-c", script)
		command.Dir, command.Stdin = dir, strings.NewReader(input)
		command.Env = append(os.Environ(), "FROM=--host="+address+" --db=app", "IMPORT="+suite.Binary+" import mongo-dump", "HOLDFAST_TO="+ours.Addr)
		out, err := command.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", script, err, out)
		}
		return string(out)
	}
	const sessions = 3000
	var documents strings.Builder
	for i := range sessions {
		fmt.Fprintf(&documents, `{"_id":"%d","expires":{"$date":"2099-01-01T00:00:00Z"},"session":{"cookie":{},"pad":"%s"}}`+"\n", i, strings.Repeat("é", i))
	}
	for _, collection := range []string{"sessions", "users", "orders"} {
		shell("mongoimport $FROM --collection "+collection, documents.String())
	}
	var digest any
	for _, script := range []string{
		"mongodump $FROM --out plain && $IMPORT plain",
		"mongodump $FROM --out zipped --gzip && $IMPORT zipped/app",
		"mongodump $FROM --archive | $IMPORT -",
		"$IMPORT <(mongodump $FROM --archive --gzip)",
		"mongodump $FROM --collection sessions --out - | $IMPORT -",
		"mongoexport $FROM --collection sessions --quiet --pretty | $IMPORT -",
		// The log is around the documents. With 2>&1, a slow export would put a line of progress into the middle of one.
		"for part in --limit=1000 --skip=1000; do mongoexport $FROM --collection sessions --jsonArray $part > part 2> said; head -n 1 said; cat part; tail -n 1 said; done | $IMPORT -",
	} {
		suite.MustDo(t, ours, "FLUSHALL")
		out := shell(script, "")
		got := suite.MustDo(t, ours, "DEBUG", "DIGEST")
		if digest = cmp.Or(digest, got); got != digest || !strings.Contains(out, fmt.Sprint(sessions, " taken")) {
			t.Errorf("%s: digest %v, want %v\n%s", script, got, digest, out)
		}
	}
}
