package fsm

import (
	"bytes"
	"slices"

	"github.com/zeebo/xxh3"

	"holdfast/fsm/lua"
)

// transcript has the first commands of a function call with their replies, from which dry runs are answered.
type transcript struct {
	commands []transcribed
	replies  []byte
	cut      bool // later commands are missing
}

type transcribed struct {
	line, name uint64 // hashes of the command line and of its first word
	start, end int    // the position of the reply in transcript.replies
}

// Limits of a transcript, whose memory does not count against that of its function.
const (
	maxTranscribed     = 4096
	maxTranscriptBytes = 1 << 20
)

func (t *transcript) add(line [][]byte, reply Reply) {
	t.cut = t.cut || len(t.commands) == maxTranscribed || len(t.replies)+len(reply) > maxTranscriptBytes
	if t.cut {
		return
	}
	start := len(t.replies)
	t.replies = append(t.replies, reply...)
	t.commands = append(t.commands, transcribed{hashLine(0, line), xxh3.Hash(line[0]), start, len(t.replies)})
}

func (t *transcript) reply(i int) Reply { return t.replies[t.commands[i].start:t.commands[i].end] }

// hashLine adds a command line to a hash.
func hashLine(hash uint64, line [][]byte) uint64 {
	for _, arg := range line {
		hash = xxh3.HashSeed(arg, hash+1)
	}
	return hash
}

// dryRun is a run of a function that changes nothing in the keyspace, and that no client or monitor sees. Its reads see the
// keyspace as the checked call has left it. Its writes are only noted, and get the reply that the checked call got to the
// same command.
type dryRun struct {
	run        *scriptRun
	transcript *transcript
	kind       dryKind
	next       int  // the first command of the transcript that a repeating run has not reached
	strayed    bool // a repeating run has skipped or added a command

	ended  bool // the run has stayed within its limits
	failed bool // the function has raised an error
	reply  Reply
	writes uint64 // hash of the run's writes
}

// dryKind says when a dryRun takes place.
type dryKind uint64

const (
	// repeating is in the place of the checked call: the run has that call's random numbers, and gets that call's replies to
	// the same commands.
	repeating dryKind = iota
	following         // after the checked call
)

// newRun returns a run with a Tx that can only read, and with at most the given instructions.
func (c *stateCheck) newRun(steps int, seed uint64) *scriptRun {
	outer := c.run.tx
	tx := &Tx{m: outer.m, now: outer.now, rand: Rand{seed}, user: outer.user, version: outer.version, readOnly: true, noTouch: true}
	run := &scriptRun{tx: tx, name: c.run.name, chunk: c.run.chunk, db: c.call.db, readOnly: true}
	run.vm, tx.script = tx.newVM(tx.functionEnvironment(), run), run
	run.vm.SetLimits(lua.Limits{Steps: steps, Memory: c.run.vm.MemoryLeft(), Supplements: true})
	run.vm.Seed(seed)
	return run
}

// dry makes a dry run of a call, in the saved state of a library and with at most the given instructions.
func (c *stateCheck) dry(l libraryCopy, call nextCall, kind dryKind, steps int) *dryRun {
	d := &dryRun{run: c.newRun(steps, c.run.seed+uint64(kind)), transcript: &c.call.transcript, kind: kind}
	d.run.dry = d
	d.execute(l, call)
	c.run.vm.Charge(callWork + d.run.vm.Work())
	d.run.vm.Release()
	return d
}

func (d *dryRun) execute(l libraryCopy, call nextCall) {
	defer func() {
		switch p := recover().(type) {
		case nil, lua.LimitError, refusal:
		default:
			panic(p)
		}
	}()
	d.run.vm.Restore(l.state)
	reply, err := d.run.replyOf(d.run.vm.Call(l.callbacks[call.function], call.keys, call.args))
	d.reply, d.failed, d.ended = orError(reply, err), err != nil, true
}

// repeated reports whether a repeating run has sent exactly the commands of the checked call.
func (d *dryRun) repeated() bool {
	return !d.strayed && !d.transcript.cut && d.next == len(d.transcript.commands)
}

func (d *dryRun) differsFrom(other *dryRun) bool {
	return d.writes != other.writes || !bytes.Equal(d.reply, other.reply)
}

// call answers a command of the run.
func (d *dryRun) call(line [][]byte) (Reply, error) {
	d.run.chargeCall(line)
	if d.kind == repeating {
		hash := hashLine(0, line)
		at := d.find(d.next, func(c transcribed) bool { return c.line == hash })
		d.strayed = d.strayed || at != d.next
		if at >= 0 {
			d.next = at + 1
			return d.transcript.reply(at), nil
		}
	}
	cmd, err := d.run.tx.lookupCommand(line)
	if err != nil || cmd.Flags&(Write|MayReplicate) == 0 {
		return d.run.call(realNames(line))
	}
	if !createsOnce[cmd.FullName()] {
		d.writes = hashLine(d.writes, line)
	}
	name := xxh3.Hash(line[0])
	if at := d.find(0, func(c transcribed) bool { return c.name == name }); at >= 0 {
		return d.transcript.reply(at), nil
	}
	return Int(1), nil
}

// find returns the position of the first matching command in the transcript from a position on, or -1.
func (d *dryRun) find(from int, matches func(transcribed) bool) int {
	rest := d.transcript.commands[from:]
	at := slices.IndexFunc(rest, matches)
	if at < 0 {
		d.run.vm.Charge(len(rest))
		return -1
	}
	d.run.vm.Charge(at)
	return from + at
}

// createsOnce has the writes that do nothing when they are repeated, so a library may remember that it has sent them.
var createsOnce = map[string]bool{"setnx": true, "msetnx": true, "hsetnx": true, "xgroup|create": true}

// otherName is the suffix that makes another name for a key. A dry run reads the same value under both names, so it takes
// the same path, and a library that caches the value of a key need not expect another.
const otherName = "~other~"

func otherNames(keys [][]byte) (names [][]byte) {
	for _, key := range keys {
		names = append(names, append(slices.Clip(key), otherName...))
	}
	return names
}

// realNames removes otherName from the arguments of a command line, in place.
func realNames(line [][]byte) [][]byte {
	for i, arg := range line {
		if bytes.Contains(arg, []byte(otherName)) {
			line[i] = bytes.ReplaceAll(arg, []byte(otherName), nil)
		}
	}
	return line
}
