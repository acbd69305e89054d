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

// isWrite reports whether a command modifies keys. name is spelled as in the source's INFO commandstats or CLIENT LIST.
// In commandstats, the commands that a script calls appear under their own names.
func isWrite(name string) bool {
	cmd, err := fsm.Lookup(respconn.Args(strings.Split(name, "|")...))
	return err == nil && cmd.Flags&fsm.Write != 0 && cmd.Flags&fsm.Internal == 0 && cmd.Container != "SCRIPT"
}

var clientLine = regexp.MustCompile(`(?m)^id=\d+ addr=(\S+) .*? flags=(\S*) .*?\bdb=(\d+) .* cmd=(\S+)`)

// writingClients describes the source's connections whose last command was a write. Agents never appear among them,
// because an agent ends each transaction with a read of the gate.
func (m *Migrator) writingClients(ctx context.Context) (writers []string, err error) {
	list, err := redis.String(m.atSource(ctx, "CLIENT", "LIST"))
	if keycopy.IsDenied(err) {
		m.say("The source refuses CLIENT LIST, so idle writers without an agent are not detected.")
		return nil, nil
	}
	for _, match := range clientLine.FindAllStringSubmatch(list, -1) {
		address, flags, command := match[1], match[2], match[4]
		db, _ := strconv.Atoi(match[3])
		inTransaction := strings.Contains(flags, "x") // a client inside MULTI may be an agent that has sent only part of its transaction
		if isWrite(command) && m.Source.covers(db) && !inTransaction {
			writers = append(writers, fmt.Sprintf("%s (%s)", address, command))
		}
	}
	return writers, err
}

func (m *Migrator) checkClients(ctx context.Context) error {
	writers, err := m.writingClients(ctx)
	if writers != nil {
		return overridable{refuse("these clients write to the source without an agent: %s", some(writers))}
	}
	return err
}

// recordRefusal stores why a switch or rollback was refused in note, a field of m.notes, and saves the notes at the
// source, so that later attempts are refused too. A later attempt might otherwise find nothing wrong: a client that
// bypasses the agents, such as a cron job, may be idle by then, and the keys that it wrote have been copied again. With
// Options.Force, nothing is stored.
func (m *Migrator) recordRefusal(ctx context.Context, note *string, reason string) error {
	if m.Force {
		return nil
	}
	*note = reason
	_, err := m.guarded(ctx, m.setNotes())
	return err
}

var callsLine = regexp.MustCompile(`(?m)^cmdstat_([^:]+):calls=(\d+)`)

// writeCalls returns how often the source has run each write command. It returns nil if the source hides its command
// statistics, or if the migration covers only one database, since the counts then include other applications.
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

// recordBaseline saves the source's time, run_id and write counters in the migration's notes, after the switch to the
// cluster. Nobody should use the source from then on, and recentUse compares against this baseline.
func (m *Migrator) recordBaseline(ctx context.Context) (err error) {
	m.notes.Writes, err = m.writeCalls(ctx)
	if err != nil {
		return err
	}
	if m.notes.Writes != nil { // count in advance the DEL and the SET with which the migration saves its notes at the source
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

// sourceTime returns the source's time in Unix seconds, or this machine's time if the source denies TIME.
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

// signsOfUse returns descriptions of any evidence that clients have used the source since the switch, including the
// reason for an earlier refused rollback.
func (m *Migrator) signsOfUse(ctx context.Context) ([]string, error) {
	signs, err := m.recentUse(ctx)
	if m.notes.RefusedBack != "" {
		signs = append(signs, "an earlier rollback was refused because "+m.notes.RefusedBack)
	}
	return signs, err
}

// recentUse describes how clients have used the source since the switch, compared with what recordBaseline has saved.
// It prefers the source's command counters. If those are unavailable, or include other applications on a shared source,
// it looks for recently used keys instead.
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
	case infoNumber(m.server.info, "uptime_in_seconds")+idleSlack < quiet:
		// The source restarted after the switch to the cluster, so all writes in its command statistics are new.
		before = nil
	default: // the source may be a promoted replica, whose counters include writes from before the switch to the cluster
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

// idleSlack is the assumed inaccuracy, in seconds, of the idle times and the uptime that the source reports.
const idleSlack = 2

// usedKeys describes the source's keys that were recently read or written. quiet is the number of seconds for which
// nobody should have used them. It cannot detect deletions.
func (m *Migrator) usedKeys(ctx context.Context, quiet int64) (signs []string, err error) {
	if uptime := infotext.Field(m.server.info, "uptime_in_seconds"); uptime != "" {
		// Loading a key at startup resets its idle time, so look back no further than the server's start.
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
	return []string{fmt.Sprintf("clients have read or written %s: %s", plural.Of(len(used), "key"), m.someKeys(used))}, nil
}

// usedIn returns the keys of a database that have been idle for less than the given seconds, encoded by memberOf.
func usedIn(c redis.Conn, db int, seconds int64) (members []string, err error) {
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
			c.Send("OBJECT", "IDLETIME", key) // errors of Send are ignored, because they also make Flush fail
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
				members = append(members, string(memberOf(db, []byte(key))))
			}
		}
	}
	return members, nil
}
