package transfer

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"

	"holdfast/cmd/node/internal/keycopy"
	"holdfast/cmd/node/internal/typed"
)

// target writes to the cluster, through one node at a time. All its commands can safely be sent
// twice.
type target struct {
	nodes    []typed.URL // the first one is in use
	secure   *tls.Config
	replace  bool
	dryRun   bool
	patience time.Duration

	conn redis.Conn // nil while there is no connection
	db   int        // the selected database
}

// outcome is the result for an item: "" if it was written, else the reason why not.
type outcome string

const (
	unsent  outcome = "unsent"
	unknown outcome = "unknown" // sent, but without a clear reply: it has to be sent again
)

func (o outcome) decided() bool { return o != unsent && o != unknown }

// dial connects to the first node that answers.
func (t *target) dial() error {
	var errs []error
	for range t.nodes {
		err := t.connect(t.nodes[0])
		if err == nil {
			return nil
		}
		errs = append(errs, fmt.Errorf("connect to %s: %w", t.nodes[0], err))
		t.nodes = append(t.nodes[1:], t.nodes[0])
	}
	return errors.Join(errs...)
}

func (t *target) connect(u typed.URL) (err error) {
	t.db = 0
	t.conn, err = redis.Dial("tcp", u.Address, redis.DialUsername(u.User), redis.DialPassword(u.Password),
		redis.DialNetDial(func(_, _ string) (net.Conn, error) { return keycopy.Dial(context.Background(), u, t.secure) }),
		redis.DialReadTimeout(30*time.Second), redis.DialWriteTimeout(30*time.Second), redis.DialClientName("holdfast-import"))
	return err
}

// selects selects a database. It fails if the cluster does not have it.
func (t *target) selects(db int) error {
	if _, err := t.conn.Do("SELECT", db); err != nil {
		return fmt.Errorf("database %d: %w", db, err)
	}
	t.db = db
	return nil
}

// write writes items of one database to the cluster. If a connection or the leader fails, it
// sends the items without a clear reply again, until patience is over.
func (t *target) write(items []Item) ([]outcome, error) {
	outcomes := slices.Repeat([]outcome{unsent}, len(items))
	for begun, wait := time.Now(), 50*time.Millisecond; ; wait = min(2*wait, time.Second) {
		err := t.attempt(items, outcomes)
		if !slices.ContainsFunc(outcomes, func(o outcome) bool { return !o.decided() }) {
			return outcomes, nil
		}
		if t.conn != nil && t.conn.Err() != nil {
			t.Close()
		}
		if isFinal(err) || time.Since(begun) > t.patience {
			return outcomes, err
		}
		time.Sleep(wait)
	}
}

// attempt sends all items that are not decided yet in one pipeline, and updates their outcomes.
// It returns the last error that left an item undecided.
func (t *target) attempt(items []Item, outcomes []outcome) error {
	if t.conn == nil {
		if err := t.dial(); err != nil {
			return lasting(err)
		}
	}
	if db := items[0].DB; db != t.db {
		if err := t.selects(db); err != nil {
			return lasting(err)
		}
	}
	again := make([]bool, len(items))
	var sent []int // the index of the item for each reply
	for i, item := range items {
		if outcomes[i].decided() {
			continue
		}
		again[i] = outcomes[i] == unknown
		command, args := t.command(item, again[i])
		t.conn.Send(command, args...) // if this fails, Flush fails, too
		sent, outcomes[i] = append(sent, i), unknown
	}
	if err := t.conn.Flush(); err != nil {
		return err
	}
	var last error
	for _, i := range sent {
		reply, err := t.conn.Receive()
		if t.conn.Err() != nil {
			return err
		}
		if outcomes[i], err = decide(items[i], again[i], reply, err); err != nil {
			last = err
		}
		if isFinal(err) {
			t.Close() // there are unread replies
			return err
		}
	}
	return last
}

// finalError is an error that will not go away by itself.
type finalError struct{ error }

func isFinal(err error) bool {
	var final finalError
	return errors.As(err, &final)
}

// lasting marks an error reply as final if the node would repeat it.
func lasting(err error) error {
	var refusal redis.Error
	if errors.As(err, &refusal) && !passing(refusal) {
		return finalError{err}
	}
	return err
}

// command returns the command that writes an item, or that checks it in a dry run. If a string is
// sent again, the command also asks for the present value: the first attempt may have written it,
// and only the reply was lost.
func (t *target) command(item Item, again bool) (string, []any) {
	switch {
	case t.dryRun && t.replace:
		return "PING", nil
	case t.dryRun && item.Library:
		return "FUNCTION", []any{"LIST", "LIBRARYNAME", item.Key}
	case item.Library && t.replace:
		return "FUNCTION", []any{"LOAD", "REPLACE", item.Value}
	case item.Library:
		return "FUNCTION", []any{"LOAD", item.Value}
	case t.dryRun:
		return "EXISTS", []any{item.Key}
	case item.Dump:
		args := []any{item.Key, item.Deadline, item.Value, "ABSTTL"}
		if t.replace {
			args = append(args, "REPLACE")
		}
		return "RESTORE", args
	}
	args := []any{item.Key, item.Value}
	if item.Deadline != 0 {
		args = append(args, "PXAT", item.Deadline)
	}
	if !t.replace {
		args = append(args, "NX")
		if again {
			args = append(args, "GET")
		}
	}
	return "SET", args
}

// decide returns the outcome of an item from the reply to its command.
func decide(item Item, again bool, reply any, err error) (outcome, error) {
	refusal, ok := err.(redis.Error)
	was, there := reply.([]byte)  // the present value, from SET NX GET
	libraries, _ := reply.([]any) // from FUNCTION LIST
	switch {
	case item.Library && there: // from FUNCTION LOAD
		return "", nil
	case len(libraries) > 0, item.Library && strings.HasPrefix(string(refusal), "ERR Library "):
		return present, nil
	case item.Library && strings.HasPrefix(string(refusal), "NOPERM "): // the keys may be allowed
		return outcome(refused + ": " + string(refusal)), nil
	case there && bytes.Equal(was, item.Value):
		return "", nil
	case there, err == nil && reply == int64(1): // EXISTS
		return present, nil
	case err == nil && reply == nil && !again: // SET NX; with GET, nil means that there was no value
		return present, nil
	case err == nil:
		return "", nil
	case !ok:
		return unknown, err
	case strings.HasPrefix(string(refusal), "BUSYKEY "), strings.HasPrefix(string(refusal), "WRONGTYPE "):
		return present, nil
	case strings.HasPrefix(string(refusal), "ERR "):
		return outcome(refused + ": " + strings.TrimPrefix(string(refusal), "ERR ")), nil
	}
	return unknown, lasting(err) // errors such as NOPERM and OOM concern every item
}

// passing reports whether the same command can succeed later.
func passing(err redis.Error) bool {
	code, _, _ := strings.Cut(string(err), " ")
	return slices.Contains([]string{"CLUSTERDOWN", "UNCERTAIN", "LOADING", "TRYAGAIN", "BUSY", "MASTERDOWN"}, code)
}

func (t *target) Close() {
	if t.conn != nil {
		t.conn.Close()
		t.conn = nil
	}
}

// longest returns the length of the longest value that the target accepts. A node closes the
// connection when a value is longer. If the user is not allowed to read the setting, longest
// returns its default.
func (t *target) longest() int {
	reply, err := redis.Strings(t.conn.Do("CONFIG", "GET", "proto-max-bulk-len"))
	if err == nil && len(reply) == 2 {
		if n, err := strconv.Atoi(reply[1]); err == nil {
			return n
		}
	}
	return 32 << 20
}
