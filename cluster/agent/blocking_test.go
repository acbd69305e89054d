package agent

import (
	"bufio"
	"io"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// dialNode connects to something that speaks with agents like a node. answer returns the answer to a message, or to AUTH with a
// password. It is an error if it begins with "-". Tests use it in testing/synctest: in real time, an agent leaves a node that
// gets no processor for a quarter of a second.
func dialNode(t *testing.T, answer func(kind, message string) string) func(string, time.Duration) (net.Conn, error) {
	var served sync.WaitGroup
	t.Cleanup(served.Wait)
	return func(string, time.Duration) (net.Conn, error) {
		here, there := net.Pipe()
		served.Go(func() { serveConn(there, answer) })
		return here, nil
	}
}

func serveConn(nc net.Conn, answer func(kind, message string) string) {
	serveConnWithPulse(nc, func(kind, message string) string {
		if kind == "PULSE" { // these nodes are of protocol 1: test/sim has the present ones
			return noPulse
		}
		return answer(kind, message)
	})
}

const noPulse = "-ERR unknown subcommand 'PULSE'. Try AGENT HELP."

// serveConnWithPulse is like serveConn, but leaves PULSE to answer too.
func serveConnWithPulse(nc net.Conn, answer func(kind, message string) string) {
	defer nc.Close()
	for r := bufio.NewReader(nc); ; {
		args, err := readCommand(r)
		if err != nil {
			return
		}
		reply := "+OK"
		if args[0] == "CLUSTER" || args[0] == "SYNC" {
			args = []string{"AGENT", args[0], ""}
		}
		if args[0] == "AUTH" {
			args[0], args[1] = "AGENT", args[0]
		}
		if args[0] == "AGENT" {
			if reply = answer(args[1], args[2]); reply[0] != '-' {
				reply = "$" + strconv.Itoa(len(reply)) + "\r\n" + reply
			}
		}
		io.WriteString(nc, reply+"\r\n")
	}
}

func readCommand(r *bufio.Reader) (args []string, err error) {
	length := func() int {
		var line string
		if line, err = r.ReadString('\n'); err != nil {
			return 0
		}
		n, _ := strconv.Atoi(strings.TrimSpace(line[1:]))
		return n
	}
	for range length() {
		arg := make([]byte, length()+2)
		if _, err = io.ReadFull(r, arg); err != nil {
			return nil, err
		}
		args = append(args, string(arg[:len(arg)-2]))
	}
	return args, err
}

// opened is the answer to AGENT OPEN.
func opened() string { return openedBy(status.AgentProtocol, fsm.CountCommands()) }

func openedBy(protocol, commands int, members ...string) string {
	user := fsm.NewUser("default")
	user.Enabled = true
	var e wire.Encoder
	e.Uint(uint64(protocol))
	e.String("test")
	e.String(user.String())
	e.String("n1")
	e.Bool(true)
	e.Uint(uint64(len(members)))
	for _, address := range members {
		e.String(address)
	}
	if commands > 0 { // nodes of older versions do not say it
		e.Uint(uint64(commands))
	}
	return string(e.Buf)
}

func openAt(t *testing.T, dial func(string, time.Duration) (net.Conn, error)) *Agent {
	t.Helper()
	return openWithLog(t, "n1:1", dial, slog.New(slog.DiscardHandler))
}

func openWithLog(t *testing.T, address string, dial func(string, time.Duration) (net.Conn, error), log *slog.Logger) *Agent {
	t.Helper()
	a, err := Open(Config{Nodes: []string{address}, User: "default", Password: func() (string, error) { return "", nil },
		Timeout: time.Second, MaxBytes: 1 << 20, Logger: log, Dial: dial}) // wall time: the one test with sockets sends no command
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(a.Close)
	return a
}

// An agent that the cluster has forgotten does not ask again and again for answers to
// clients that it does not have.
func TestForgottenAgentIsQuiet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked atomic.Int32
		node := dialNode(t, func(kind, _ string) string {
			switch kind {
			case "OPEN":
				return opened()
			case "REGISTER":
				return "\x07"
			case "WRITE":
				return "\x01\x05+OK\r\n"
			case "AWAIT":
				asked.Add(1)
				return "-FORGOTTEN this agent is no longer registered with the cluster"
			}
			return "-ERR unexpected"
		})
		a := openWithPassword(t, "", node, "n1:1")
		if _, err := a.Await(t.Context(), 1, command("BLPOP q 0")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * idleConnTimeout)
		before := asked.Load()
		time.Sleep(time.Minute)
		if n := asked.Load(); before == 0 || n != before {
			t.Errorf("it has asked %d times, and %d times more", before, n-before)
		}
	})
}
