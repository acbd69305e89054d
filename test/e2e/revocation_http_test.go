//go:build long

package e2e

import (
	"bufio"
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"strings"
	"testing"
	"time"

	"holdfast/test/internal/holders"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// consoleHolder has two connections to a node's console that are kept alive: one with a cookie, and one with basic
// authentication.
type consoleHolder struct {
	api           string
	cookie, basic *http.Client
	user          *url.Userinfo
}

func holdConsole(t *testing.T, n *harness.Node, config *tls.Config, user, password string) *consoleHolder {
	jar, _ := cookiejar.New(nil)
	h := &consoleHolder{api: n.HTTP + "/api/v1/", user: url.UserPassword(user, password),
		cookie: &http.Client{Jar: jar, Transport: &http.Transport{TLSClientConfig: config}},
		basic:  &http.Client{Transport: &http.Transport{TLSClientConfig: config}}}
	response, err := h.cookie.PostForm("https://"+h.api+"login", url.Values{"user": {user}, "password": {password}})
	mustSucceed(t, err)
	io.Copy(io.Discard, response.Body)
	response.Body.Close()
	return h
}

// seeMark writes a marked session, and returns how many of the connections can download it.
func (h *consoleHolder) seeMark(t *testing.T, do holders.Do) (count int) {
	mark := rand.Text()
	_, err := do("SET", "sess:"+mark, "v")
	mustSucceed(t, err)
	for client, address := range map[*http.Client]string{h.cookie: h.api, h.basic: h.user.String() + "@" + h.api} {
		response, err := client.PostForm("https://"+address+"backup", nil)
		mustSucceed(t, err)
		body, _ := io.ReadAll(response.Body)
		response.Body.Close()
		if bytes.Contains(body, []byte(mark)) {
			count++
		}
	}
	return count
}

// bulkBytes is more than the sockets between a node, an agent and a client can buffer.
const bulkBytes = 32 << 20

func storeBulk(t *testing.T, do holders.Do) {
	value := make([]byte, 1<<20)
	for i := range bulkBytes / len(value) {
		rand.Read(value)
		_, err := do("SET", fmt.Sprint("bulk:", i), string(value))
		mustSucceed(t, err)
	}
}

// download is a copy of all keys that has begun, and that its client does not read.
type download struct {
	name string
	io.Reader
}

func (h *consoleHolder) beginDownload(t *testing.T) download {
	response, err := h.cookie.PostForm("https://"+h.api+"backup", nil)
	if err != nil || response.ContentLength < bulkBytes {
		t.Fatalf("got %v, %v", response, err)
	}
	t.Cleanup(func() { response.Body.Close() })
	return download{"the console's backup", response.Body}
}

func beginSync(t *testing.T, config holders.Config) download {
	nc := logIn(t, config)
	nc.Write(harness.AppendCommand(nil, "SYNC"))
	in := bufio.NewReader(nc)
	if header, err := in.ReadString('$'); err != nil || strings.TrimSpace(header) != "$" { // newlines keep the connection alive
		t.Fatalf("%s: got %q, %v", config.Name, header, err)
	}
	return download{"SYNC with " + config.Name, in}
}

func logIn(t *testing.T, config holders.Config) net.Conn {
	nc, err := config.Dial()
	mustSucceed(t, err)
	t.Cleanup(func() { nc.Close() })
	nc.SetDeadline(time.Now().Add(3 * wait.Timeout))
	if config.Login != nil {
		_, err = harness.NewConn(nc).Do(config.Login...)
		mustSucceed(t, err)
	}
	return nc
}

// wantCutOff waits until no node sends a copy of its keys, and checks that the downloads are incomplete.
func (s *lockedSite) wantCutOff(t *testing.T, downloads []download) {
	for _, n := range s.Nodes {
		s.awaitNoClient(t, n, "cmd=sync")
	}
	for _, d := range downloads {
		if got, _ := io.Copy(io.Discard, d); got >= bulkBytes {
			t.Errorf("%s has gone on for %d bytes", d.name, got)
		}
	}
}
