//go:build long

package frameworks

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

const socketPreset = "POLICY PRESET express PATH userId"

var expressSocket = application{name: "Express, Socket.IO", dir: "node", command: node("express-socket.js")}

// CheckStaleSocket shows what goes wrong if a socket keeps the session of its handshake.
func CheckStaleSocket(t *testing.T) {
	r := expressSocket.runOn(t, suite.Start(t).Nodes[0], "REQUIRED_ONLY=1")
	logInAgain := func() *browser {
		b := r.newBrowser().logIn(user)
		s := b.connect("websocket")
		s.emit("logout unset", "goodbye")
		s.emit("login "+user, "welcome")
		return b
	}
	logInAgain().sees(user + " 1")
	r.setPreset(socketPreset)
	logInAgain().sees(loggedOut)

	s := r.newBrowser().logIn(otherUser).connect("websocket")
	r.replies(1, "SESSION", "REVOKE", "USER", otherUser)
	s.emit("visit", otherUser+" 1")
}

// CheckGuestSocket shows that a guest without a cookie can send events, in the form of the application that env selects.
func CheckGuestSocket(t *testing.T, env ...string) {
	r := expressSocket.runOn(t, suite.Start(t).Nodes[0], env...)
	for _, transport := range []string{"websocket", "polling"} {
		s := r.newBrowser().connect(transport)
		s.emit("visit", loggedOut)
		s.emit("login "+user, "welcome")
		s.emit("visit", user+" 1")
	}
}

// CheckReloadingSocket pairs each way to log in with each way to end the session, after which the same user logs in again.
func CheckReloadingSocket(t *testing.T, transport string) {
	r := expressSocket.runOn(t, suite.Start(t).Nodes[0])
	r.setPreset(socketPreset)
	byHTTP := func(b *browser) *socket { return b.logIn(user).connect(transport) }
	bySocket := func(b *browser) *socket {
		b.post("/note", url.Values{"name": {"cart"}, "word": {"a"}}, "noted") // creates the session
		s := b.connect(transport)
		s.emit("login "+user, "welcome")
		return s
	}
	endings := []struct {
		name    string
		deletes bool
		end     func(*socket)
	}{
		{"unset by socket", false, func(s *socket) { s.emit("logout unset", "goodbye") }},
		{"unset by HTTP", false, func(s *socket) { s.logOutBy("unset") }},
		{"unset and a late write", false, func(s *socket) { s.staysOutAfter(func() { s.emit("logout unset", "goodbye") }) }},
		{"destroy by socket", true, func(s *socket) { s.emit("logout destroy", "goodbye") }},
		{"destroy by HTTP", true, func(s *socket) { s.logOutBy("destroy") }},
		{"revoke", true, func(*socket) { r.replies(1, "SESSION", "REVOKE", "USER", user) }},
	}
	for name, logIn := range map[string]func(*browser) *socket{"HTTP": byHTTP, "socket": bySocket} {
		for _, ending := range endings {
			t.Logf("login by %s, %s", name, ending.name)
			r.flush()
			b := r.newBrowser()
			s := logIn(b)
			s.emit("visit", user+" 1")
			ending.end(s)
			b.sees(loggedOut)
			if ending.deletes {
				s.emit("visit", "closed")
				s.emit("visit", loggedOut) // after the reconnection
				s.close()
				s = logIn(b)
			} else {
				s.emit("visit", loggedOut)
				s.emit("login "+user, "welcome")
			}
			b.sees(user + " 1")
			s.emit("visit", user+" 2")
			s.close()
		}
	}
	r.broadcastsAfterRevoke(transport)
}

// broadcastsAfterRevoke shows that a revoked socket stays in its rooms until it sends an event.
func (r run) broadcastsAfterRevoke(transport string) {
	s := r.newBrowser().logIn(otherUser).connect(transport)
	r.replies(1, "SESSION", "REVOKE", "USER", otherUser)
	s.post("/broadcast", url.Values{"user": {otherUser}}, "1 received")
	s.emit("visit", "closed")
	s.emit("visit", loggedOut) // This waits for the reconnection.
	s.post("/broadcast", url.Values{"user": {otherUser}}, "0 received")
}

// CheckSocketFailures shows that a failure of the store loses an event and keeps the login. fail makes the next uses of a
// command fail at the address store.
func CheckSocketFailures(t *testing.T, store string, fail func(command string, times int64)) {
	r := expressSocket.runOn(t, &harness.Node{Addr: store})
	r.setPreset(socketPreset)
	s := r.newBrowser().logIn(user).connect("websocket")
	fail("GET", 3) // the reload, and two attempts to reconnect
	s.emit("visit", "closed")
	s.emit("visit", user+" 1")
	fail("SET", 1)
	s.emit("visit", "failed")
	s.emit("visit", user+" 2")
	s.sees(user + " 3")
}

// socket is a process of socket-client.js with a browser's cookie.
type socket struct {
	*browser
	events  io.Writer
	answers *bufio.Scanner
	close   func()
}

func (b *browser) connect(transport string) *socket {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.t.Context(), 5*time.Minute)
	b.t.Cleanup(cancel)
	var cookie string
	for _, c := range b.client.Jar.Cookies(b.url) { // the session's, if there is one
		cookie = c.String()
	}
	client := exec.CommandContext(ctx, "node", "socket-client.js", b.url.String(), transport, cookie)
	client.Dir = filepath.Join(root(), "sessions", "node")
	client.Stderr = os.Stderr
	client.SysProcAttr = harness.EndWith(syscall.SIGKILL)
	events, err := client.StdinPipe()
	if err != nil {
		b.t.Fatal(err)
	}
	answers, err := client.StdoutPipe()
	if err != nil {
		b.t.Fatal(err)
	}
	if err := client.Start(); err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(func() { client.Wait() })
	s := &socket{b, events, bufio.NewScanner(answers), cancel}
	s.expect("the handshake", "connected")
	return s
}

func (s *socket) emit(event, want string) {
	s.t.Helper()
	fmt.Fprintln(s.events, event) // If the client has ended, expect reports it.
	s.expect(event, want)
}

func (s *socket) expect(after, want string) {
	s.t.Helper()
	if !s.answers.Scan() {
		s.t.Fatalf("%s: the client has ended, want %q", after, want)
	}
	if s.answers.Text() != want {
		s.t.Fatalf("%s: %q, want %q", after, s.answers.Text(), want)
	}
}
