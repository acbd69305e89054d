package backups

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// A full backup from a pipe is loaded by redis-server, and by a new cluster.
func TestFullBackup(t *testing.T) {
	old := startOne(t)
	conn := suite.DialNode(t, old)
	suite.Do(t, conn, "POLICY", "SET", "sess:", "USER", "@text")
	suite.Do(t, conn, "ACL", "SETUSER", "app", "on", ">password", "~*", "+@read")
	suite.Do(t, conn, "CONFIG", "SET", "maxmemory-policy", "volatile-lru")
	suite.Do(t, conn, "FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() return 1 end)")
	script := suite.Do(t, conn, "SCRIPT", "LOAD", "return 7").(string)
	for i := range 10 {
		suite.Do(t, conn, "SET", "sess:"+strconv.Itoa(i), "ann", "EX", "9000")
	}
	suite.Do(t, conn, "CONFIG", "SET", "databases", "201")
	suite.Do(t, conn, "COPY", "sess:0", "sess:0", "DB", "200")

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	dump, err := exec.CommandContext(ctx, suite.Binary, "backup", "-", "--full", "--from", "redis://"+old.Addr).Output()
	file := filepath.Join(t.TempDir(), "full.rdb")
	if err != nil || os.WriteFile(file, dump, 0o600) != nil {
		t.Fatalf("backup: %v", err)
	}
	redis := suite.StartRedis(t, "--dir", filepath.Dir(file), "--dbfilename", "full.rdb", "--databases", "201")
	wait.For(t, func() error { _, err := redis.Do("DBSIZE"); return err })
	restored := startOne(t, "--restore-from", file)
	suite.SameKeys(t, old, redis)
	suite.SameKeys(t, restored, redis)
	wantEnabledByHand(t, restored, "app")
	for _, command := range [][]string{{"ACL", "LIST"}, {"POLICY", "LIST"}, {"CONFIG", "GET", "maxmemory-policy"},
		{"EVALSHA", script, "0"}, {"FCALL", "f", "0"}, {"SESSION", "COUNT", "ann"}, {"SESSION", "COUNT", "ann", "DB", "200"}} {
		if got, want := suite.MustDo(t, restored, command...), suite.MustDo(t, old, command...); !reflect.DeepEqual(got, want) {
			t.Errorf("%v: got %v, want %v", command, got, want)
		}
	}
}

// wantEnabledByHand checks that a restore has disabled an ACL user that only the backup has, and enables it.
func wantEnabledByHand(t *testing.T, n *harness.Node, user string) {
	t.Helper()
	if users := fmt.Sprint(suite.MustDo(t, n, "ACL", "LIST")); !strings.Contains(users, "user "+user+" off") {
		t.Errorf("got the users %s", users)
	}
	suite.MustDo(t, n, "ACL", "SETUSER", user, "on")
}
