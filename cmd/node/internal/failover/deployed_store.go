package failover

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/gomodule/redigo/redis"

	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/flagvalue"
	"holdfast/cmd/node/internal/keycopy"
	"holdfast/cmd/node/internal/plural"
	"holdfast/cmd/node/internal/portkind"
	"holdfast/internal/drill"
)

// store is the system under test: the Holdfast nodes, agents or Redis servers at the drill's addresses.
type store struct {
	servers  []server
	nodes    []string // addresses of the servers that are not agents
	releases []string // the release that each of the Holdfast servers reports
	kind     storeKind
	probeKey string         // key that the drill uses for its preflight and liveness checks
	evicted  map[string]int // evicted_keys counter at the start of the drill, keyed by address

	undeliverable error // why the drill cannot send messages and jobs to Holdfast, such as a missing permission; nil if it can
}

type storeKind int

const (
	unknownKind storeKind = iota // the servers refuse INFO, so their kind cannot be determined
	redisKind
	holdfastKind
)

// openStore connects to every address and runs preflight checks. It rejects setups that would later look like a
// violated guarantee: a missing permission, a read-only replica, addresses of separate stores, or a policy that may end
// the drill's keys early.
func openStore(cluster cli.Cluster, prefix string) (*store, error) {
	s := &store{probeKey: prefix + "probe", evicted: map[string]int{}}
	dialer := drill.Dialer{User: cluster.User, Password: cluster.Password, TLS: cluster.TLS, Timeout: replyTimeout}
	if cluster.TLS == nil {
		dialer.From = func(ctx context.Context, _, addr string) (net.Conn, error) {
			return keycopy.Dial(ctx, flagvalue.URL{Address: addr}, nil, replyTimeout)
		}
	}
	for _, addr := range slices.Compact(slices.Sorted(slices.Values(cluster.Nodes))) {
		at := server{addr: addr, dialer: dialer}
		count, err := at.tryCommands(s.probeKey)
		if err != nil {
			port := portkind.Port{Address: addr, Kind: portkind.Client, TLS: cluster.TLS != nil}
			return nil, portkind.Explain(context.Background(), fmt.Errorf("%s: %w%s", addr, err, advice(err)), port)
		}
		defer at.do("DEL", s.probeKey)
		s.add(at)
		if count != int64(len(s.servers)) {
			return nil, fmt.Errorf("%s lacks a key that was written at %s: the addresses must belong to one cluster", addr, s.servers[0].addr)
		}
	}
	if s.kind == redisKind {
		return s, nil
	}
	for _, at := range s.servers {
		if s.kind == holdfastKind && s.undeliverable == nil {
			s.undeliverable = at.tryDeliveries(prefix)
		}
	}
	return s, s.servers[0].checkPolicies(s.probeKey)
}

func (s *store) add(at server) {
	info := at.info("server")
	if _, isAgent := info["agent_node"]; !isAgent {
		s.nodes = append(s.nodes, at.addr)
		at.id = at.info("raft")["raft_node_id"]
	}
	s.servers = append(s.servers, at)
	switch {
	case info["holdfast_version"] != "":
		s.kind = holdfastKind
		s.releases = append(s.releases, info["holdfast_version"])
	case info["run_id"] != "":
		s.kind = max(s.kind, redisKind)
	}
	s.evicted[at.addr] = at.evictedKeys()
}

// tryCommands sends each command that the load uses, and returns the value of key after one INCR. Successive calls at
// different addresses therefore count up only if the addresses belong to one store.
func (s server) tryCommands(key string) (count int64, err error) {
	const ttl = "600"
	conn, err := s.dialer.Dial(s.addr)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	for _, args := range [][]string{{"SET", key, "0", "NX", "EX", ttl}, {"EXPIRE", key, ttl}, {"TTL", key}, {"GET", key}, {"INCR", key}} {
		reply, err := conn.Do(args...)
		if err != nil {
			return 0, fmt.Errorf("%s: %w", args[0], err)
		}
		count, _ = reply.(int64)
	}
	return count, nil
}

func (s server) tryDeliveries(prefix string) error {
	conn, err := s.dialer.Dial(s.addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	return drill.TryDeliveries(conn, prefix)
}

func advice(err error) string {
	text := err.Error()
	switch {
	case strings.Contains(text, "NOAUTH"), strings.Contains(text, "WRONGPASS"):
		return " (set --user, and HOLDFAST_PASSWORD or --password-file)"
	case strings.Contains(text, "NOPERM"):
		return " (the user needs GET, SET, INCR, EXPIRE and TTL on the keys under --prefix)"
	case strings.Contains(text, "READONLY"):
		return " (name only addresses that accept writes)"
	}
	return ""
}

// checkPolicies returns an error if a LIFETIME or IDLE policy could delete the drill's key before its TTL expires. It
// accepts those policies if a USER policy applies too, because the drill's values are bare numbers, which then do not
// count as sessions.
func (s server) checkPolicies(key string) error {
	reply, _ := s.do("POLICY", "TEST", key)
	rows, _ := reply.([]any)
	prefixes := map[string]string{} // maps each kind of policy that applies to the key, such as IDLE, to that policy's key prefix
	for _, row := range rows {
		if fields, _ := redis.Strings(row, nil); len(fields) > 1 {
			prefixes[strings.ToUpper(fields[1])] = fields[0]
		}
	}
	_, sparesNumbers := prefixes["USER"]
	for _, option := range []string{"LIFETIME", "IDLE"} {
		if prefix, applies := prefixes[option]; applies && !sparesNumbers {
			return fmt.Errorf("the policy %s of %q may end the drill's keys, which would look like a loss: choose another --prefix", option, prefix)
		}
	}
	return nil
}

func (s server) evictedKeys() int {
	n, _ := strconv.Atoi(s.info("stats")["evicted_keys"])
	return n
}

func (s *store) hasEvicted() bool {
	return slices.ContainsFunc(s.servers, func(at server) bool { return at.evictedKeys() > s.evicted[at.addr] })
}

func (s *store) addrs() (addrs []string) {
	for _, at := range s.servers {
		addrs = append(addrs, at.addr)
	}
	return addrs
}

func (s *store) at(addr string) server { return s.servers[slices.Index(s.addrs(), addr)] }

func (s *store) dial(addr string) (drill.Conn, error) { return s.at(addr).dialer.Dial(addr) }

// served returns the report's name for the servers whose clients must never get an error, such as "surviving nodes".
func (s *store) served() string {
	switch {
	case len(s.nodes) == 0:
		return "the " + plural.Noun(len(s.servers), "agent")
	case len(s.servers) == 1:
		return "the server"
	case len(s.nodes) < len(s.servers):
		return "agents and survivors"
	}
	return "surviving nodes"
}
