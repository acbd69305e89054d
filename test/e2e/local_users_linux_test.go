package e2e

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// dialAs opens a connection as another account.
func (s *service) dialAs(id int, address string) *harness.Conn {
	s.t.Helper()
	nc, err := dialAs(id, address)
	must(s.t, err)
	s.t.Cleanup(func() { nc.Close() })
	return harness.NewConn(nc)
}

// wantPage checks that the status and the body of an HTTP response contain a text. login is "USER:PASSWORD@" or "".
func (s *service) wantPage(id int, login, address, path, want string) {
	s.t.Helper()
	request, err := http.NewRequest(http.MethodGet, "http://"+login+address+path, nil)
	must(s.t, err)
	if password, ok := request.URL.User.Password(); ok {
		request.SetBasicAuth(request.URL.User.Username(), password)
	}
	c := s.dialAs(id, address).Conn
	must(s.t, request.Write(c))
	response, err := http.ReadResponse(bufio.NewReader(c), request)
	must(s.t, err)
	body, _ := io.ReadAll(response.Body)
	if got := response.Status + " " + string(body); !strings.Contains(got, want) {
		s.t.Errorf("uid %d gets %.200q for %s, want %q", id, got, request.URL, want)
	}
}

func TestLocalAccounts(t *testing.T) {
	t.Parallel()
	needRoot(t)
	s := startService(t)
	must(t, os.Chmod(filepath.Dir(s.socket), 0o755))
	s.restart("LOCAL_USERS=61001")
	suite.MustDo(t, s.node, "SET", "k", "v")
	suite.MustDo(t, s.node, "ACL", "SETUSER", "anybody", "on", "nopass", "~*", "+@all")

	const denied = "DENIED the local account 61002 is not admitted without a password. To admit it, "
	const atAgent, atNode = denied + "set HOLDFAST_LOCAL_USERS=61001,61002, and restart the agent", denied + "add --local-users 61002"
	for address, refusal := range map[string]string{s.Addr: atAgent, s.socket: atAgent, s.node.Addr: atNode} {
		c := s.dialAs(strangerID, address)
		for _, line := range []string{"PING", "HELLO 3", "AUTH x", "AUTH default x", "AUTH anybody x", "HELLO 2 AUTH anybody x", "GET k"} {
			s.want(c, line, refusal)
		}
		s.want(c, "AUTH shop secret", "OK")
		s.want(c, "GET k", "v")
		s.want(c, "RESET", "RESET")
		s.want(c, "GET k", refusal)
		s.want(c, "MGET 1 2 3 4 5 6 7 8 9 10 11", refusal)
	}
	s.want(s.dialAs(strangerID, s.sentinel), "SENTINEL MASTERS", atAgent)
	s.want(s.dialAs(applicationID, s.sentinel), "SENTINEL MASTERS", "[[")
	for _, address := range []string{s.Addr, s.socket} {
		c := s.dialAs(applicationID, address)
		s.want(c, "GET k", "v")
		s.want(c, "AUTH anybody x", "OK")
	}
	if !strings.Contains(s.Log(), "HOLDFAST_LOCAL_USERS=61001,61002") {
		t.Error("the agent has not logged the refusal")
	}

	for _, page := range [][2]string{{s.HTTP, "/metrics"}, {s.node.HTTP, "/metrics"}, {s.node.HTTP, "/status"}, {s.node.HTTP, "/api/v1/keys"}} {
		s.wantPage(strangerID, "", page[0], page[1], "the local account 61002")
		s.wantPage(strangerID, "anybody:x@", page[0], page[1], "the local account 61002")
		s.wantPage(strangerID, "shop:secret@", page[0], page[1], "200 OK")
		s.wantPage(0, "", page[0], page[1], "200 OK")
		s.wantPage(strangerID, "", page[0], "/readyz", "200 OK")
	}
	s.wantPage(applicationID, "", s.HTTP, "/metrics", "200 OK")

	// A connection from the time of a password gains nothing from its removal.
	owner := s.dial(s.node.Addr, "CONFIG SET requirepass temporary", "AUTH temporary")
	waiting := s.dialAs(strangerID, s.node.Addr)
	s.want(waiting, "GET k", "NOAUTH")
	s.want(waiting, "AUTH anybody x", atNode)
	s.want(owner, "ACL SETUSER default nopass", "OK")
	s.want(waiting, "RESET", "RESET")
	s.want(waiting, "GET k", atNode)

	suite.MustDo(t, s.node, "CONFIG", "SET", "protected-mode", "no")
	s.want(s.dialAs(strangerID, s.node.Addr), "GET k", "v")
}

func TestRestartChecksLocalAccounts(t *testing.T) {
	t.Parallel()
	needRoot(t)
	s := startService(t)
	must(t, os.Chmod(filepath.Dir(s.socket), 0o755))
	s.restart("LOCAL_USERS=all")
	var kept, closed []*harness.Conn
	for _, address := range []string{s.Addr, s.socket} {
		kept, closed = append(kept, s.dialAs(applicationID, address)), append(closed, s.dialAs(strangerID, address))
	}
	for _, c := range append(kept, closed...) {
		s.want(c, "GET k", "<nil>")
	}
	s.restart(fmt.Sprint("LOCAL_USERS=no-such-account,", applicationID))
	for i := range kept {
		s.want(kept[i], "GET k", "<nil>")
		s.want(closed[i], "GET k", "closed")
	}
	if !strings.Contains(s.Log(), "no-such-account: this host has no such account") {
		t.Error("the start does not report the unknown name")
	}

	// The image admits everybody, unless the operator has named accounts.
	s.restart("IMAGE_LISTEN=:6379")
	s.want(s.dialAs(strangerID, s.Addr), "GET k", "DENIED")
	s.restart("LOCAL_USERS=")
	s.want(s.dialAs(strangerID, s.Addr), "GET k", "<nil>")
}
