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
	"holdfast/cmd/node/internal/keycopy"
	"holdfast/cmd/node/internal/typed"
)

var errOtherServer = errors.New("the source has restarted or failed over")

// sourceServer leads to the source's master, in database 0. All connections of an attempt lead to one process, because what the attempt has
// learned holds only there.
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
	named.User, named.Password = "", "" // dial has logged in
	if m.Source.sentinels != nil {
		named.Address = m.Source.master
	}
	return keycopy.Server{URLs: []typed.URL{named}, Dial: dial}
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

// atSource runs a command once, and also reads the replies to those that were sent before it.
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

// sourceDatabases returns the number of the application's keys in each database of the migration that has any key.
func (m *Migrator) sourceDatabases(ctx context.Context) (map[int]int64, error) {
	own, err := redis.Int64(m.atSource(ctx, "EXISTS", gateKey, marksKey, takenKey, notesKey))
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

// checkGate returns an error if the gate is no longer as last seen.
func (m *Migrator) checkGate(ctx context.Context) error {
	now, err := m.readGate(ctx)
	if err == nil && now != m.gate {
		return errChanged
	}
	return err
}

// guarded runs commands as a transaction, unless the gate has changed.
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
	watching.Send("MULTI")         // if a Send fails, so does what follows
	watching.Send("DEL", probeKey) // as fullScript does, so that both ways count alike for noteSilence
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

// guardWrites makes the writes of the way back depend on the gate. Once another command has set that, a delayed copy cannot overwrite a
// newer value.
func (m *Migrator) guardWrites(c redis.Conn, db int) error {
	c.Send("SELECT", m.Source.home()) // if a Send fails, so does Do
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

// drain copies all keys that were marked before the call. A mark goes only after its copy has been acknowledged.
func (m *Migrator) drain(ctx context.Context) error {
	for {
		replies, err := m.guarded(ctx, []string{"RENAMENX", marksKey, takenKey}, []string{"SADD", marksKey, intactMark})
		if err != nil {
			return err
		}
		renamed, err := redis.Bool(replies[0], nil)
		if err != nil {
			return errMarksLost
		}
		if err := m.copyTaken(ctx); err != nil || renamed { // otherwise these were left by an earlier attempt
			return err
		}
	}
}

var errMarksLost = errors.New("the source has evicted or lost " + marksKey)

const scanCount = 1000

func (m *Migrator) copyTaken(ctx context.Context) error {
	intact := false
	for cursor, more := "0", true; more; more = cursor != "0" {
		var marks []string
		page, err := redis.Values(m.atSource(ctx, "SSCAN", takenKey, cursor, "COUNT", scanCount))
		if err == nil {
			_, err = redis.Scan(page, &cursor, &marks)
		}
		if err == nil {
			err = m.copying.marked(ctx, marks)
		}
		if err != nil {
			return err
		}
		intact = intact || slices.Contains(marks, intactMark)
	}
	replies, err := m.guarded(ctx, []string{"UNLINK", takenKey})
	if err == nil && (!intact || replies[0] != int64(1)) {
		return errMarksLost
	}
	return err
}

// unmarked returns those of some marks that the source does not have.
func (m *Migrator) unmarked(ctx context.Context, marks []string) (missing []string, err error) {
	for batch := range slices.Chunk(marks, scanCount) {
		var commands [][]string
		for _, mark := range batch {
			commands = append(commands, []string{"SISMEMBER", marksKey, mark}, []string{"SISMEMBER", takenKey, mark})
		}
		replies, err := m.guarded(ctx, commands...)
		if err != nil {
			return nil, err
		}
		for i, mark := range batch {
			if replies[2*i] != int64(1) && replies[2*i+1] != int64(1) {
				missing = append(missing, mark)
			}
		}
	}
	return missing, nil
}
