package keycopy

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/gomodule/redigo/redis"

	"holdfast/cmd/node/internal/retry"
	"holdfast/cmd/node/internal/typed"
	"holdfast/fsm"
	"holdfast/internal/hashslot"
)

const anyDB = -1 // for commands that need no SELECT

// side is the source or the target.
type side struct {
	name      string
	server    Server
	links     map[string]*link            // by address; "" is the first of the URLs that answers
	known     bool                        // whether discover has run since the last error
	owners    []string                    // in a Redis Cluster, the address of each slot's primary
	primaries []string                    // the addresses of the nodes that together have all keys
	clocks    map[string]clock            // by address
	greet     func(redis.Conn) error      // for each new connection; may be nil
	guard     func(redis.Conn, int) error // see Options.Guard
	tracked   bool                        // see Options.Tracked

	major       int  // the version that HELLO reports; 0 before Redis 6
	modules     bool // HELLO lists some
	full        bool // it has refused a read for lack of memory: see link.plain
	holdfast    bool // it has the command POLICY
	policies    bool // it has key policies, or does not tell
	noFieldTTLs bool // it lacks the commands for deadlines of fields
}

func newSide(name string, server Server) *side {
	server.URLs = slices.Clone(server.URLs)
	return &side{name: name, server: server, links: map[string]*link{}, clocks: map[string]clock{}}
}

func (s *side) close() {
	for _, l := range s.links {
		l.conn.Close()
	}
	clear(s.links)
	clear(s.clocks)
	s.known = false
}

// failed names the side in an error, and prepares a fresh start at the next URL.
func (s *side) failed(err error) error {
	s.close()
	if urls := s.server.URLs; len(urls) > 1 {
		s.server.URLs = append(urls[1:], urls[0])
	}
	return fmt.Errorf("%s: %w", s.name, err)
}

// final is the error for a refusal that no key can do without.
func (s *side) final(what string, refusal error) error {
	return retry.Final(fmt.Errorf("%s: %s: %w", s.name, what, refusal))
}

// discover learns what the server is, and which nodes of a Redis Cluster have the slots.
func (s *side) discover(ctx context.Context) error {
	hello, slots := newCall("", command{"HELLO", 2}), newCall("", command{"CLUSTER", "SLOTS"})
	policies := newCall("", command{"POLICY", "LIST"})
	if err := s.at(ctx, "", anyDB, hello, slots, policies); err != nil {
		return err
	}
	denied := refusedWith(policies.refusal, "NOPERM")
	s.holdfast = denied || policies.refusal == nil
	s.policies = denied || len(list(policies.replies[0])) > 0
	major, _, _ := strings.Cut(text(field(hello.replies[0], "version")), ".")
	s.major, _ = strconv.Atoi(major)
	s.modules = len(list(field(hello.replies[0], "modules"))) > 0
	if s.holdfast || slots.refusal != nil { // any node of Holdfast has all keys, even if it emulates a Redis Cluster
		if !s.holdfast && text(field(hello.replies[0], "mode")) == "cluster" {
			return s.final("list the nodes of the Redis Cluster", slots.refusal)
		}
		s.owners, s.primaries = nil, []string{""}
		s.known = true
		return nil
	}
	owners := make([]string, hashslot.Count)
	seed, _, _ := net.SplitHostPort(s.server.URLs[0].Address)
	for _, span := range list(slots.replies[0]) {
		primary := nth(span, 2)
		address := net.JoinHostPort(cmp.Or(text(nth(primary, 0)), seed), text(nth(primary, 1)))
		for slot := max(number(nth(span, 0)), 0); slot <= min(number(nth(span, 1)), hashslot.Count-1); slot++ {
			owners[slot] = address
		}
	}
	if slot := slices.Index(owners, ""); slot >= 0 {
		return s.failed(fmt.Errorf("no node of the Redis Cluster has slot %d", slot))
	}
	s.owners = owners
	s.primaries = slices.Compact(slices.Sorted(slices.Values(owners)))
	s.known = true
	return nil
}

func (s *side) ensureKnown(ctx context.Context) error {
	if s.known {
		return nil
	}
	return s.discover(ctx)
}

// ownerOf returns the address of the node that has a key.
func (s *side) ownerOf(key string) string {
	if s.owners == nil {
		return ""
	}
	return s.owners[hashslot.Of(key)]
}

// run sends each call to the node that has its key.
func (s *side) run(ctx context.Context, db int, calls ...*call) error {
	if err := s.ensureKnown(ctx); err != nil {
		return err
	}
	byNode := map[string][]*call{}
	for _, c := range calls {
		address := s.ownerOf(c.key)
		byNode[address] = append(byNode[address], c)
	}
	for _, address := range slices.Sorted(maps.Keys(byNode)) {
		if err := s.at(ctx, address, db, byNode[address]...); err != nil {
			return err
		}
	}
	return nil
}

// ask runs a call for each item, and passes the replies to use. A refusal fails the item.
func (s *side) ask(ctx context.Context, db int, items []*item, build func(*item) *call, use func(*item, []any)) error {
	return s.try(ctx, db, items, build, func(it *item, c *call) {
		if c.refusal != nil {
			it.fail(s.blame(c.refusal))
		} else {
			use(it, c.replies)
		}
	})
}

