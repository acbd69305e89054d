package migrate

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"

	"holdfast/cluster/respconn"
	"holdfast/cmd/node/internal/keycopy"
	"holdfast/cmd/node/internal/plural"
	"holdfast/fsm"
	"holdfast/internal/infotext"
)

// isWrite reports whether a command, as the source's statistics name it, changes keys. Those in scripts count by themselves.
func isWrite(name string) bool {
	cmd, err := fsm.Lookup(respconn.Args(strings.Split(name, "|")...))
	return err == nil && cmd.Flags&fsm.Write != 0 && cmd.Flags&fsm.Internal == 0 && cmd.Container != "SCRIPT"
}

var clientLine = regexp.MustCompile(`(?m)^id=\d+ addr=(\S+) .*? flags=(\S*) .*?\bdb=(\d+) .* cmd=(\S+)`)

// writingClients returns the source's connections whose last command was a write. That of an agent never is, because an agent ends each
// transaction with a read of the gate.
func (m *Migrator) writingClients(ctx context.Context) (writers []string, err error) {
	list, err := redis.String(m.atSource(ctx, "CLIENT", "LIST"))
	if keycopy.IsDenied(err) {
		m.say("The source refuses CLIENT LIST, so idle writers without an agent are not detected.")
		return nil, nil
	}
	for _, match := range clientLine.FindAllStringSubmatch(list, -1) {
		address, flags, command := match[1], match[2], match[4]
		db, _ := strconv.Atoi(match[3])
		inTransaction := strings.Contains(flags, "x") // an agent may have sent a part of one
		if isWrite(command) && m.Source.covers(db) && !inTransaction {
			writers = append(writers, fmt.Sprintf("%s (%s)", address, command))
		}
	}
	return writers, err
}

func (m *Migrator) checkClients(ctx context.Context) error {
	writers, err := m.writingClients(ctx)
	if writers != nil {
		return outsiders{refuse("these clients write to the source without an agent: %s", some(writers))}
	}
	return err
}

// remember writes into a field of the notes why the command refuses to change sides. A writer without an agent, such as a cron job, may be
// quiet during the next attempt, and what it has written is repaired by then. Without the note, that attempt would find nothing.
func (m *Migrator) remember(ctx context.Context, note *string, reason string) error {
	if m.Force {
		return nil
	}
	*note = reason
	_, err := m.guarded(ctx, m.setNotes())
	return err
}

var callsLine = regexp.MustCompile(`(?m)^cmdstat_([^:]+):calls=(\d+)`)

// writeCalls returns how often the source has run each writing command. It returns nil if the source does not tell, or is shared.
func (m *Migrator) writeCalls(ctx context.Context) (map[string]int64, error) {
	info, err := redis.String(m.atSource(ctx, "INFO", "commandstats"))
	if err != nil && !keycopy.IsDenied(err) {
		return nil, err
	}
	lines := callsLine.FindAllStringSubmatch(info, -1)
	if lines == nil || m.Source.URL.DB >= 0 {
		return nil, nil
	}
	calls := map[string]int64{}
	for _, line := range lines {
		if isWrite(line[1]) && !strings.HasPrefix(line[1], "eval") && !strings.HasPrefix(line[1], "fcall") {
			calls[line[1]], _ = strconv.ParseInt(line[2], 10, 64)
		}
	}
	return calls, nil
}

// noteSilence records that nobody should use the source from now on.
func (m *Migrator) noteSilence(ctx context.Context) (err error) {
	m.notes.Writes, err = m.writeCalls(ctx)
	if err != nil {
		return err
	}
	if m.notes.Writes != nil { // for the transaction below
		m.notes.Writes["del"]++
		m.notes.Writes["set"]++
	}
	m.notes.Process = m.server.process()
	m.notes.At, err = m.sourceTime(ctx)
	if err != nil {
		return err
	}
	_, err = m.guarded(ctx, m.setNotes())
	return err
}

