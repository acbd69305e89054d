package e2e

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// StackExchange.Redis is published on NuGet, which the tests do not use. So they send what the library sends, and decide as it does:
// see HandshakeAsync and AutoConfigureAsync in its ServerEndPoint.cs, and GetSentinelMasterConnection in
// ConnectionMultiplexer.Sentinel.cs.
var (
	dotnetToServer = []string{
		"CLIENT SETNAME web", "CLIENT SETINFO lib-name SE.Redis", "CLIENT SETINFO lib-ver 3", "CLIENT ID",
		"CONFIG GET replica-read-only", "CONFIG GET databases", "SENTINEL MASTERS", "INFO replication", "INFO server",
		"CLUSTER SLOTS", "CLUSTER NODES", "GET __Booksleeve_TieBreak", "ECHO tracer",
	}
	dotnetToSentinel = []string{"SENTINEL MASTERS", "INFO replication", "INFO server", "PING"} // what its CommandMap.Sentinel leaves
)

// A dotnetClient is the library with one configuration.
type dotnetClient struct {
	opening []string // AUTH and HELLO
	omitted []string // the beginnings of commands that it does not send
}

// connect pipelines a handshake and further commands, and returns the last reply. It fails unless the library would take the server
// for the wanted type, which the latest reply that tells one decides.
func (d dotnetClient) connect(address, want string, further ...string) (last any, err error) {
	handshake := dotnetToServer
	if want == "sentinel" {
		handshake = dotnetToSentinel
	}
	var commands [][]string
	for _, line := range slices.Concat(d.opening, handshake, further) {
		if !slices.ContainsFunc(d.omitted, func(start string) bool { return strings.HasPrefix(line, start) }) {
			commands = append(commands, strings.Fields(line))
		}
	}
	conn, err := entrance{}.dial(address)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	replies, err := conn.Pipeline(commands...)
	if err != nil {
		return nil, err
	}
	detected := "standalone"
	for i, reply := range replies {
		refusal, refused := reply.(harness.Error)
		mode := regexp.MustCompile(`redis_mode:(\w+)`).FindStringSubmatch(fmt.Sprint(reply))
		switch line := strings.Join(commands[i], " "); {
		case refused && commands[i][0] != "CONFIG" && commands[i][0] != "CLUSTER":
			return nil, fmt.Errorf("%s at %s: %w", line, address, refusal)
		case line == "SENTINEL MASTERS":
			detected = "sentinel"
		case line == "CLUSTER NODES" && !refused:
			detected = "cluster"
		case mode != nil:
			detected = mode[1]
		}
	}
	if detected != want {
		return nil, fmt.Errorf("%s is detected as %s, want %s", address, detected, want)
	}
	return replies[len(replies)-1], nil
}

// writeThrough finds the master as with serviceName=shop, and writes there.
func (d dotnetClient) writeThrough(sentinel, masterType string) error {
	if _, err := d.connect(sentinel, "sentinel", "SUBSCRIBE +switch-master", "SUBSCRIBE +sentinel"); err != nil {
		return err
	}
	named, err := d.connect(sentinel, "sentinel", "SENTINEL REPLICAS shop", "SENTINEL GET-MASTER-ADDR-BY-NAME shop")
	pair, ok := named.([]any)
	if !ok {
		return fmt.Errorf("%s names no master: %v", sentinel, err)
	}
	role, err := d.connect(fmt.Sprint(pair[0], ":", pair[1]), masterType, "INCR visits", "ROLE")
	if err == nil && role.([]any)[0] != "master" {
		return fmt.Errorf("the role of %v is %v", pair, role)
	}
	return err
}

// Before 2.6.104 the library does not name itself, so it gets an answer to CLUSTER NODES unless it is configured with $CLUSTER=.
func TestStackExchangeWithoutName(t *testing.T) {
	t.Parallel()
	c := clusterOf(t, harness.Config{Binary: suite.Binary, Nodes: 1})
	must(t, c.Start())
	for _, server := range []*harness.Node{c.Nodes[0], suite.StartAgent(t, c, 1)} {
		for want, omitted := range map[string][]string{"cluster": {"CLIENT SETINFO"}, "standalone": {"CLIENT SETINFO", "CLUSTER"}} {
			_, err := dotnetClient{omitted: omitted}.connect(server.Addr, want)
			must(t, err)
		}
	}
}

// Only nodes that all call themselves master warn of the library's Sentinel mode.
func TestStackExchangeWarning(t *testing.T) {
	t.Parallel()
	for mode, masterType := range map[string]string{"no": "standalone", "emulated": "cluster"} {
		t.Run(mode, func(t *testing.T) {
			layout := portLayout{"no", "no", true}
			s := layOut(t, mode, layout, layout, layout)
			must(t, s.Start())
			s.addAgent(t, mode)
			servers := map[*harness.Node]bool{}
			for _, e := range s.entrances {
				servers[e.server] = mode == "no" && e.server == s.Nodes[0]
			}
			for server := range servers {
				client, further := dotnetClient{}, "ROLE"
				switch server {
				case s.Nodes[1]: // the library is not in Sentinel mode
					further = "PING"
				case s.Nodes[2]: // it is another library
					client.omitted = []string{"CLIENT SETINFO"}
				}
				client.omitted = append(client.omitted, "CLUSTER")
				_, err := client.connect(server.Addr, masterType, further)
				must(t, err)
			}
			for server, want := range servers {
				must(t, server.Stop()) // which completes its log
				if strings.Contains(server.Log(), "connect it to an agent") != want {
					t.Errorf("%s should warn: %v. Its log:\n%s", server, want, server.Log())
				}
			}
		})
	}
}
