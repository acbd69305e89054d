package move

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"

	"holdfast/cluster/respconn"
	"holdfast/fsm"
)

// atSource runs a command once, and also reads the replies to those that were sent before it.
func (m *Mover) atSource(ctx context.Context, name string, args ...any) (reply any, err error) {
	if m.source == nil || m.source.Err() != nil {
		if m.source, err = m.Source.Connect(ctx); err != nil {
			return nil, err
		}
	}
	if reply, err = redis.DoContext(m.source, ctx, name, args...); err == nil {
		return reply, nil
	}
	switch code, _, _ := strings.Cut(err.Error(), " "); code {
	case "MOVED":
		return nil, errSharded
	case "NOPERM", "NOAUTH", "WRONGTYPE", "CROSSSLOT", "OOM":
		return nil, refuse("source: %w", err)
	}
	return nil, fmt.Errorf("source: %w", err)
}

func (m *Mover) readGate(ctx context.Context) (gate, error) {
	text, err := redis.String(m.atSource(ctx, "GET", gateKey))
	if err != nil && !errors.Is(err, redis.ErrNil) {
		return gate{}, err
	}
	return parseGate(text)
}

// guarded runs commands as a transaction, unless the gate has changed.
func (m *Mover) guarded(ctx context.Context, commands ...[]any) ([]any, error) {
	if _, err := m.atSource(ctx, "WATCH", gateKey); err != nil {
		return nil, err
	}
	watching := m.source
	if now, err := m.readGate(ctx); err != nil {
		return nil, err
	} else if now != m.gate {
		watching.Close()
		return nil, errChanged
	}
	watching.Send("MULTI") // if a Send fails, so does what follows
	for _, command := range commands {
		watching.Send(command[0].(string), command[1:]...)
	}
	replies, err := redis.Values(m.atSource(ctx, "EXEC"))
	if errors.Is(err, redis.ErrNil) {
		return nil, errChanged
	}
	return replies, err
}

func (m *Mover) setGate(ctx context.Context, next gate, with ...[]any) error {
	_, err := m.guarded(ctx, append(with, []any{"SET", gateKey, next.String()})...)
	if err == nil {
		m.gate = next
	}
	return err
}

// closeGate makes sure that no agent serves from the source even if its cluster loses the record.
func (m *Mover) closeGate(ctx context.Context) error {
	if m.gate.state != gateHeld {
		return nil
	}
	return m.setGate(ctx, gate{state: gateClosed, id: m.gate.id, owner: m.gate.owner}, []any{"DEL", marksKey, takenKey})
}

// catchUp drains the marks until a round is short.
func (m *Mover) catchUp(ctx context.Context, short time.Duration) error {
	const maxRounds = 20 // the application may write faster than this copies
	for range maxRounds {
		if took, err := m.drain(ctx); err != nil || took < short {
			return err
		}
	}
	return nil
}

// drain copies all keys that were marked before the call. A mark goes only after its copy has been acknowledged.
func (m *Mover) drain(ctx context.Context) (took time.Duration, err error) {
	for begun := time.Now(); ; {
		replies, err := m.guarded(ctx, []any{"RENAMENX", marksKey, takenKey}, []any{"SADD", marksKey, intactMark})
		if err != nil {
			return 0, err
		}
		renamed, err := redis.Bool(replies[0], nil)
		if err != nil {
			return 0, errMarksLost
		}
		if err := m.copyTaken(ctx); err != nil || renamed { // otherwise these were left by an earlier attempt
			return time.Since(begun), err
		}
	}
}

var errMarksLost = errors.New("the source has evicted or lost " + marksKey)

const scanCount = 1000

func (m *Mover) copyTaken(ctx context.Context) error {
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
	replies, err := m.guarded(ctx, []any{"UNLINK", takenKey})
	if err == nil && (!intact || replies[0] != int64(1)) {
		return errMarksLost
	}
	return err
}

// unmarked returns those of some marks that the source does not have.
func (m *Mover) unmarked(ctx context.Context, marks []string) (missing []string, err error) {
	for batch := range slices.Chunk(marks, scanCount) {
		var commands [][]any
		for _, mark := range batch {
			commands = append(commands, []any{"SISMEMBER", marksKey, mark})
		}
		replies, err := m.guarded(ctx, commands...)
		if err != nil {
			return nil, err
		}
		for i, reply := range replies {
			if reply != int64(1) {
				missing = append(missing, batch[i])
			}
		}
	}
	return missing, nil
}

var clientLine = regexp.MustCompile(`(?m)^id=\d+ addr=(\S+) .* cmd=(\S+)`)

// checkClients looks for connections whose last command was a write. That of an agent never is: it ends with a read of the gate.
func (m *Mover) checkClients(ctx context.Context) error {
	list, err := redis.String(m.atSource(ctx, "CLIENT", "LIST"))
	if errors.As(err, new(redis.Error)) {
		m.say("The source refuses CLIENT LIST, so idle writers without an agent are not detected.")
		return nil
	}
	var writers []string
	for _, match := range clientLine.FindAllStringSubmatch(list, -1) {
		if cmd, err := fsm.Lookup(respconn.Args(match[2])); err == nil && cmd.Flags&fsm.Write != 0 && cmd.Flags&fsm.Internal == 0 && !inTransaction(match[0]) {
			writers = append(writers, fmt.Sprintf("%s (%s)", match[1], match[2]))
		}
	}
	if writers != nil {
		return outsiders{refuse("these clients write to the source without an agent: %s", some(writers))}
	}
	return err
}

// inTransaction reports whether a line of CLIENT LIST is of a client that has sent a part of a transaction, as an agent may have.
func inTransaction(client string) bool {
	return strings.Contains(client, " multi=") && !strings.Contains(client, " multi=-1 ")
}

func some(names []string) string {
	const shown = 5
	if len(names) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
	}
	return strings.Join(names, ", ")
}
