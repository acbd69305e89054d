package compat

import (
	"crypto/sha1"
	"fmt"
	"slices"
	"strings"

	"holdfast/fsm"
	"holdfast/test/kit/random"
	"holdfast/test/kit/wait"
)

// step does one random thing on both sides.
func (r *trackingRound) step() {
	who := r.IntN(trackers)
	switch n := r.IntN(100); {
	case n < 3:
		r.restart(who)
	case n < 7:
		r.send(who, pipelineOf(r.trackingOn()))
	case n < 9:
		r.switchInTransaction(who)
	case n < 11:
		r.replaceTarget(trackers + r.IntN(targets))
	case n < 13:
		r.expire(who)
	case n < 14:
		r.evict()
	case n < 17:
		r.block(who)
	case n < 19:
		r.send(who, slices.Concat(r.commands(), pipelineOf(r.oneOf("FLUSHDB", "FLUSHALL ASYNC", "SWAPDB 0 1"))))
	case n < 30:
		r.send(stranger, r.commands())
	case n < 45:
		r.overwrite()
	case n < 60:
		r.send(who, slices.Concat(r.caching(), pipelineOf("MULTI"), r.commands(), pipelineOf(r.oneOf("EXEC", "EXEC", "EXEC", "DISCARD"))))
	default:
		r.send(who, r.commands())
	}
}

func (r *trackingRound) oneOf(from ...string) string { return from[r.IntN(len(from))] }

// trackingOn returns a command with any mode, which may not fit the present one.
func (r *trackingRound) trackingOn() string {
	mode := r.oneOf("", "", "", "OPTIN", "OPTIN", "OPTOUT", "OPTOUT", "BCAST", "BCAST PREFIX s PREFIX l", "BCAST PREFIX k")
	redirect := fmt.Sprint("REDIRECT ", trackers+r.IntN(targets))
	return fmt.Sprintln("CLIENT TRACKING ON", mode, r.oneOf("", "", "NOLOOP"), r.oneOf("", redirect))
}

// restart turns tracking off and on. Redis then still reports the keys that were read before.
func (r *trackingRound) restart(who int) {
	r.send(who, pipelineOf(r.oneOf("RESET", "CLIENT TRACKING OFF")+"; HELLO "+r.oneOf("2", "3", "3", "3")+";"+r.trackingOn()))
	r.forgetReads()
}

// switchInTransaction changes the mode ahead of a read.
func (r *trackingRound) switchInTransaction(who int) {
	r.send(who, pipelineOf("MULTI;"+r.trackingOn()+"; EXISTS "+r.key()+"; EXEC"))
	r.compare()
	r.overwrite()
}

func (r *trackingRound) listen(who int) {
	r.send(who, pipelineOf(r.oneOf("SUBSCRIBE __redis__:invalidate", "HELLO 3; SUBSCRIBE __redis__:invalidate", "HELLO 3")))
}

// replaceTarget ends a connection to which invalidations may be redirected.
func (r *trackingRound) replaceTarget(who int) {
	quits := r.IntN(2) == 0
	r.both(fmt.Sprintf("%d ends, by QUIT: %v", who, quits), func(s *trackingSide) {
		old := s.conns[who]
		r.t.Cleanup(func() { old.Close() })
		if quits {
			old.do("QUIT")
		} else {
			s.conns[observer].do("CLIENT KILL ID " + old.id)
		}
		s.conns[who] = dialHearing(r.t, s.address)
	})
	r.listen(who)
}

// expire lets a key expire that a connection has read. No command touches it afterwards.
func (r *trackingRound) expire(who int) {
	key := fmt.Sprint("k-short", len(r.history))
	read := slices.Concat(pipelineOf("SELECT 0"), r.caching(), pipelineOf("EXISTS "+key))
	r.both(fmt.Sprintf("%d: %q, which expires", who, read), func(s *trackingSide) {
		w := s.conns[observer]
		for ttl, exists := 10, false; !exists; ttl *= 2 { // on a slow machine the read may be too late
			w.do(fmt.Sprint("SET ", key, " 1 PX ", ttl))
			s.collect()
			exists = s.conns[who].run(read).Text == "1"
		}
		s.awaitChange(key)
	})
}

// evict evicts all keys, since the sides would choose different ones.
func (r *trackingRound) evict() {
	r.both("eviction", func(s *trackingSide) {
		w := s.conns[observer]
		if reply := w.do("CONFIG SET maxmemory-policy allkeys-random maxmemory 1"); reply.Kind == '-' {
			r.t.Fatal(reply)
		}
		wait.Until(r.t, "the eviction", func() bool { return !strings.Contains(w.do("INFO keyspace").Text, "keys=") })
		w.do("CONFIG SET maxmemory 0")
	})
}

