//go:build long

package resp

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// Replies that are still in the server's socket survive a stop and a restart, although the client sends another command before it reads.
func TestStopDeliversUnsentReplies(t *testing.T) {
	for name, stop := range map[string]func(*Server){
		"stop":    func(s *Server) { s.Shutdown(context.Background()) },
		"restart": func(s *Server) { s.Detach(wait.Timeout) },
	} {
		s, address := serve(t, DefaultConfig(), newMemoryStore())
		c := dial(t, address)
		c.do("CLIENT", "TRACKING", "ON", "OPTIN") // a restart closes such a connection
		c.want(":1000000\r\n", "SETRANGE", "long", "999999", "x")
		c.send("GET long\r\nINCR count\r\n")
		other := dial(t, address)
		wait.Until(t, "the commands to run", func() bool { return other.do("EXISTS", "count") == ":1\r\n" })
		begun := time.Now()
		go stop(s)
		time.Sleep(5 * lingerPause)
		io.WriteString(c, "PING\r\n")
		replies, err := io.ReadAll(c.r)
		if time.Since(begun) > maxLinger {
			need.TooSlow(t, "%s: the client took %v", name, time.Since(begun))
		} else if !strings.Contains(string(replies), "\r\n:1\r\n") {
			t.Errorf("%s: got %d bytes and the error %v", name, len(replies), err)
		}
	}
}
