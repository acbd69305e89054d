package transfer

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/fsm"
	"holdfast/internal/keytext"
)

// aof replays Redis append-only files into an in-memory keyspace, as redis-server does when it starts.
type aof struct {
	keys        *fsm.Replay
	skipForeign bool
	db          int

	foreign map[string]string // maps each key that is left out, because Holdfast does not support its type, to a description of that type
	lacking map[string]int    // number of occurrences of each unsupported command
	first   string            // file and offset of the first unsupported command; "" if there is none
	remarks []string
}

func newAOF(skipForeign bool) *aof {
	now := fsm.Millis(time.Now().UnixMilli())
	return &aof{keys: fsm.NewReplay(now), skipForeign: skipForeign, foreign: map[string]string{}, lacking: map[string]int{}}
}

// load replays one file, which holds an RDB dump, commands, or a dump followed by commands. The boolean argument is
// true for the final file, which alone may end inside a command or a transaction.
func (a *aof) load(in *input, last bool) error {
	if isRDB(in) {
		var unsupported foreignKeys
		err := a.keys.Load(in.Reader, func(key fsm.DumpedKey) {
			unsupported.add(key)
			a.foreign[string(key.Key)] = key.Type
		})
		if err == nil && !a.skipForeign {
			err = unsupported.err()
		}
		if err != nil {
			return err
		}
	}
	return a.replay(in, last)
}

// located is a command together with its byte offset in the append-only file.
type located struct {
	at   int64
	args [][]byte
}

// replay runs the commands from the current position of in to its end. Only the last file may end inside a command or a
// transaction, as it does after a crash; the incomplete part is dropped.
func (a *aof) replay(in *input, last bool) error {
	var queued []located // the open transaction: MULTI and the commands after it, until EXEC
	for a.db = 0; ; {
		at := in.offset()
		args, err := readCommand(in.Reader)
		switch {
		case err == io.EOF && queued == nil:
			return nil
		case err == io.EOF || err == io.ErrUnexpectedEOF:
			return a.truncated(in, at, queued, last)
		case err != nil:
			return fmt.Errorf("byte %d: %w", at, err)
		case args == nil:
			continue
		}
		run := []located{{at, args}}
		switch {
		case is(args[0], "EXEC") && queued != nil:
			run, queued = queued[1:], nil
		case is(args[0], "DISCARD") && queued != nil:
			run, queued = nil, nil
		case is(args[0], "MULTI") || queued != nil:
			run, queued = nil, append(queued, run...)
		}
		for _, command := range run {
			if err := a.run(command, in.name); err != nil {
				return fmt.Errorf("byte %d: %.40q: %s; %s", command.at, command.args[0], keytext.InError(err.Error()), useDump)
			}
		}
	}
}

const useDump = "load the AOF in its server, SAVE, and import that dump"

func is(arg []byte, word string) bool { return strings.EqualFold(string(arg), word) }

func (a *aof) truncated(in *input, at int64, queued []located, last bool) error {
	what := "command"
	if queued != nil {
		what, at = "transaction", queued[0].at
	}
	if !last {
		return fmt.Errorf("byte %d: the %s is cut off, and this is not the last file", at, what)
	}
	a.remarks = append(a.remarks, fmt.Sprintf("%s ends inside the %s at byte %d: its last %d bytes were left out, as redis-server would",
		in.name, what, at, in.offset()-at))
	return nil
}

// run applies one command to the keyspace. If Holdfast does not support the command, run counts it in a.lacking
// instead.
func (a *aof) run(command located, file string) (err error) {
	args := translate(command.args)
	switch {
	case args == nil:
		return nil
	case is(args[0], "SELECT") && len(args) == 2:
		a.db, err = strconv.Atoi(string(args[1]))
		if err != nil {
			return fmt.Errorf("database %.20q", args[1])
		}
		return nil
	case a.skipForeign && len(args) > 1 && foreignCommand.Match(args[0]):
		a.foreign[string(args[1])] = fmt.Sprintf("written by %.40q", args[0])
		return nil
	}
	err = a.keys.Run(a.db, args)
	if errors.Is(err, fsm.ErrNotReplayed) {
		a.first = cmp.Or(a.first, fmt.Sprintf("byte %d of %s", command.at, file))
		a.lacking[fmt.Sprintf("%.40q", strings.ToUpper(string(args[0])))]++
	}
	if a.first != "" { // ignore errors after an unsupported command, which may have caused them; aof.complete reports that command
		return nil
	}
	return err
}

// foreignCommand matches the names of module commands, and of the commands for the vector sets and arrays of Redis 8.
var foreignCommand = regexp.MustCompile(`(?i)\.|^(vadd|vrem|vsetattr|ar(set|mset|del|delrange|insert|ring|seek))$`)

// complete returns nil if every command was replayed, and otherwise an error that names the unsupported commands.
func (a *aof) complete() error {
	if a.first == "" {
		return nil
	}
	var names []string
	remedy := "--skip-unknown leaves their keys out"
	for _, name := range slices.Sorted(maps.Keys(a.lacking)) {
		names = append(names, fmt.Sprintf("%s (%d)", name, a.lacking[name]))
		if !foreignCommand.MatchString(strings.Trim(name, `"`)) {
			remedy = useDump
		}
	}
	return fmt.Errorf("commands that Holdfast lacks, the first at %s: %s; %s", a.first, some(names), remedy)
}
