package resp

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"holdfast/fsm"
	"holdfast/internal/agentproto"
)

func TestRefusalsAreBounded(t *testing.T) {
	var log aclLog
	del := newTable().rows["DEL"]
	args := slices.Repeat([][]byte{make([]byte, 2000)}, 100)
	for i := range 1000 {
		log.addRefused(fmt.Sprint("user", i/5), del, fsm.Call{Args: args})
	}
	last := log.refused[0]
	got := fmt.Sprint(len(log.refused), len(last.times), len(last.call.Args), len(last.call.Args[0]))
	if got != "128 3 32 1024" || last.user != "user199" {
		t.Errorf("got %s, with %s as the newest", got, last.user)
	}
}

// A node checks the line that an agent reports, and never runs it.
func TestReportedDenial(t *testing.T) {
	s, address := serve(t, DefaultConfig(), newMemoryStore())
	admin, agent := dial(t, address), dial(t, address)
	admin.want("+OK\r\n", "ACL", "SETUSER", "shop", "on", ">pw", "~*", "+set", "+publish")
	agent.want("+OK\r\n", "AUTH", "shop", "pw")
	for _, line := range []string{"", "NOSUCH", "CONFIG", "KEYS", "SET k v", "CONFIG SET maxmemory 1"} {
		denial := agentproto.Denial{InMulti: true, Args: bytes.Fields([]byte(line))}
		agent.do("AGENT", "REPORT", string(agentproto.Report{Denial: denial}.Encode()))
	}
	admin.want(":0\r\n", "EXISTS", "k")
	got := s.Refusals()
	if len(got) != 1 || got[0].Command != "config|set" || !got[0].Admin {
		t.Errorf("got %+v, want only CONFIG SET", got)
	}
	admin.want("+OK\r\n", "ACL", "LOG", "RESET")
	if s.Refusals() != nil {
		t.Errorf("got %+v after ACL LOG RESET", s.Refusals())
	}
}
