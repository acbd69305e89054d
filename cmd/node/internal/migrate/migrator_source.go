package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"

	"github.com/gomodule/redigo/redis"

	"holdfast/cluster/respconn"
	"holdfast/cmd/node/internal/flagvalue"
	"holdfast/cmd/node/internal/keycopy"
)

var errOtherServer = errors.New("the source has restarted or failed over")

// sourceServer returns a keycopy.Server that connects to the source's master, in database 0. Its dialer fails if it
// reaches a different server process than the first connection of the current attempt at a migration subcommand did,
// because what that attempt has learned about the source is valid only for that process.
func (m *Migrator) sourceServer() keycopy.Server {
	dial := func(ctx context.Context, _ string) (net.Conn, error) {
		c, err := m.Source.dial(ctx, 2)
		if err != nil {
			return nil, err
		}
		m.server = cmp.Or(m.server, c)
		switch {
		case c.server() != m.server.server():
			err = keycopy.Stop(errOtherServer)
		case m.Source.home() != 0:
			_, err = c.do(ctx, "SELECT", "0")
		}
		if err != nil {
			c.Close()
			return nil, err
		}
		return c.nc, nil
	}
	named := m.Source.URL
	named.User, named.Password = "", "" // clear the credentials, so that keycopy does not repeat the dialer's login
	if m.Source.sentinels != nil {
		named.Address = m.Source.master
	}
	return keycopy.Server{URLs: []flagvalue.URL{named}, Dial: dial}
}

func (m *Migrator) connectSource(ctx context.Context) error {
	c, err := m.sourceServer().Connect(ctx)
	if err != nil {
		return err
	}
	if m.Source.home() != 0 {
		if _, err := c.Do("SELECT", m.Source.home()); err != nil {
			c.Close()
			return err
		}
	}
	m.source = c
	return nil
}

// atSource runs a command at the source without retrying. It also consumes the replies to commands that were queued
// earlier with Send.
func (m *Migrator) atSource(ctx context.Context, name string, args ...any) (reply any, err error) {
	if m.source == nil || m.source.Err() != nil {
		if err := m.connectSource(ctx); err != nil {
			return nil, err
		}
	}
	reply, err = redis.DoContext(m.source, ctx, name, args...)
	if err != nil {
		return nil, fmt.Errorf("source: %w", explain(err))
	}
	return reply, nil
}

func (m *Migrator) readSource(ctx context.Context) (err error) {
	m.gate, err = m.readGate(ctx)
	if err != nil {
		return err
	}
	text, err := redis.String(m.atSource(ctx, "GET", notesKey))
	m.notes = parseNotes(text)
	if errors.Is(err, redis.ErrNil) {
		return nil
	}
	return err
}

func (m *Migrator) setNotes() []string { return []string{"SET", notesKey, m.notes.String()} }

// sourceDatabases returns the number of keys in each non-empty database of the source that the migration covers. The
// migration's own keys are not counted, so a database that has only those is listed with 0.
func (m *Migrator) sourceDatabases(ctx context.Context) (map[int]int64, error) {
	own, err := redis.Int64(m.atSource(ctx, "EXISTS", gateKey, changedSetKey, takenSetKey, notesKey))
	if err != nil && !keycopy.IsDenied(err) {
		return nil, err
	}
	copier, err := keycopy.Open(ctx, keycopy.Options{Source: m.sourceServer(), Target: m.Cluster})
	if err != nil {
		return nil, err
	}
	defer copier.Close()
	sizes, err := copier.Databases(ctx)
	maps.DeleteFunc(sizes, func(db int, _ int64) bool { return !m.Source.covers(db) })
	if n, ok := sizes[m.Source.home()]; ok {
		sizes[m.Source.home()] = max(n-own, 0)
	}
	return sizes, err
}

func (m *Migrator) readGate(ctx context.Context) (gate, error) {
	text, err := redis.String(m.atSource(ctx, "GET", gateKey))
	if err != nil && !errors.Is(err, redis.ErrNil) {
		return gate{}, err
	}
	return parseGate(text)
}

// checkGate reads the gate at the source, and returns errChanged if it differs from m.gate, the value last seen.
func (m *Migrator) checkGate(ctx context.Context) error {
	now, err := m.readGate(ctx)
	if err == nil && now != m.gate {
		return errChanged
	}
	return err
}

