package compat

import (
	"bytes"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/fsm"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/conversation"
	"holdfast/test/kit/need"
	"holdfast/test/kit/random"
)

var (
	differentialRounds = flag.Int("differential-rounds", need.Count(4, 80), "how many rounds of random commands are compared with redis-server")
	differentialSeed   = flag.Uint64("differential-seed", 0, "the seed to begin with; 0 chooses one")
)

// Random commands get the same replies from a bare machine and from a real Redis, and leave the
// same keys. Each round has a seed. A failure prints it.
func TestDifferential(t *testing.T) {
	t.Parallel()
	need.ReferenceRedis(t)
	d := newDifferential(t)
	for range *differentialRounds {
		machine := conversation.NewMachine()
		machine.Seed = d.seed
		d.round(machine, func(batch int) {
			machine.Clock = fsm.Millis(time.Now().UnixMilli())
			if batch%10 == 5 { // continue from its own snapshot
				restoreFromItself(t, machine)
			}
		})
	}
}

// The same with as many databases as there can be.
func TestDifferentialDatabases(t *testing.T) {
	t.Parallel()
	need.ReferenceRedis(t)
	databases := strconv.Itoa(fsm.MaxDatabases)
	d := newDifferential(t, "--databases", databases)
	d.databases = fsm.MaxDatabases
	for range max(1, *differentialRounds/4) {
		machine := conversation.NewMachine()
		machine.Run(0, []string{"CONFIG", "SET", "databases", databases})
		d.round(machine, func(int) {
			machine.Clock = fsm.Millis(time.Now().UnixMilli())
			restoreFromItself(t, machine)
		})
	}
}

// The same with a cluster of three nodes. Each batch goes to another node. At the end the nodes
// agree.
func TestDifferentialCluster(t *testing.T) {
	t.Parallel()
	need.ReferenceRedis(t)
	c := suite.Start(t)
	d := newDifferential(t)
	for range max(1, *differentialRounds/4) {
		d.round(dialServers(t, d.version(), c.Addrs()...), func(int) {})
		suite.Agree(t, c)
	}
}

func restoreFromItself(t *testing.T, machine *conversation.Machine) {
	t.Helper()
	snapshot := machine.Snapshot()
	defer snapshot.Release()
	var file bytes.Buffer
	if _, err := snapshot.WriteTo(&file); err != nil {
		t.Fatal(err)
	}
	if err := machine.Restore(&file); err != nil {
		t.Fatal(err)
	}
}

// keyspace runs commands: a Machine, a cluster or Redis.
type keyspace interface {
	Do(args []string) (conversation.Value, error)
	Pipeline(commands [][]string) ([]conversation.Value, error)
}

type differential struct {
	t                 *testing.T
	redis             [2]string     // addresses for RESP2 and RESP3
	seed              uint64        // of the round
	history           []string      // of the round
	lag               time.Duration // the longest that a batch of the round took on both sides
	distances         distanceKeys  // of the round
	databases         int
	inTransactions    bool // each random command runs between MULTI and EXEC
	commands, refused int
}

func newDifferential(t *testing.T, redisFlags ...string) *differential {
	d := &differential{t: t, distances: distanceKeys{}, databases: fsm.Databases, seed: *differentialSeed}
	for i := range d.redis {
		d.redis[i] = suite.StartRedis(t, append(redisFlags, "--hz", "500")...).Addr // Redis ends a blocking command's timeout at its next tick
	}
	if d.seed == 0 {
		d.seed = need.Seed(t)
	}
	first := d.seed
	t.Cleanup(func() {
		t.Logf("%d commands, %d of them refused, in the rounds from -differential-seed %d on", d.commands, d.refused, first)
	})
	return d
}

func (d *differential) version() int { return 2 + int(d.seed%2) }

const (
	roundCommands = 4000
	batchCommands = 100
)

// round runs and compares a number of commands, and then compares all keys. It calls before ahead
// of each batch.
func (d *differential) round(ours keyspace, before func(batch int)) {
	version := d.version()
	redis := dialServers(d.t, version, d.redis[version-2])
	defer redis.Close()
	d.history, d.lag = nil, 0
	clear(d.distances)
	// Scripts have to be known from the beginning, and to stay so: EVAL_RO is a read, and a read
	// cannot add a script to the state.
	source := random.New(d.seed, append(withoutPeer(), "script|flush")...)
	source.HighDatabases = d.databases == fsm.MaxDatabases
	d.both(ours, redis, "SCRIPT", "FLUSH")
	d.both(ours, redis, "FUNCTION", "FLUSH")
	for _, script := range random.Scripts {
		d.both(ours, redis, "SCRIPT", "LOAD", script)
	}
	for batch := range roundCommands / batchCommands {
		begun := time.Now()
		before(batch)
		if source.IntN(4) == 0 {
			d.both(ours, redis, "SELECT", fmt.Sprint(source.Database()))
		}
		d.batch(source, ours, redis, begun)
	}
	for db := range d.databases {
		d.compareKeys(ours, redis, db)
	}
	d.seed++
}

