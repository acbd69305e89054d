//go:build long

package compat

import (
	"fmt"
	"net"
	"os/exec"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
)

// TestPresets runs `holdfast sessions detect` on the keys of real frameworks in a cluster.
func TestDetectInRedis(t *testing.T) {
	t.Parallel()
	const id, prefix, session = "cookie-", "my \"app\"*\né:", `{"passport":{"user":"ada"}}`
	redis := suite.StartRedis(t)
	detect := func(succeeds bool, want, user, db string, flags ...string) string {
		t.Helper()
		out, err := exec.Command(suite.Binary, append([]string{"sessions", "detect", "--from", "redis://" + user + redis.Addr + db}, flags...)...).CombinedOutput()
		if text := string(out); (err == nil) != succeeds || !strings.Contains(text, want) || strings.Contains(text, id) || strings.Contains(text, "hush") {
			t.Fatalf("want %q, and neither id nor password: %v\n%s", want, err, out)
		}
		return string(out)
	}
	detect(false, "no keys to sample", "", "")

	conn := suite.DialNode(t, redis)
	suite.Do(t, conn, "RPUSH", "sess:"+id+"list", "x")
	suite.Do(t, conn, "HSET", "sess:"+id+"hash", "x", "y")
	detect(false, "no sessions of a known framework", "", "")
	suite.Do(t, conn, "SET", prefix+id+strings.Repeat("0", 25), session)
	detect(false, "--apply needs a Holdfast cluster", "", "", "--apply")
	suite.Do(t, conn, "SELECT", "3")
	for i := range 100 {
		suite.Do(t, conn, "SET", fmt.Sprint("sess:", id, i), session)
	}
	detect(true, `express (prefix sess:): 100 with a user`, "", "")
	detect(true, " 10 with a user", "", "/3", "--samples", "10")
	detect(true, "Keys sampled: 3 of 3\n", "", "/0")

	suite.Do(t, conn, "ACL", "SETUSER", "narrow", "on", ">hush", "~sess:"+id+"1*", "+@read", "+select")
	detect(true, "HMGET): 89\n", "narrow:hush@", "/3")
	detect(false, "WRONGPASS", "narrow:hush-hush@", "")

	// redis-cli reads the printed prefix as it was.
	_, word, _ := strings.Cut(detect(true, " 1 with a user", "", "", "--prefix", prefix), " PREFIX ")
	word, _, _ = strings.Cut(word, "\n")
	word, _, _ = strings.Cut(word, " SHAPE ")
	_, port, _ := net.SplitHostPort(redis.Addr)
	cli := exec.Command("redis-cli", "-p", port)
	cli.Stdin = strings.NewReader("ECHO " + word + "\n")
	if out, err := cli.Output(); err != nil || string(out) != prefix+"\n" {
		t.Errorf("redis-cli reads %s as %q, %v", word, out, err)
	}
}
