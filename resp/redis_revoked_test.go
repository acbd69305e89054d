package resp

import (
	"os"
	"path/filepath"
	"testing"

	"holdfast/fsm"
	"holdfast/test/kit/conversation"
)

// Redis loads none of the sessions of a revoke that was running when a snapshot was taken.
func TestRedisDropsRevokedSessions(t *testing.T) {
	m := conversation.NewMachine()
	m.Run(0, []string{"POLICY", "SET", "s", "USER", "@text"})
	m.Run(0, []string{"EVAL", "for i=1,3000 do redis.call('set','s'..i,'ann') redis.call('set','s-timed'..i,'ann','pxat','9000000000000') end", "0"})
	m.Run(0, []string{"SET", "s0", "bob"})
	m.Run(0, []string{"SESSION", "REVOKE", "JOB", "0", "USER", "ann"})
	if got := m.Run(0, []string{"DBSIZE"}); string(got) != string(fsm.Int(6001)) {
		t.Fatalf("the node has %q keys", got)
	}
	dir := t.TempDir()
	file, err := os.Create(filepath.Join(dir, "dump.rdb"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if _, err := m.Snapshot().WriteTo(file); err != nil {
		t.Fatal(err)
	}
	dial(t, startRedis(t, "--dir", dir)).want("*1\r\n$2\r\ns0\r\n", "KEYS", "*")
}
