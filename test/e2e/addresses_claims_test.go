package e2e

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"regexp"
	"strings"
	"time"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// An entrance is one way to connect to a server.
type entrance struct {
	server   *harness.Node
	address  string      // or the path of a Unix socket
	tls      *tls.Config // nil for plaintext
	sentinel bool        // it is the port of --sentinel-listen
}

func (e entrance) String() string {
	return fmt.Sprintf("%s at %s (TLS %t, Sentinel %t)", e.server.Name, e.address, e.tls != nil, e.sentinel)
}

// dial connects to any address in the way of this entrance.
func (e entrance) dial(address string) (*harness.Conn, error) {
	network := "tcp"
	if strings.HasPrefix(address, "/") {
		network = "unix"
	}
	nc, err := net.Dial(network, address)
	if err != nil {
		return nil, err
	}
	nc.SetDeadline(time.Now().Add(wait.Timeout))
	if e.tls != nil {
		nc = tls.Client(nc, e.tls)
	}
	return harness.NewConn(nc), nil
}

// ask returns the text of a reply, in which arrays have brackets.
func (e entrance) ask(address, command string) (string, error) {
	conn, err := e.dial(address)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	reply, err := conn.Do(strings.Fields(command)...)
	return fmt.Sprint(reply), err
}

// claims has the parts of replies that name a server, with the role that they give it. A pattern captures the host and the port.
var claims = []struct{ command, pattern, role string }{
	{"SENTINEL GET-MASTER-ADDR-BY-NAME mymaster", `\[(\S+) (\d+)\]`, "master"},
	{"SENTINEL MASTER mymaster", ` ip (\S+) port (\d+)`, "master"},
	{"SENTINEL MASTERS", ` ip (\S+) port (\d+)`, "master"},
	{"SENTINEL REPLICAS mymaster", ` ip (\S+) port (\d+)`, "slave"},
	{"SENTINEL SLAVES mymaster", ` master-host (\S+) master-port (\d+)`, "master"},
	{"SENTINEL SENTINELS mymaster", ` ip (\S+) port (\d+)`, "sentinel"},
	{"CLUSTER SLOTS", `16383 \[(\S+) (\d+)`, "master"},
	{"CLUSTER SLOTS", `\] \[(\S+) (\d+)`, "slave"},
	{"CLUSTER SHARDS", `port (?P<port>\d+) ip \S+ endpoint (\S+) role master \S+ \d+ health online`, "master"},
	{"CLUSTER SHARDS", `port (?P<port>\d+) ip \S+ endpoint (\S+) role replica \S+ \d+ health online`, "slave"},
	{"CLUSTER NODES", `(\S+):(\d+)@\S+ (?:myself,)?master `, "master"},
	{"CLUSTER NODES", `(\S+):(\d+)@\S+ (?:myself,)?slave `, "slave"},
	{"ROLE", `^\[slave (\S+) (\d+) connected`, "master"},
	{"ROLE", `\[([\w.]+) (\d+) \d+\]`, "slave"},
	{"INFO", `master_host:(\S+)\s+master_port:(\d+)`, "master"},
	{"INFO", `slave\d+:ip=(\S+),port=(\d+)`, "slave"},
	{"INFO", `status=ok,address=(\S+):(\d+)`, "master"},
}

// follow connects to every server that a reply names, and returns how many each of the claims has named.
func (e entrance) follow() (named []int, err error) {
	named = make([]int, len(claims))
	for i, claim := range claims {
		reply, err := e.ask(e.address, claim.command)
		if _, refused := errors.AsType[harness.Error](err); err != nil && !refused {
			return nil, fmt.Errorf("%v: %w", e, err)
		}
		if e.isAgent() && claim.command == "CLUSTER NODES" && !strings.Contains(reply, "0-16383") {
			continue // the members, for operators: no client is routed by a list without slots
		}
		pattern := regexp.MustCompile(claim.pattern)
		for _, match := range pattern.FindAllStringSubmatch(reply, -1) {
			host, port := match[1], match[2]
			if pattern.SubexpIndex("port") == 1 {
				host, port = port, host
			}
			if err := e.finds(net.JoinHostPort(host, port), claim.role); err != nil {
				return nil, fmt.Errorf("%v answers %s with %q: %w", e, claim.command, match[0], err)
			}
			named[i]++
		}
	}
	return named, nil
}

func (e entrance) isAgent() bool { return e.server.Flags[0] == "agent" }

// finds checks that a client of this entrance finds a role at an address, and that an agent's client stays at the agent.
func (e entrance) finds(address, role string) error {
	if e.isAgent() && address != e.server.Addr {
		return errors.New("that leads past the agent")
	}
	command, want := "ROLE", "["+role
	if role == "sentinel" && !e.sentinel { // a client port has another role beside that
		command, want = "SENTINEL MASTERS", "[[name mymaster"
	}
	got, err := e.ask(address, command)
	if err == nil && !strings.HasPrefix(got, want) {
		return fmt.Errorf("%s there is %s, want a %s", command, got, role)
	}
	return err
}