// guarded runs commands at the source as one transaction, and returns their replies. If the gate differs from m.gate,
// it runs nothing and returns errChanged.
func (m *Migrator) guarded(ctx context.Context, commands ...[]string) ([]any, error) {
	if _, err := m.atSource(ctx, "WATCH", gateKey); err != nil {
		return nil, err
	}
	watching := m.source
	if err := m.checkGate(ctx); err != nil {
		watching.Close()
		return nil, err
	}
	var lines [][][]byte
	watching.Send("MULTI") // errors of Send are ignored, because they also make the EXEC fail
	// Deleting the nonexistent probeKey has no effect. The fallback for a source that is out of memory (fullScript)
	// does the same, so recordBaseline can count on exactly one DEL in the source's command statistics either way.
	watching.Send("DEL", probeKey)
	for _, words := range commands {
		watching.Send(words[0], redis.Args{}.AddFlat(words[1:])...)
		lines = append(lines, respconn.Args(words...))
	}
	replies, err := redis.Values(m.atSource(ctx, "EXEC"))
	if keycopy.Code(err) == "OOM" {
		replies, err = redis.Values(m.atSource(ctx, "EVAL", redis.Args{}.AddFlat(asScript(m.gate, 0, lines)[1:])...))
	}
	switch {
	case errors.Is(err, redis.ErrNil):
		return nil, errChanged
	case err != nil:
		return nil, err
	case len(replies) < len(commands):
		return nil, errors.New("source: a transaction has too few replies")
	}
	return replies[len(replies)-len(commands):], nil
}

// guardWrites is the keycopy.Options.Guard of a rollback: it watches the gate, and fails if the gate has changed. Once
// another run of holdfast migrate has set the gate, a delayed write of this run therefore cannot overwrite a newer
// value at the source.
func (m *Migrator) guardWrites(c redis.Conn, db int) error {
	c.Send("SELECT", m.Source.home()) // errors of Send are ignored, because they also make the Do fail
	c.Send("WATCH", gateKey)
	c.Send("GET", gateKey)
	c.Send("SELECT", db)
	replies, err := redis.Values(c.Do(""))
	if err != nil {
		return err
	}
	if problem, failed := replies[1].(redis.Error); failed {
		return problem
	}
	if text, _ := redis.String(replies[2], nil); text != m.gate.String() {
		return errChanged
	}
	return nil
}

// setGate replaces the gate with next by compare-and-set against m.gate. Any further commands run in the same
// transaction.
func (m *Migrator) setGate(ctx context.Context, next gate, with ...[]string) error {
	replies, err := m.guarded(ctx, append(with, []string{"SET", gateKey, next.String()})...)
	for _, reply := range replies {
		if problem, failed := reply.(redis.Error); failed {
			return refuse("source: %w", problem)
		}
	}
	if err == nil {
		m.gate = next
	}
	return err
}

// drain copies every key that was in the source's set of changed keys before the call. It renames the set to
// takenSetKey, so that new writes go to a fresh set, and deletes the renamed set only after the cluster has
// acknowledged all of its keys.
func (m *Migrator) drain(ctx context.Context) error {
	for {
		replies, err := m.guarded(ctx, []string{"RENAMENX", changedSetKey, takenSetKey}, []string{"SADD", changedSetKey, intactMember})
		if err != nil {
			return err
		}
		renamed, err := redis.Bool(replies[0], nil)
		if err != nil {
			return errChangedSetLost
		}
		if err := m.copyTaken(ctx); err != nil || renamed {
			// Return after an error, or once the current set of changed keys has been renamed and copied. If RENAMENX
			// did not rename it, the set just copied was a takenSetKey left by an earlier attempt, and the next
			// iteration copies the current set.
			return err
		}
	}
}

var errChangedSetLost = errors.New("the source has evicted or lost " + changedSetKey)

const scanCount = 1000

// copyTaken copies the keys in the renamed set of changed keys (takenSetKey), and then deletes that set. It returns
// errChangedSetLost if the source has evicted or flushed the set.
func (m *Migrator) copyTaken(ctx context.Context) error {
	intact := false
	for cursor, more := "0", true; more; more = cursor != "0" {
		var members []string
		page, err := redis.Values(m.atSource(ctx, "SSCAN", takenSetKey, cursor, "COUNT", scanCount))
		if err == nil {
			_, err = redis.Scan(page, &cursor, &members)
		}
		if err == nil {
			err = m.copying.copyMembers(ctx, members)
		}
		if err != nil {
			return err
		}
		intact = intact || slices.Contains(members, intactMember)
	}
	replies, err := m.guarded(ctx, []string{"UNLINK", takenSetKey})
	if err == nil && (!intact || replies[0] != int64(1)) {
		return errChangedSetLost
	}
	return err
}

// untracked takes keys encoded by memberOf, and returns those that no agent has recorded as changed: they are in
// neither the source's set of changed keys nor its renamed form (takenSetKey).
func (m *Migrator) untracked(ctx context.Context, members []string) (missing []string, err error) {
	for batch := range slices.Chunk(members, scanCount) {
		var commands [][]string
		for _, member := range batch {
			commands = append(commands, []string{"SISMEMBER", changedSetKey, member}, []string{"SISMEMBER", takenSetKey, member})
		}
		replies, err := m.guarded(ctx, commands...)
		if err != nil {
			return nil, err
		}
		for i, member := range batch {
			if replies[2*i] != int64(1) && replies[2*i+1] != int64(1) {
				missing = append(missing, member)
			}
		}
	}
	return missing, nil
}