// sourceTime returns Unix seconds, of this machine if the source denies TIME.
func (m *Migrator) sourceTime(ctx context.Context) (int64, error) {
	now, err := redis.Int64s(m.atSource(ctx, "TIME"))
	switch {
	case len(now) > 0:
		return now[0], nil
	case err != nil && !keycopy.IsDenied(err):
		return 0, err
	}
	return time.Now().Unix(), nil
}

// signsOfUse describes what has happened at the source since the switch.
func (m *Migrator) signsOfUse(ctx context.Context) ([]string, error) {
	signs, err := m.recentUse(ctx)
	if m.notes.RefusedBack != "" {
		signs = append(signs, "an earlier rollback was refused because "+m.notes.RefusedBack)
	}
	return signs, err
}

// recentUse describes what has happened at the source since noteSilence. It prefers the source's counters of commands. Those of a
// shared source include the neighbours', so there it looks for keys that have been used.
func (m *Migrator) recentUse(ctx context.Context) ([]string, error) {
	if m.notes.At == 0 {
		return nil, nil
	}
	calls, err := m.writeCalls(ctx)
	if err != nil {
		return nil, err
	}
	now, err := m.sourceTime(ctx)
	if err != nil {
		return nil, err
	}
	quiet := now - m.notes.At
	before := m.notes.Writes
	switch {
	case calls == nil || before == nil:
		return m.usedKeys(ctx, quiet)
	case m.notes.Process == m.server.process():
	case infoNumber(m.server.info, "uptime_in_seconds")+idleSlack < quiet: // it has counted only since the switch
		before = nil
	default: // a replica has also counted what came before
		return m.usedKeys(ctx, quiet)
	}
	var writes []string
	for _, name := range slices.Sorted(maps.Keys(calls)) {
		if n := calls[name] - before[name]; n > 0 {
			writes = append(writes, fmt.Sprintf("%d %s", n, strings.ToUpper(name)))
		}
	}
	if writes == nil {
		return nil, nil
	}
	return []string{"it has run " + some(writes)}, nil
}

// idleSlack is the error of an idle time or an uptime, in seconds.
const idleSlack = 2

// usedKeys looks for keys that were read or written in the last seconds, which should have been quiet. It cannot see deleted ones.
func (m *Migrator) usedKeys(ctx context.Context, quiet int64) (signs []string, err error) {
	if uptime := infotext.Field(m.server.info, "uptime_in_seconds"); uptime != "" { // loading a key resets its idle time
		quiet = min(quiet, infoNumber(m.server.info, "uptime_in_seconds"))
	}
	c, err := m.sourceServer().Connect(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	var used []string
	for _, db := range m.notes.Databases {
		found, err := usedIn(c, db, quiet-idleSlack)
		if keycopy.IsDenied(err) {
			m.say("The source reports neither command statistics nor idle times (%v), so only connected writers are detected.", err)
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		used = append(used, found...)
	}
	if used == nil {
		return nil, nil
	}
	return []string{fmt.Sprintf("clients have read or written %s: %s", plural.Of(len(used), "key"), someKeys(used))}, nil
}

// usedIn returns as marks the keys of a database that have been idle for less than some seconds.
func usedIn(c redis.Conn, db int, seconds int64) (marks []string, err error) {
	if _, err := c.Do("SELECT", db); err != nil && db != 0 {
		return nil, err
	}
	for cursor, more := "0", true; more; more = cursor != "0" {
		var keys []string
		page, err := redis.Values(c.Do("SCAN", cursor, "COUNT", scanCount))
		if err == nil {
			_, err = redis.Scan(page, &cursor, &keys)
		}
		if err != nil {
			return nil, err
		}
		for _, key := range keys {
			c.Send("OBJECT", "IDLETIME", key) // if it fails, so does Flush
		}
		if err := c.Flush(); err != nil {
			return nil, err
		}
		for _, key := range keys {
			idle, err := redis.Int64(c.Receive())
			if err != nil && !errors.Is(err, redis.ErrNil) {
				return nil, err
			}
			if err == nil && idle < seconds && !IsOwnKey(db, key) {
				marks = append(marks, string(markOf(db, []byte(key))))
			}
		}
	}
	return marks, nil
}
