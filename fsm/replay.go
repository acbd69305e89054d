package fsm

import (
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"
)

// Replay rebuilds a keyspace from a Redis append-only file, without a Raft log. As in Redis while it loads such a file,
// no key or field expires: a later command may extend a deadline that has since passed, and the file has a command for
// every expiry.
type Replay struct {
	Recounted []string // keys of the streams whose stored length Load has found wrong and corrected: see DumpedKey.Recounted

	tx Tx
}

// ErrNotReplayed is returned by Replay.Run for a command that is not a Redis keyspace command supported by Holdfast.
var ErrNotReplayed = errors.New("unsupported command")

// MaxFieldDeadline is the latest deadline that a replayed command may give a hash field.
const MaxFieldDeadline = maxFieldDeadline

// NewReplay returns a Replay with MaxDatabases empty databases. Relative TTLs count from the given time.
func NewReplay(now Millis) *Replay {
	m := New()
	m.resize(MaxDatabases)
	return &Replay{tx: Tx{m: m, now: now, version: LatestVersion, replaying: true}}
}

// Load reads the base RDB file, on which the append-only file's commands build. It passes keys of unsupported types to
// the callback foreign, and ignores empty collections.
func (r *Replay) Load(from io.Reader, foreign func(DumpedKey)) error {
	keys := restorer{Machine: r.tx.m}
	return readRDB(from, rdbVisitor{lenient: true, key: func(k rdbKey) error {
		if k.recounted {
			r.Recounted = append(r.Recounted, string(k.key))
		}
		if k.value != nil {
			return keys.key(k)
		}
		if k.foreign != "" {
			foreign(k.dumped())
		}
		return nil
	}, library: func(source []byte) error {
		return r.Run(0, [][]byte{[]byte("FUNCTION"), []byte("LOAD"), source})
	}})
}

// Run replays one command in database db. It returns ErrNotReplayed if the command is unsupported, and the command's
// error reply as an error.
func (r *Replay) Run(db int, args [][]byte) error {
	if db < 0 || db >= MaxDatabases {
		return fmt.Errorf("database %d: there are at most %d", db, MaxDatabases)
	}
	if cmd, err := Lookup(args); err != nil || cmd.Run == nil || cmd.Flags&Internal != 0 || cmd.Since == notInRedis {
		return ErrNotReplayed
	}
	r.tx.beginRequest()
	if reply := r.tx.run(Call{DB: uint8(db), Args: args}); len(reply) > 0 && reply[0] == '-' {
		return errors.New(strings.TrimSpace(string(reply[1:])))
	}
	return nil
}

// Len returns the number of function libraries plus the number of keys.
func (r *Replay) Len() int {
	n := len(r.tx.m.functions.Load().libraries)
	for _, d := range r.tx.m.dbs {
		n += d.keys.keys
	}
	return n
}

// All iterates over the function libraries and the keys, including expired keys.
func (r *Replay) All() iter.Seq[DumpedKey] { return r.tx.m.Snapshot().All() }
