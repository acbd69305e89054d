package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"

	"holdfast/cluster/status"
	"holdfast/cmd/node/internal/keycopy"
	"holdfast/cmd/node/internal/retry"
	"holdfast/internal/agentproto"
	"holdfast/internal/ctxtime"
)

// Import describes a run of holdfast import, so that Import.Check can test whether it conflicts with a migration.
type Import struct {
	Source    keycopy.Server // server to import from; has no URLs if the import reads a file
	Databases []int          // databases that the import reads at Source
	Gate      string         // value of the gate key (see IsGate) in the imported file; "" if there is none
	Target    keycopy.Server

	AllowStale   bool
	RetryTimeout time.Duration // how long to retry while a server is unavailable, such as a cluster without a leader
}

// migrationState is what one server, a cluster or a Redis, reveals about its part in a migration.
type migrationState struct {
	record    status.Migration // the migration record, if the server is a cluster
	relaysTo  []Source         // sources to which a cluster's agents relay, if the user may list them
	gates     []gate           // the gates at a Redis whose migrations cover the databases being checked
	hidesGate bool             // the server is a Redis whose user may not read the gate
}

// Check refuses an import that would write to a cluster holding only a migration's copy, or read from a side that is
// out of date. If the import goes from a cluster to the Redis from which that cluster has switched, and so amounts to a
// rollback, Check returns that Redis.
func (i Import) Check(ctx context.Context) (rollbackTo *Source, err error) {
	to, err := i.migrationStateOf(ctx, i.Target, nil)
	if err != nil {
		return nil, fmt.Errorf("target: %w", err)
	}
	if to.record.Truth() == status.Source {
		return nil, fmt.Errorf("the target is a copy of %s, which is authoritative (phase %s), so the imported keys would be lost: "+
			"import there, or first run holdfast migrate switch or holdfast migrate abort", to.record.Source, to.record.Phase)
	}
	var from migrationState
	if g, _ := parseGate(i.Gate); g.state != "" {
		from.gates = []gate{g}
	}
	if len(i.Source.URLs) > 0 {
		from, err = i.migrationStateOf(ctx, i.Source, i.Databases)
		if err != nil {
			return nil, fmt.Errorf("source: %w", err)
		}
	}
	relayed, err := i.isRelayedTo(ctx, from)
	if err != nil {
		return nil, fmt.Errorf("target: %w", err)
	}
	switch {
	case from.record.Truth() == status.Source && !i.AllowStale:
		return nil, fmt.Errorf("the source is a stale copy of %s, which is authoritative (phase %s). The import would bring back sessions "+
			"that have ended since the last copy, and with --replace or --mirror undo all newer writes. To cancel the migration, run "+
			"holdfast migrate abort, which leaves that Redis as it is. To import the copy all the same, pass --allow-stale",
			from.record.Source, from.record.Phase)
	case relayed && !i.AllowStale:
		return nil, errors.New("the agents of the source relay to the target, so the target is authoritative. The import would bring back " +
			"sessions that have ended there, and with --replace or --mirror undo its writes. To import all the same, pass --allow-stale")
	case (from.isShut() || to.hasSwitchedFrom(i.Source, from, i.Databases)) && !i.AllowStale:
		return nil, errors.New("the source has been out of date since holdfast migrate switch. The import would bring back sessions " +
			"that have ended since, and with --replace or --mirror undo all newer writes. To import it all the same, pass --allow-stale")
	case from.hidesGate && to.record.Truth() == status.Cluster && !i.AllowStale:
		return nil, fmt.Errorf("the target has switched from %s, and the source's user may not read the key %s, which shows whether "+
			"the source is that Redis and out of date. Let the user read that key, or pass --allow-stale", to.record.Source, gateKey)
	case from.record.Truth() != status.Cluster:
		return nil, nil
	}
	left, err := ParseSource(from.record.Source)
	if err != nil {
		return nil, err
	}
	to, err = i.migrationStateOf(ctx, i.Target, []int{left.home()})
	if err != nil || !from.hasSwitchedFrom(i.Target, to, []int{left.home()}) {
		return nil, err
	}
	rollbackTo = &Source{URL: i.Target.URLs[0], TLS: i.Target.TLS}
	rollbackTo.URL.DB = left.URL.DB
	return rollbackTo, nil
}

// HasSwitchedAway reports whether a server is a Redis whose keys a migration has moved to a cluster. It returns false if
// the server does not tell.
func HasSwitchedAway(ctx context.Context, server keycopy.Server) bool {
	s, _ := readMigrationState(ctx, server, []int{max(server.URLs[0].DB, 0)})
	return s.isShut()
}

