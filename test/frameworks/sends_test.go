//go:build long

package frameworks

import (
	"errors"
	"io"
	"math"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// With its optional file, a request fails if one of its commands cannot be sent, as when the agent dies under a large session.
// phpredis throws nothing then, and returns the false that also stands for a missing key.
func TestFailedSends(t *testing.T) {
	store := suite.Start(t).Nodes[0]
	for _, name := range []string{"Laravel", "Symfony", "Symfony, SET XX", "Symfony, 5.4", "Rails"} {
		t.Run(name, func(t *testing.T) {
			r := startDeafRelay(t, store.Addr)
			a := recipeNamed(name).startAtSocket(t, r.socket)
			for _, request := range append([]request{{"counted page", prepareCountedPage}}, requests...) {
				if r.failEachSend(t, a, request) == 0 {
					t.Errorf("no %s has failed", request.name)
				}
			}
		})
	}
}

var errFalseSave = errors.New("the page looked like a success, but its change was not saved")

// prepareCountedPage prepares a page that must have saved its count if it succeeds.
func prepareCountedPage(t *testing.T, a *application) func() outcome {
	user := a.logIn(t)
	return func() outcome {
		page, failure := user.Load()
		return outcome{failure, func() error {
			next, err := user.Load()
			if err == nil && failure == nil && next == page {
				return errFalseSave
			}
			return err
		}}
	}
}

// startAtSocket runs a recipe with the store at a Unix socket. Over TCP, only a command beyond the kernel's buffers can fail to be sent.
func (r recipe) startAtSocket(t *testing.T, socket string) *application {
	t.Helper()
	addresses := strings.NewReplacer(
		"'host' => '127.0.0.1', 'port' => 6379", "'host' => '"+socket+"', 'port' => 0",
		"'redis://127.0.0.1:6379'", "'unix://"+socket+"'",
		"=redis://127.0.0.1:6379?", "=redis://"+socket+"?dbindex=1&", // After a SELECT, the load's command can fail too.
	)
	files := r.files(t)
	for name, text := range files {
		files[name] = addresses.Replace(text)
	}
	port, err := strconv.Atoi(suite.UnusedPort(t))
	must(t, err)
	suite.StartFrameworkFrom(t, r.section(), r.command(t), port, files)
	return &application{recipe: r, port: port}
}

// deafRelay passes a number of commands on to the store. The connection of the last one stays open but takes no more bytes,
// and any other ends at its next command.
type deafRelay struct {
	socket, store string
	toPass        atomic.Int64
	outage        sync.RWMutex // is locked while the deaf connection must stay open
}

func startDeafRelay(t *testing.T, store string) *deafRelay {
	r := &deafRelay{socket: filepath.Join(t.TempDir(), "s"), store: store}
	r.toPass.Store(math.MaxInt64)
	listener, err := net.Listen("unix", r.socket)
	must(t, err)
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go r.serve(client.(*net.UnixConn))
		}
	}()
	return r
}

func (r *deafRelay) serve(client *net.UnixConn) {
	defer client.Close()
	server, err := net.Dial("tcp", r.store)
	if err != nil {
		return
	}
	defer server.Close()
	go io.Copy(client, server)
	readCommands(client, func(command []string) bool {
		left := r.toPass.Add(-1)
		if left < 0 {
			return false
		}
		if left == 0 {
			client.CloseRead()
		}
		server.Write(harness.AppendCommand(nil, command...)) // After an error, the client gets no reply.
		if left == 0 {
			r.outage.RLock() // waits for the end of the request
			defer r.outage.RUnlock()
		}
		return left > 0
	})
}

// failEachSend fails the send of a request's second command, then of its third, and so on. It returns how many requests have failed.
func (r *deafRelay) failEachSend(t *testing.T, a *application, request request) (failed int) {
	for passed := int64(1); ; passed++ {
		send := request.prepare(t, a)
		r.outage.Lock()
		r.toPass.Store(passed)
		outcome := send()
		unused := r.toPass.Swap(math.MaxInt64)
		r.outage.Unlock()
		if err := outcome.violation(); err != nil {
			t.Errorf("%s, with a failed send after %d commands: %v", request.name, passed, err)
		}
		if outcome.err != nil {
			failed++
		}
		if unused > 0 {
			return failed
		}
	}
}

// A pool still holds the connections of an agent that has died. The pages that meet them after its restart must not notice.
func TestStaleConnections(t *testing.T) {
	d := deploy(t)
	var s site
	for _, name := range []string{"Rails", "Rails, 6.1"} {
		s = append(s, required(name).start(t, d.agent.Addr, 1))
	}
	must(t, d.agent.Kill())
	d.startAgent(d.agent)
	for _, a := range s {
		if loggedIn, err := isLoggedIn(a.users[0]); !loggedIn {
			t.Errorf("%s: the user is not logged in: %v", a.name, err)
		}
	}
}
