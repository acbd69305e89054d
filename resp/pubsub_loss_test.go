package resp

import (
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
	"holdfast/internal/agentproto"
)

// Whatever makes a node miss messages, its subscribers are disconnected before the next one. A client that only follows
// Sentinel stays, and so do all if the messages are older than the server.
func TestMissedMessagesDisconnect(t *testing.T) {
	publish := func(s *Server, number int) {
		s.Receive(encodeQuestion(askPublish, []byte("other"), nil), position("n2", number))
	}
	for name, test := range map[string]struct {
		happens func(*Server)
		loses   bool
	}{
		"no node retains them":            {func(s *Server) { s.Missed(position("n2", 5), time.Now()) }, true},
		"nobody knows whether they exist": {func(s *Server) { s.Missed(position("", 0), time.Now()) }, true},
		"an earlier release skips one":    {func(s *Server) { publish(s, 7); publish(s, 9) }, true},
		"an earlier release is new here":  {func(s *Server) { publish(s, 7); publish(s, 8) }, false},
		"they are older than the server":  {func(s *Server) { s.Missed(position("n2", 5), time.Now().Add(-time.Hour)); publish(s, 6) }, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, l := serveInMemory(t, DefaultConfig(), newMemoryStore())
			plain, mixed, sentinel := l.dial(t), l.dial(t), l.dial(t)
			plain.do("SUBSCRIBE", "chat")
			mixed.do("SUBSCRIBE", "chat")
			mixed.do("SUBSCRIBE", switchMaster)
			sentinel.do("SUBSCRIBE", "+sdown")
			sentinel.do("SUBSCRIBE", switchMaster)
			time.Sleep(time.Second)
			test.happens(s)
			s.Events(1, []fsm.Event{{Message: true, Channel: "chat", Payload: []byte("later")}})
			for _, c := range []*testClient{plain, mixed} {
				if _, err := c.r.Peek(1); (err == io.EOF) != test.loses {
					t.Errorf("%s: the subscriber reads with the error %v", name, err)
				}
			}
			sentinel.want("*2\r\n$4\r\npong\r\n$0\r\n\r\n", "PING")
		})
	}
}

// An agent ignores what it has had from another node. The loss at a full queue stands for later messages too, so it must
// not look like the loss of the message that did not fit.
func TestOverflowHasNoPosition(t *testing.T) {
	q := &pushQueue{env: &environment{}, shared: &sharedQueue{}, changed: sync.NewCond(new(sync.Mutex))}
	q.env.settings.Store(&settings{pubsubBytes: 1 << 10})
	to := subscription{toChannel, "chat"}
	q.pushToAgent(to, agentproto.Event{At: position("n1", 1), Payload: make([]byte, 4<<10)})
	q.pushToAgent(to, agentproto.Event{At: position("n1", 2), Payload: []byte("short")})
	want := fsm.Bulk(agentproto.Event{Kind: agentproto.EventLoss, To: to.forAgent()}.Encode())
	if string(q.pending) != string(want) {
		t.Errorf("got %q, want %q", q.pending, want)
	}
}
