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

	"holdfast/cmd/node/internal/flagvalue"
	"holdfast/cmd/node/internal/policylist"
	"holdfast/cmd/node/internal/retry"
	"holdfast/fsm"
	"holdfast/fsm/session"
	"holdfast/internal/hashslot"
)

const anyDB = -1 // database argument for commands that need no SELECT

// side holds the connections to the source or the target, and what is known about that server.
type side struct {
	name       string
	server     Server
	links      map[string]*link            // open connections, keyed by address; the key "" stands for the first URL that answers
	discovered bool                        // discover has succeeded since the connections were last closed
	owners     []string                    // address of each hash slot's primary; nil unless this is a Redis Cluster
	primaries  []string                    // addresses of the nodes that together have all keys
	clocks     map[string]clock            // clock offset of each primary, keyed by address
	onConnect  func(redis.Conn) error      // runs on each new connection; may be nil
	guard      func(redis.Conn, int) error // runs before each pipeline of writes; may be nil: see Options.Guard
	tracked    bool                        // read values and deadlines without transactions: see Options.Tracked
	imports    bool                        // the server is the target of an import: see Options.Imports
	policyList []session.Policy            // the server's key policies, if the user may list them

	major       int  // major version that HELLO reports; 0 before Redis 6
	modules     bool // HELLO lists at least one module
	full        bool // the server has refused a read with OOM, so new connections send reads without MULTI
	holdfast    bool // the server is Holdfast, recognized by its POLICY command
	policies    bool // the server has policies that affect keys, or the user may not list them
	noFieldTTLs bool // the server lacks the commands for deadlines of hash fields

	noMemberTTLs bool // the server lacks the commands for deadlines of set members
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
	s.discovered = false
}

// failed closes all connections, rotates the URLs so that the next attempt tries another one first, and returns err
// prefixed with the side's name.
func (s *side) failed(err error) error {
	s.close()
	if urls := s.server.URLs; len(urls) > 1 {
		s.server.URLs = append(urls[1:], urls[0])
	}
	return fmt.Errorf("%s: %w", s.name, err)
}

// final returns a permanent error for a refusal that prevents the whole operation and not just one key. what names the
// refused action.
func (s *side) final(what string, refusal error) error {
	return retry.Final(fmt.Errorf("%s: %s: %w", s.name, what, refusal))
}