// isRelayedTo reports whether the import reads from a cluster whose agents relay their clients' commands to the
// import's target, although that cluster has no migration record. It returns false if the target's gate is held or
// closed, as it is when the cluster was restored from a backup after a switch.
func (i Import) isRelayedTo(ctx context.Context, cluster migrationState) (bool, error) {
	at := slices.IndexFunc(cluster.relaysTo, func(s Source) bool { return s.URL.Address == i.Target.URLs[0].Address })
	if at < 0 {
		return false, nil
	}
	to, err := i.migrationStateOf(ctx, i.Target, []int{cluster.relaysTo[at].home()})
	return !to.isShut(), err
}

// isShut reports whether the gate key at a Redis pauses or stops agents (the states held and closed). The keys at that
// Redis are then out of date because of a switch to a cluster, or may be.
func (s migrationState) isShut() bool {
	return slices.ContainsFunc(s.gates, func(g gate) bool { return !g.isOpen() })
}

// hasSwitchedFrom reports whether a cluster, whose state is s, has completed a switch from any of the databases dbs of
// a Redis. server is that Redis, and old is its state. The Redis is recognized by its gate, or else by its address.
func (s migrationState) hasSwitchedFrom(server keycopy.Server, old migrationState, dbs []int) bool {
	if s.record.Truth() != status.Cluster {
		return false
	}
	if slices.ContainsFunc(old.gates, func(g gate) bool { return g.id == s.record.ID }) {
		return true
	}
	left, _ := ParseSource(s.record.Source)
	return len(server.URLs) > 0 && server.URLs[0].Address == left.URL.Address && slices.ContainsFunc(dbs, left.covers)
}

func (i Import) migrationStateOf(ctx context.Context, server keycopy.Server, dbs []int) (s migrationState, err error) {
	for since := time.Now(); ; ctxtime.Sleep(ctx, 10*retryInterval) {
		s, err = readMigrationState(ctx, server, dbs)
		if err == nil || retry.IsFinal(err) || ctx.Err() != nil || time.Since(since) > i.RetryTimeout {
			return s, err
		}
		server.URLs = slices.Concat(server.URLs[1:], server.URLs[:1])
	}
}

// readMigrationState asks a server for its migration record, and for the gates of the migrations that cover any of the
// databases dbs. It treats a denied command as "there is none", because a Redis has no record, but notes if the
// user may not read the gate.
func readMigrationState(ctx context.Context, server keycopy.Server, dbs []int) (s migrationState, err error) {
	c, err := server.Connect(ctx)
	if err != nil {
		return s, err
	}
	defer c.Close()
	var failure error // first error other than a denied command; such an error leaves the server's migration state unknown
	ask := func(name string, args ...any) (text string, ok bool) {
		text, err := redis.String(c.Do(name, args...))
		if err != nil && !errors.Is(err, redis.ErrNil) && !keycopy.IsDenied(err) {
			failure = cmp.Or(failure, err)
		}
		s.hidesGate = s.hidesGate || name == "GET" && args[0] == gateKey && keycopy.Code(err) == "NOPERM"
		return text, err == nil
	}
	text, isCluster := ask(agentproto.Command, agentproto.NameMigration, "") // every user may run AGENT MIGRATION, unlike MIGRATION GET
	if failure != nil {
		return s, failure
	}
	s.record, err = status.ParseMigration(text)
	if err != nil {
		return s, refuse("%w: use the release of holdfast that the cluster runs", err)
	}
	if isCluster && s.record.Truth() == "" && dbs != nil {
		agents, _ := ask("MIGRATION", "AGENTS")
		for line := range strings.Lines(agents) {
			name, _, _ := strings.Cut(line, " ")
			source, _ := ParseSource(name)
			s.relaysTo = append(s.relaysTo, source)
		}
	}
	for _, db := range slices.Compact(slices.Concat([]int{0}, dbs)) {
		if _, selected := ask("SELECT", db); !selected && db != 0 {
			continue
		}
		text, _ := ask("GET", gateKey)
		g, _ := parseGate(text)
		text, _ = ask("GET", notesKey)
		if g.state != "" && (slices.Contains(dbs, db) || slices.ContainsFunc(dbs, parseNotes(text).cover)) {
			s.gates = append(s.gates, g)
		}
	}
	s.hidesGate = s.hidesGate && !isCluster
	return s, failure
}