// both runs a command on both sides. An error ends the test.
func (d *differential) both(ours, redis keyspace, args ...string) {
	d.t.Helper()
	for _, k := range []keyspace{ours, redis} {
		if reply, err := k.Do(args); err != nil || reply.Kind == '-' {
			d.t.Fatalf("%q: %v, %v", args, reply, err)
		}
	}
}

// batch runs commands on our side, and then equivalent ones on Redis.
func (d *differential) batch(source *random.Source, ours, redis keyspace, begun time.Time) {
	var asked, commands [][]string
	for len(asked) < batchCommands {
		if args := source.Command(); !hasNewOption(args) && !breaksProtocol(args) {
			asked = append(asked, args)
		}
	}
	if d.inTransactions {
		ours, redis = transactions{ours}, transactions{redis}
	}
	got, err := ours.Pipeline(asked)
	if err != nil {
		d.t.Fatal(err)
	}
	for i, args := range asked {
		commands = append(commands, withoutChance(args, got[i]))
	}
	want, err := redis.Pipeline(commands)
	if err != nil {
		d.t.Fatal(err)
	}
	d.lag = max(d.lag, time.Since(begun))
	for i, args := range asked {
		d.history = append(d.history, fmt.Sprintf("%q", args))
		d.compare(args, commands[i], got[i], want[i])
		d.distances.follow(args, want[i])
		if d.commands++; want[i].Kind == '-' {
			d.refused++
		}
	}
}

// compare compares the reply to asked with the reply of Redis to command.
func (d *differential) compare(asked, command []string, got, want conversation.Value) {
	d.t.Helper()
	if version := d.version(); !comparison(command, asked, d.lag, d.distances)(got, want, version) {
		d.t.Fatalf("-differential-seed %d, RESP%d: %q\n got %.2000v\nwant %.2000v\nafter\n%s", d.seed, version, asked, got, want,
			strings.Join(d.about(asked), "\n"))
	}
}

// about returns what happened recently to the keys of a command.
func (d *differential) about(args []string) (lines []string) {
	for _, line := range slices.Backward(d.history) {
		if slices.ContainsFunc(args[1:], func(arg string) bool { return strings.Contains(line, strconv.Quote(arg)) }) {
			lines = append(lines, line)
		}
		if len(lines) == 40 {
			break
		}
	}
	slices.Reverse(lines)
	return lines
}

// wholes has the command that returns a whole value, by type.
var wholes = map[string][]string{
	"string": {"GET"}, "list": {"LRANGE", "0", "-1"}, "set": {"SMEMBERS"}, "hash": {"HGETALL"}, "zset": {"ZRANGE", "0", "-1", "WITHSCORES"},
	"stream": {"XRANGE", "-", "+"},
}

// compareFunctions compares the libraries of functions.
func (d *differential) compareFunctions(ours, redis keyspace) {
	d.t.Helper()
	list := []string{"FUNCTION", "LIST", "WITHCODE"}
	got, err := ours.Do(list)
	if err != nil {
		d.t.Fatal(err)
	}
	want, err := redis.Do(list)
	if err != nil {
		d.t.Fatal(err)
	}
	if len(want.Items) == 0 {
		d.t.Error("there are no functions to compare")
	}
	d.compare(list, list, got, want)
}

// compareKeys compares all keys of a database, with their deadlines.
func (d *differential) compareKeys(ours, redis keyspace, db int) {
	d.both(ours, redis, "SELECT", strconv.Itoa(db))
	ask := func(args ...string) conversation.Value {
		got, err := ours.Do(args)
		if err != nil {
			d.t.Fatalf("%q: %v", args, err)
		}
		want, err := redis.Do(args)
		if err != nil {
			d.t.Fatalf("%q: %v", args, err)
		}
		d.compare(args, args, got, want)
		return got
	}
	for _, key := range ask("KEYS", "*").Items {
		kind := ask("TYPE", key.Text)
		whole, ok := wholes[kind.Text]
		if !ok {
			d.t.Fatalf("how to show a %v?", kind)
		}
		ask(slices.Concat(whole[:1], []string{key.Text}, whole[1:])...)
		ask("PEXPIRETIME", key.Text)
		if kind.Text == "stream" {
			ask("XINFO", "STREAM", key.Text, "FULL", "COUNT", "0") // with its groups
		}
	}
}