// block has a connection wait for what another one adds.
func (r *trackingRound) block(who int) {
	waits, adds, _ := strings.Cut(r.oneOf("BLPOP k0 0|RPUSH k0 a", "BLMOVE k0 k1 LEFT LEFT 0|RPUSH k0 a b", "BZPOPMIN k0 0|ZADD k0 1 a",
		"XREAD BLOCK 0 STREAMS k0 k1 0 0|XADD k0 1 f v"), "|")
	adder := (who + 1) % trackers
	r.send(adder, pipelineOf("SELECT 0; DEL k0 k1"))
	r.compare()
	r.send(who, pipelineOf("SELECT 0; EXISTS k1"))
	r.compare()
	r.both(fmt.Sprintf("%d: %s, %d: %s", who, waits, adder, adds), func(s *trackingSide) {
		s.conns[who].send(pipelineOf(waits))
		wait.Until(r.t, "a blocked client", func() bool {
			return strings.Contains(s.conns[observer].do("INFO clients").Text, "\nblocked_clients:1")
		})
		s.conns[adder].do(adds)
		s.conns[who].reply()
	})
	r.exemptions[adder].now["k0"] = afterBlocking
	r.exemptions[who].now["k1"] = afterBlocking
	r.exemptions[who].track("k0", afterBlocking)
}

// overwrite changes the keys of the last commands, which shows who tracks them. Tracking ignores databases, so it spares their values.
func (r *trackingRound) overwrite() {
	mset := []string{"MSET", r.key(), "1"}
	for _, key := range r.recent {
		mset = append(mset, key, "1")
	}
	r.recent = nil
	r.send(stranger, [][]string{{"SELECT", "8"}, mset, {"SELECT", "0"}})
}

func (r *trackingRound) key() string {
	key := fmt.Sprint("k", r.IntN(8))
	r.recent = append(r.recent, key)
	return key
}

func (r *trackingRound) caching() [][]string {
	if r.IntN(3) > 0 {
		return nil
	}
	return pipelineOf("CLIENT CACHING " + r.oneOf("YES", "NO"))
}

func (r *trackingRound) commands() (commands [][]string) {
	for range 1 + r.IntN(5) {
		commands = slices.Concat(commands, r.caching(), r.command())
	}
	return commands
}

// command returns any command of the table, or one of those that tracking treats specially.
func (r *trackingRound) command() [][]string {
	switch r.IntN(6) {
	case 0:
		return [][]string{r.script()}
	case 1:
		line := r.oneOf("GET $", "SET $ 1", "SET $ 1 NX", "DEL $", "SET $ 1; GET $", "GET $; SET $ 1", "DEL $; PFADD $ a", "PFCOUNT $",
			"SELECT 0", "SELECT 1", "PING")
		return pipelineOf(strings.ReplaceAll(line, "$", r.key()))
	}
	for {
		args := r.Command()
		usesClock := args[0] == "xadd" && slices.Contains(args, "*")
		mayExpireLate := args[0] == "set" && (slices.Contains(args, "EXAT") || slices.Contains(args, "PXAT")) // Redis stores an expired key
		if hasNewOption(args) || breaksProtocol(args) || usesClock || mayExpireLate || hasMalformedKeyCount(args) {
			continue
		}
		r.recent = append(r.recent, args[1:min(3, len(args))]...)
		return [][]string{args}
	}
}

// hasMalformedKeyCount reports whether a command's number of keys is no integer. Redis refuses such a command too, but reads " 1" as 1
// when it looks for keys to track. The error does not depend on those keys, so a cache needs no invalidation for them.
func hasMalformedKeyCount(args []string) bool {
	for _, c := range keyedCalls([][]string{args}) {
		for _, keys := range c.KeyRanges() {
			if keys.NumKeys == 0 {
				continue
			}
			if _, ok := fsm.ParseInt(c.args[keys.NumKeys]); !ok {
				return true
			}
		}
	}
	return false
}

// trackedScripts get one key that is declared, and one in ARGV that is not.
var trackedScripts = []string{
	"return redis.call('EXISTS', KEYS[1])",
	"return redis.call('EXISTS', ARGV[1])",
	"redis.call('SET', KEYS[1], 1) return redis.call('GET', KEYS[1])",
	"redis.call('TYPE', KEYS[1]) return redis.call('SET', ARGV[1], 1)",
	"redis.call('TYPE', KEYS[1]) error('after a read')",
	"redis.call('SET', ARGV[1], 1) error('after a write')",
}

func (r *trackingRound) loadScripts() {
	var load [][]string
	for _, script := range slices.Concat(random.Scripts, trackedScripts) {
		load = append(load, []string{"SCRIPT", "LOAD", script})
	}
	library := "#!lua name=tracked\n"
	for i, script := range trackedScripts {
		library += fmt.Sprintf("redis.register_function('FCALL%d', function(KEYS, ARGV) %s end)\n", i, script)
		library += fmt.Sprintf("redis.register_function{function_name='FCALL_RO%d', callback=function(KEYS, ARGV) %s end, flags={'no-writes'}}\n", i, script)
	}
	load = append(load, []string{"FUNCTION", "LOAD", library})
	r.both("scripts are loaded", func(s *trackingSide) {
		if reply := s.conns[observer].run(load); reply.Kind == '-' {
			r.t.Fatal(reply)
		}
	})
}

func (r *trackingRound) script() []string {
	i := r.IntN(len(trackedScripts))
	name := r.oneOf("EVAL", "EVALSHA", "FCALL") + r.oneOf("", "", "_RO")
	script := trackedScripts[i]
	switch {
	case strings.HasPrefix(name, "EVALSHA"):
		script = fmt.Sprintf("%x", sha1.Sum([]byte(script)))
	case strings.HasPrefix(name, "FCALL"):
		script = fmt.Sprint(name, i)
	}
	return []string{name, script, "1", r.key(), r.key()}
}
