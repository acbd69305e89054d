//go:build long

package frameworks

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"holdfast/test/kit/wait"
)

// loggedCommands is how many of an application's commands a failed test logs.
const loggedCommands = 150

// saveGate is a proxy between an application and its store. It makes a request slow by holding back the save of its session,
// which needs no hook in the application.
type saveGate struct {
	addr string // where the application connects

	mu      sync.Mutex
	wanted  *heldSave // nil while the gate lets everything pass
	history []string  // the commands so far, for the log of a failed test
}

// heldSave is the first write of a key that the application has read since holdSave began.
type heldSave struct {
	read     []string // the keys
	arrived  atomic.Bool
	released chan struct{}
	answered atomic.Bool // by the store
}

func startSaveGate(t *testing.T, store string) *saveGate {
	g := new(saveGate)
	g.addr = listen(t, func(client *net.TCPConn) {
		server := new(watchedConn)
		dial := func() (_ net.Conn, err error) {
			server.Conn, err = net.Dial("tcp", store)
			return server, err
		}
		passOn(client, dial, func(command []string) []string {
			if save := g.inspect(command); save != nil {
				save.arrived.Store(true)
				select {
				case <-save.released:
				case <-t.Context().Done():
				}
				server.awaited.Store(save)
			}
			return command
		})
	})
	t.Cleanup(func() {
		if t.Failed() {
			g.mu.Lock()
			defer g.mu.Unlock()
			t.Logf("the application's last commands:\n%s", strings.Join(g.history[max(0, len(g.history)-loggedCommands):], "\n"))
		}
	})
	return g
}

// inspect records a command, and returns the wanted heldSave if the command is that save.
func (g *saveGate) inspect(command []string) (save *heldSave) {
	g.mu.Lock()
	defer g.mu.Unlock()
	line := fmt.Sprintf("%.1500q", command)
	if g.wanted != nil {
		switch strings.ToUpper(command[0]) {
		case "GET":
			g.wanted.read = append(g.wanted.read, command[1])
		case "SET", "SETEX":
			if slices.Contains(g.wanted.read, command[1]) {
				save, g.wanted = g.wanted, nil
				line += " is held"
			}
		}
	}
	g.history = append(g.history, line)
	return save
}

// holdSave starts a request, and returns when that has read its session and tries to save it. finish passes the save on. It waits
// for the store's reply as well as for the request, because an application may save after its response.
func (g *saveGate) holdSave(t *testing.T, request func() error) (finish func()) {
	save := &heldSave{released: make(chan struct{})}
	g.mu.Lock()
	g.wanted = save
	g.mu.Unlock()
	done := make(chan error, 1)
	go func() { done <- request() }()
	wait.Until(t, "the request to save its session", save.arrived.Load)
	return func() {
		close(save.released)
		wait.Until(t, "the reply to the late save", save.answered.Load)
		must(t, <-done)
	}
}

// watchedConn is a connection to the store that notices the reply to a released save.
type watchedConn struct {
	net.Conn
	awaited atomic.Pointer[heldSave]
}

func (c *watchedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if save := c.awaited.Load(); save != nil && n > 0 {
		save.answered.Store(true)
	}
	return n, err
}
