package compat

import (
	"path/filepath"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/conversation"
	"holdfast/test/kit/golden"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

func conversations(t *testing.T) (scripts []*conversation.Script) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(harness.Root(), "fsm", "testdata", "*.txt"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no conversations: %v", err)
	}
	for _, file := range files {
		script, err := conversation.Load(file)
		if err != nil {
			t.Fatal(err)
		}
		scripts = append(scripts, script)
	}
	return scripts
}

// dialServers connects to servers until the test ends, and removes all their keys.
func dialServers(t *testing.T, version int, addresses ...string) *conversation.Sockets {
	t.Helper()
	sockets, err := conversation.Dial(version, addresses...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(sockets.Close)
	if _, err := sockets.Do([]string{"FLUSHALL"}); err != nil {
		t.Fatal(err)
	}
	return sockets
}

// Redis gives the replies that the conversations expect, in both versions of the protocol.
// TestConversations checks the same on a cluster, and package fsm on a bare machine. So the
// replies of all three are equal, byte for byte.
func TestConversationsWithRedis(t *testing.T) {
	t.Parallel()
	need.ReferenceRedis(t)
	redis2, redis3 := suite.StartRedis(t), suite.StartRedis(t)
	for _, script := range conversations(t) {
		if script.Own {
			continue
		}
		t.Run(filepath.Base(script.Name), func(t *testing.T) {
			resp2, resp3 := dialServers(t, 2, redis2.Addr), dialServers(t, 3, redis3.Addr)
			if *golden.Update { // record what redis-server answers
				replies2, err := script.Hold(resp2)
				if err != nil {
					t.Fatal(err)
				}
				replies3, err := script.Hold(resp3)
				if err != nil {
					t.Fatal(err)
				}
				if err := script.Rewrite(resp2, resp3, replies2, replies3); err != nil {
					t.Fatal(err)
				}
				return
			}
			t.Run("RESP2", func(t *testing.T) { script.Run(t, resp2) })
			t.Run("RESP3", func(t *testing.T) { script.Run(t, resp3) })
		})
	}
}

// Each command of a conversation goes to another node of the cluster, or to an agent. In `make test`, the conversations alternate
// between RESP2 and RESP3, because package fsm has the replies of both.
func TestConversations(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	servers := append(c.Addrs(), suite.StartAgent(t, c, 1).Addr)
	for i, script := range conversations(t) {
		t.Run(filepath.Base(script.Name), func(t *testing.T) {
			for _, version := range need.Cases(1, 2+i%2, 3-i%2) {
				script.Run(t, dialServers(t, version, servers...))
			}
			suite.Agree(t, c)
		})
	}
}
