package resp

import (
	"slices"
	"testing"

	"holdfast/cluster/respconn"
	"holdfast/fsm"
	"holdfast/fsm/wire"
	"holdfast/test/kit/wait"
)

// A command without an id, as agents of 0.3.0 send it, does not run once its agent has closed the connection.
func TestAbandonedCallDoesNotRun(t *testing.T) {
	s, address := serve(t, DefaultConfig(), newMemoryStore())
	admin, agent := dial(t, address), dial(t, address)
	admin.want("+OK\r\n", "CLIENT", "PAUSE", "1000000", "WRITE")
	var e wire.Encoder
	fsm.AppendCalls(&e, []fsm.Call{{Args: respconn.Args("POLICY", "SET", "a", "TOUCH", "1%")}})
	agent.send(command("AGENT", "CALL", string(e.Buf)))
	agent.Conn.(halfCloser).CloseWrite()
	wait.Until(t, "the end of the input", func() bool { return slices.ContainsFunc(s.clients.all(), (*conn).hasEnded) })
	admin.want("+OK\r\n", "CLIENT", "UNPAUSE")
	agent.rest()
	admin.want("*0\r\n", "POLICY", "LIST")
}
