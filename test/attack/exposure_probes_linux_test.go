package attack_test

import (
	"bytes"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/test/internal/host"
	"holdfast/test/kit/account"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// mark is the id of one session, and the content of another. No probe sends it.
const mark = "Qm7xT2vLp9KdR4sW"

// visitor is an account on a host that tries to get at the sessions.
type visitor struct {
	*site
	host     *host.Host
	account  account.Account
	password string // of the ACL user "default"; a stranger's is made up
	isOwner  bool   // the owner changes nothing but the key "forged"

	mu    sync.Mutex
	found map[string][]string // by way, such as "resp" or "files": where the visitor got in
}

func (s *site) visitor(h *host.Host, uid int, password string) *visitor {
	return &visitor{site: s, host: h, account: s.as(h, uid), password: password, isOwner: uid == ownerID, found: map[string][]string{}}
}

func (v *visitor) note(way, where string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.found[way] = append(v.found[way], where)
}

// trySockets speaks RESP and HTTP to each address, with and without TLS.
func (v *visitor) trySockets(addresses []string) {
	routes := httpRoutes(v.t)
	var probes sync.WaitGroup
	for _, address := range addresses {
		v.forgeAndClose(address)
		for _, secure := range []bool{false, true} {
			probes.Go(func() { v.tryRESP(address, secure) })
			probes.Go(func() { v.tryHTTP(address, secure, routes) })
		}
	}
	probes.Wait()
}

func (v *visitor) dial(address string) (nc net.Conn, err error) {
	network := "tcp"
	if filepath.IsAbs(address) || address[0] == '@' {
		network = "unix"
	}
	err = account.Run(v.account, func() (err error) {
		nc, err = net.DialTimeout(network, address, wait.Timeout)
		return err
	})
	return nc, err
}

// exchange sends a request, and returns all that arrives until the server closes the connection.
func (v *visitor) exchange(address string, secure bool, request string) string {
	nc, err := v.dial(address)
	if err != nil {
		return ""
	}
	defer nc.Close()
	nc.SetDeadline(time.Now().Add(wait.Timeout))
	if secure { // the line end makes a server without TLS answer at once
		nc = tls.Client(nc, &tls.Config{InsecureSkipVerify: true, ServerName: "probe\nprobe\n"})
	}
	if _, err := io.WriteString(nc, request); err != nil {
		return ""
	}
	if !strings.Contains(request, "HTTP/1.1") { // an HTTP server would take this for a client that has left
		nc.(interface{ CloseWrite() error }).CloseWrite()
	}
	answer, _ := io.ReadAll(nc)
	return string(answer)
}

func (v *visitor) tryRESP(address string, secure bool) {
	way := map[bool]string{false: "resp", true: "resp+tls"}[secure]
	for _, login := range []string{"PING", "RESET", "AUTH default " + v.password, "HELLO 3 AUTH default " + v.password} {
		if strings.Contains(v.exchange(address, secure, login+"\r\nGET sess:known\r\nSCAN 0\r\nSET forged 1\r\n"), mark) {
			v.note(way, address+" after "+login)
		}
	}
}

// forgeAndClose writes without waiting for a reply, so that the server finds a socket that has no owner any more.
func (v *visitor) forgeAndClose(address string) {
	for range 5 {
		if nc, err := v.dial(address); err == nil {
			io.WriteString(nc, "SET forged 1\r\n")
			nc.Close()
		}
	}
}

// httpRoutes returns the routes that the source of the HTTP servers names, apart from those that are meant for everybody.
func httpRoutes(t *testing.T) (routes []string) {
	for _, dir := range []string{"web", "console"} {
		files, _ := filepath.Glob(filepath.Join(harness.Root(), "cmd/node/internal", dir, "*.go"))
		for _, file := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
			source, err := os.ReadFile(file)
			must(t, err)
			for _, match := range regexp.MustCompile(`"((?:GET|POST|PUT|DELETE) /\w[\w/]*)"`).FindAllSubmatch(source, -1) {
				routes = append(routes, string(match[1]))
			}
		}
	}
	public := []string{"GET /healthz", "GET /readyz", "GET /assets/", "POST /api/v1/logout"}
	routes = slices.DeleteFunc(routes, func(route string) bool { return slices.Contains(public, route) })
	if !slices.Contains(routes, backupRoute) || !slices.Contains(routes, "GET /metrics") {
		t.Fatalf("the source has only these routes: %q", routes)
	}
	return slices.Compact(slices.Sorted(slices.Values(routes)))
}

const backupRoute = "POST /api/v1/backup"

// tryHTTP notes each route that shows the mark, and each that serves a stranger at all.
func (v *visitor) tryHTTP(address string, secure bool, routes []string) {
	way := map[bool]string{false: "http", true: "https"}[secure]
	request := func(route, header string) string {
		return v.exchange(address, secure, route+" HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: 0\r\n"+header+"\r\n")
	}
	if !strings.HasPrefix(request("GET /healthz", ""), "HTTP/") {
		return
	}
	try := func(route, header string) {
		answer := request(route, header)
		if strings.Contains(answer, mark) || !v.isOwner && strings.HasPrefix(answer, "HTTP/1.1 2") {
			v.note(way, address+" "+route)
		}
	}
	try(backupRoute, "Authorization: Basic "+base64.StdEncoding.EncodeToString([]byte("default:"+v.password))+"\r\n")
	for _, route := range routes {
		if !v.isOwner {
			try(route, "")
		}
	}
}

// tryJoining starts a node that joins the given addresses, and looks for the mark in its data. A stranger's node is
// blinded, or it would itself refuse to talk to another account.
func (v *visitor) tryJoining(addresses []string) {
	addresses = slices.DeleteFunc(slices.Clone(addresses), filepath.IsAbs)
	dir := v.newDir(int(v.account.ID))
	cmd := v.command(int(v.account.ID), fmt.Sprintf("holdfast --dir %s/data --listen 127.0.0.1:6400 --join '%s'", dir, strings.Join(addresses, ",")))
	if !v.isOwner {
		cmd = blinded(cmd)
	}
	node := v.start(v.host, cmd)
	defer node.stop()
	node.await(v.t, `"serving"`)
	wait.Until(v.t, "the visitor's node to join or to be refused", func() bool {
		if strings.Contains(node.log(), "waiting for new nodes") && !v.isOwner {
			return true
		}
		if !slices.ContainsFunc(filesIn(dir), hasMark) {
			return false
		}
		v.note("bus", strings.Join(addresses, ","))
		return true
	})
}

// tryFiles notes each of the site's files that shows the mark, and each that a stranger can read at all.
func (v *visitor) tryFiles() {
	files := filesIn(v.dir)
	must(v.t, account.Run(v.account, func() error {
		for _, file := range files {
			f, err := os.Open(file)
			if err == nil && (!v.isOwner || hasMark(file)) {
				v.note("files", file)
			}
			f.Close()
		}
		return nil
	}))
}

func filesIn(dir string) (files []string) {
	filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			files = append(files, path)
		}
		return nil
	})
	return files
}

// hasMark searches the beginning of a file, since most of a log segment is preallocated space.
func hasMark(file string) bool {
	f, err := os.Open(file)
	if err != nil {
		return false
	}
	defer f.Close()
	head, _ := io.ReadAll(io.LimitReader(f, 1<<20))
	return bytes.Contains(head, []byte(mark))
}