// try is ask for callers that handle refusals.
func (s *side) try(ctx context.Context, db int, items []*item, build func(*item) *call, use func(*item, *call)) error {
	if len(items) == 0 {
		return nil
	}
	if err := s.syncClocks(ctx); err != nil { // build and use see the same clocks
		return err
	}
	calls := make([]*call, len(items))
	for i, it := range items {
		calls[i] = build(it)
	}
	if err := s.run(ctx, db, calls...); err != nil {
		return err
	}
	for i, it := range items {
		use(it, calls[i])
	}
	return nil
}

// keyError is a refusal that fails one key.
type keyError struct{ error }

func (s *side) blame(refusal error) error { return keyError{fmt.Errorf("%s: %w", s.name, refusal)} }

// at runs calls on one node.
func (s *side) at(ctx context.Context, address string, db int, calls ...*call) error {
	l, err := s.link(ctx, address)
	if err == nil && db != anyDB && l.db != db {
		choose := newCall("", command{"SELECT", db})
		err = l.exchange(ctx, choose)
		if err == nil && choose.refusal != nil {
			return s.final(fmt.Sprint("database ", db), databaseError{choose.refusal, s, db})
		}
		l.db = db
	}
	writes := slices.ContainsFunc(calls, func(c *call) bool { return c.writes })
	switch {
	case err != nil:
	case writes && s.guard != nil:
		err = l.exchangeGuarded(ctx, s.guard, calls)
	case writes && s.holdfast && len(calls) > 1 && l.isTransaction(calls[0]):
		err = l.exchangeTogether(ctx, calls)
	default:
		err = l.exchange(ctx, calls...)
	}
	if Code(err) == "OOM" && !writes && !s.full { // the next attempt reads without transactions
		s.full = true
		err = errChanged
	}
	if err != nil {
		return s.failed(err)
	}
	return nil
}

// databaseError is the refusal of SELECT.
type databaseError struct {
	refusal error
	side    *side
	db      int
}

func (e databaseError) isOutOfRange() bool {
	return strings.Contains(e.refusal.Error(), "out of range")
}

func (e databaseError) Error() string {
	switch needed := e.db + 1; {
	case !e.isOutOfRange():
		return e.refusal.Error()
	case !e.side.holdfast:
		return fmt.Sprintf("%v (its setting databases must be at least %d)", e.refusal, needed)
	case needed > fsm.MaxDatabases:
		return fmt.Sprintf("%v (the setting databases would have to be %d, and allows at most %d)", e.refusal, needed, fsm.MaxDatabases)
	default:
		return fmt.Sprintf("%v (run CONFIG SET databases %d there, or start the nodes with --databases %[2]d)", e.refusal, needed)
	}
}

// lacks reports whether an error says that this side does not have a database.
func (s *side) lacks(err error) bool {
	var refused databaseError
	return errors.As(err, &refused) && refused.side == s && refused.isOutOfRange()
}

var runID = regexp.MustCompile(`(?m)^run_id:(\w+)`)

func (s *side) link(ctx context.Context, address string) (*link, error) {
	if l := s.links[address]; l != nil {
		return l, nil
	}
	if len(s.server.URLs) == 0 {
		return nil, retry.Final(errors.New("no address to connect to"))
	}
	conn, err := s.nodes(address).Connect(ctx)
	if err != nil {
		return nil, err
	}
	if s.greet != nil {
		if err := s.greet(conn); err != nil {
			conn.Close()
			return nil, Stop(err)
		}
	}
	l := &link{conn: conn, process: rand.Text(), plain: s.full}
	info := newCall("", command{"INFO", "server"})
	noTouch := newCall("", command{"CLIENT", "NO-TOUCH", "ON"}) // where it exists, a session that is read does not count as used
	if err := l.exchange(ctx, noTouch, info); err != nil {
		conn.Close()
		return nil, err
	}
	if id := runID.FindStringSubmatch(text(info.replies[0])); id != nil {
		l.process = id[1]
	}
	s.links[address] = l
	return l, nil
}

// nodes returns how to reach an address. For "" these are the URLs, and then the nodes of a Redis Cluster.
func (s *side) nodes(address string) Server {
	server := s.server
	node := func(address string) typed.URL {
		u := s.server.URLs[0]
		u.Address = address
		return u
	}
	if address == "" {
		if s.owners != nil {
			server.URLs = slices.Clone(server.URLs)
			for _, address := range s.primaries {
				server.URLs = append(server.URLs, node(address))
			}
		}
		return server
	}
	server.URLs = []typed.URL{node(address)}
	seed, _, _ := net.SplitHostPort(s.server.URLs[0].Address)
	if host, _, _ := net.SplitHostPort(address); net.ParseIP(host) != nil && net.ParseIP(seed) == nil {
		// A node that announces only its IP address has to show a certificate for the name in the URL.
		server.TLS = cmp.Or(server.TLS, &tls.Config{}).Clone()
		server.TLS.ServerName = cmp.Or(server.TLS.ServerName, seed)
	}
	return server
}