// discover learns the server's version and features and, for a Redis Cluster, which node owns each slot.
func (s *side) discover(ctx context.Context) error {
	hello, slots := newCall("", command{"HELLO", 2}), newCall("", command{"CLUSTER", "SLOTS"})
	policies := newCall("", command{"POLICY", "LIST"})
	if err := s.at(ctx, "", anyDB, hello, slots, policies); err != nil {
		return err
	}
	denied := refusedWith(policies.refusal, "NOPERM")
	s.holdfast = denied || policies.refusal == nil
	s.policyList, _ = policylist.Parse(policies.replies[0], policies.refusal)
	s.policies = denied || policylist.AffectKeys(s.policyList)
	major, _, _ := strings.Cut(text(field(hello.replies[0], "version")), ".")
	s.major, _ = strconv.Atoi(major)
	s.modules = len(list(field(hello.replies[0], "modules"))) > 0
	if s.holdfast || slots.refusal != nil { // no sharding: every Holdfast node has all keys, even in emulated cluster mode
		if !s.holdfast && text(field(hello.replies[0], "mode")) == "cluster" {
			return s.final("list the nodes of the Redis Cluster", slots.refusal)
		}
		s.owners, s.primaries = nil, []string{""}
		s.discovered = true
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
	s.discovered = true
	return nil
}

// noticePolicies learns whether an import's target has got its first policy since it was discovered. Values that are
// written directly would escape that policy's fences, and would count as sessions that nobody has read.
func (s *side) noticePolicies(ctx context.Context) error {
	if !s.imports || !s.holdfast || s.policies {
		return nil
	}
	policies := newCall("", command{"POLICY", "LIST"})
	if err := s.run(ctx, anyDB, policies); err != nil {
		return err
	}
	listed, _ := policylist.Parse(policies.replies[0], policies.refusal)
	s.policies = policylist.AffectKeys(listed)
	return nil
}

func (s *side) ensureDiscovered(ctx context.Context) error {
	if s.discovered {
		return nil
	}
	return s.discover(ctx)
}

// ownerOf returns the address of the Redis Cluster node that owns a key, or "" if the server is not sharded.
func (s *side) ownerOf(key string) string {
	if s.owners == nil {
		return ""
	}
	return s.owners[hashslot.Of(key)]
}

// run sends each call to the node that owns its key, in one pipeline per node.
func (s *side) run(ctx context.Context, db int, calls ...*call) error {
	if err := s.ensureDiscovered(ctx); err != nil {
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

// ask runs the call that build returns for each item, and passes the replies to the callback use. If the server refuses
// a call, its item gets the outcome Failed instead.
func (s *side) ask(ctx context.Context, db int, items []*item, build func(*item) *call, use func(*item, []any)) error {
	return s.try(ctx, db, items, build, func(it *item, c *call) {
		if c.refusal != nil {
			it.fail(s.asKeyError(c.refusal))
		} else {
			use(it, c.replies)
		}
	})
}

// try runs the call that build returns for each item, and passes the completed call to the callback use. Unlike
// side.ask, it leaves error replies for the callback to handle.
func (s *side) try(ctx context.Context, db int, items []*item, build func(*item) *call, use func(*item, *call)) error {
	if len(items) == 0 {
		return nil
	}
	// Measure the server's clock offsets first, so that the callbacks build and use see the same offsets.
	if err := s.syncClocks(ctx); err != nil {
		return err
	}
	calls := make([]*call, len(items))
	for i, it := range items {
		calls[i] = build(it)
		calls[i].mayLackRoom = s.imports && calls[i].writes
	}
	if err := s.run(ctx, db, calls...); err != nil {
		return err
	}
	for i, it := range items {
		use(it, calls[i])
	}
	return nil
}

// keyError wraps a server's refusal that fails one key, but does not stop the copy.
type keyError struct{ error }

func (e keyError) Unwrap() error { return e.error }

func (s *side) asKeyError(refusal error) error {
	return keyError{fmt.Errorf("%s: %w", s.name, refusal)}
}

// at runs calls on the node at address, in the database db. Writes go through the side's guard, if it has one.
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
	if Code(err) == "OOM" && !writes && !s.full { // the server is at maxmemory, so retry the reads without transactions
		s.full = true
		err = errChanged
	}
	if err != nil {
		return s.failed(err)
	}
	return nil
}

// databaseError is a server's refusal to SELECT a database. Its text says how to raise the number of databases, if that
// is the cause.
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

// lacks reports whether err says that a database number is out of range on this side.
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
	if s.onConnect != nil {
		if err := s.onConnect(conn); err != nil {
			conn.Close()
			return nil, Stop(err)
		}
	}
	l := &link{conn: conn, process: rand.Text(), plainReads: s.full}
	info := newCall("", command{"INFO", "server"})
	noTouch := newCall("", command{"CLIENT", "NO-TOUCH", "ON"}) // if supported, keeps reads from counting as use of a session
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

// nodes returns a Server that connects to the node at address. For "" it tries the configured URLs, followed by the
// known primaries of a Redis Cluster.
func (s *side) nodes(address string) Server {
	server := s.server
	node := func(address string) flagvalue.URL {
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
	server.URLs = []flagvalue.URL{node(address)}
	seed, _, _ := net.SplitHostPort(s.server.URLs[0].Address)
	if host, _, _ := net.SplitHostPort(address); net.ParseIP(host) != nil && net.ParseIP(seed) == nil {
		// A node that announces only its IP address must present a certificate for the host name in the configured URL.
		server.TLS = cmp.Or(server.TLS, &tls.Config{}).Clone()
		server.TLS.ServerName = cmp.Or(server.TLS.ServerName, seed)
	}
	return server
}
