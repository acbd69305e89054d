package compat

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/fsm"
	"holdfast/test/kit/conversation"
)

// withoutPeer returns the commands that are not compared with Redis:
//
//   - OBJECT: what it reports is not part of the state
//   - DUMP: Holdfast writes collections in plain forms
//   - commands that are newer than Redis 7.0, or Holdfast's own
func withoutPeer() []string {
	names := []string{"object|encoding", "object|idletime", "object|refcount", "dump"}
	for _, cmd := range fsm.Commands() {
		for _, row := range append(cmd.Subcommands, cmd) {
			if row.Since > "7.0.15" {
				names = append(names, row.FullName())
			}
		}
	}
	return names
}

// hasNewOption reports whether a SET has a condition of Redis 8.4, an XREAD or XREADGROUP has the id + as since 7.4, or a ZRANK
// has an option of 7.2.
func hasNewOption(args []string) bool {
	return strings.HasPrefix(args[0], "xread") && slices.Contains(args, "+") || (args[0] == "zrank" || args[0] == "zrevrank") && len(args) > 3 || args[0] == "set" && slices.ContainsFunc(args, func(arg string) bool {
		return slices.Contains([]string{"IFEQ", "IFNE", "IFDEQ", "IFDNE"}, arg)
	})
}

// breaksProtocol reports whether the error of Redis 7.0 could repeat an argument with its line break, and so be two replies.
func breaksProtocol(args []string) bool {
	return args[0] == "function" && len(args) > 2 && args[1] == "list" && strings.Contains(strings.Join(args, ""), "\n")
}

// withoutChance returns the command that makes Redis do the same as the Machine did by chance.
func withoutChance(args []string, reply conversation.Value) []string {
	if strings.EqualFold(args[0], "hscan") { // NOVALUES is new in Redis 7.4
		return slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return arg == "NOVALUES" })
	}
	if strings.EqualFold(args[0], "xadd") && reply.Kind == '$' {
		if at := entryIDIndex(args); args[at] == "*" {
			return slices.Concat(args[:at], []string{reply.Text}, args[at+1:])
		}
	}
	if strings.EqualFold(args[0], "spop") && len(args) <= 3 {
		switch {
		case len(reply.Items) > 0:
			srem := []string{"SREM", args[1]}
			for _, item := range reply.Items {
				srem = append(srem, item.Text)
			}
			return srem
		case reply.Kind == '$':
			return []string{"SREM", args[1], reply.Text}
		}
	}
	return args
}

// entryIDIndex returns where the id is in an XADD that has succeeded. A * elsewhere is a field or a value.
func entryIDIndex(args []string) int {
	for at := 2; ; at++ {
		switch strings.ToUpper(args[at]) {
		case "NOMKSTREAM":
		case "MAXLEN", "MINID", "LIMIT":
			at++
			if args[at] == "~" || args[at] == "=" {
				at++
			}
		default:
			return at
		}
	}
}

type compare func(got, want conversation.Value, version int) bool

// comparison returns how to compare the reply of Redis with that of the Machine. asked is the
// command that the Machine got, if it was another one. lag is how much later Redis may have run a command.
func comparison(args, asked []string, lag time.Duration, distances distanceKeys) compare {
	slack := max(3, int64(lag.Seconds())+2) // seconds: both lag and a TTL are rounded
	switch command := strings.ToLower(args[0]); command {
	case "srem":
		if args[0] != asked[0] { // SPOP: all members were there
			return func(got, want conversation.Value, version int) bool {
				return want.Text == strconv.Itoa(max(1, len(got.Items)))
			}
		}
	case "keys", "smembers", "sunion", "sinter", "sdiff", "hgetall", "hkeys", "hvals":
		return func(got, want conversation.Value, version int) bool {
			return conversation.Same(got, want, version, true)
		}
	case "function": // a list of libraries has no order in Redis, and a dump can be compressed
		return func(got, want conversation.Value, version int) bool {
			return conversation.Same(got, want, version, true) || strings.EqualFold(args[1], "dump") && got.Kind == want.Kind
		}
	case "lcs": // both refuse very long strings, and name different limits
		return func(got, want conversation.Value, version int) bool {
			const refusal = "ERR Insufficient memory"
			return conversation.Same(got, want, version, false) || strings.HasPrefix(got.Text, refusal) && strings.HasPrefix(want.Text, refusal)
		}
	case "randomkey", "object":
		return sameKind
	case "memory": // Redis measures an expired key until it notices that the key has expired
		return func(got, want conversation.Value, version int) bool {
			return got.Kind == '_' && want.Kind == ':' || sameKind(got, want, version)
		}
	case "dbsize": // Redis counts a key that SET has given a past deadline until it notices that the key has expired
		return within(100)
	case "scan", "sscan", "hscan", "zscan":
		return sameKind
	case "spop", "srandmember", "hrandfield", "zrandmember":
		return sameShape
	case "sort", "sort_ro":
		return sameSorted(args)
	case "ttl", "expiretime":
		return within(slack)
	case "pttl", "pexpiretime":
		return within(1000 * slack)
	case "httl", "hexpiretime":
		return byElement(within(slack))
	case "hpttl", "hpexpiretime":
		return byElement(within(1000 * slack))
	case "xpending", "xinfo":
		return sameButTimes
	}
	switch command := strings.TrimPrefix(strings.ToLower(args[0]), "b"); { // BZPOPMIN is compared like ZPOPMIN
	case strings.HasPrefix(command, "z") && distances.areAmong(args):
		return sameDistances
	case strings.HasPrefix(command, "z"):
		return sameScores
	case strings.HasPrefix(command, "geo") && slices.Contains(args, "COUNT") && !slices.Contains(args, "ANY"):
		return samePlaces
	}
	return func(got, want conversation.Value, version int) bool {
		return conversation.Same(got, want, version, false) || doesNotCompile(got) && doesNotCompile(want)
	}
}

// doesNotCompile reports whether a script does not compile. The two compilers use different words.
func doesNotCompile(v conversation.Value) bool {
	return v.Kind == '-' && strings.HasPrefix(v.Text, "ERR Error compiling script (new function): user_script:")
}

// sameScores ignores the difference between 0 and -0. Redis keeps it in a sorted set that was
// large once, even if it is small now. Here a small sorted set has only 0.
func sameScores(got, want conversation.Value, version int) bool {
	return conversation.Same(withoutSign(got), withoutSign(want), version, false)
}

// sameDistances is for keys at which Redis may have stored distances. Rarely, the last of their 53 bits differs:
// the sine of the C library is not always the nearest number, and depends on the processor.
func sameDistances(got, want conversation.Value, version int) bool {
	return sameScores(rounded(got), rounded(want), version)
}

func rounded(v conversation.Value) conversation.Value {
	if f, err := strconv.ParseFloat(v.Text, 64); err == nil && len(v.Text) > 15 {
		v.Text = strconv.FormatFloat(f, 'g', 14, 64)
	}
	v.Items = slices.Clone(v.Items)
	for i, item := range v.Items {
		v.Items[i] = rounded(item)
	}
	return v
}

func withoutSign(v conversation.Value) conversation.Value {
	if v.Text == "-0" {
		v.Text = "0"
	}
	v.Items = slices.Clone(v.Items)
	for i, item := range v.Items {
		v.Items[i] = withoutSign(item)
	}
	return v
}

// samePlaces ignores the names of members. Which of several members at the same distance come first depends on
// the algorithm.
func samePlaces(got, want conversation.Value, version int) bool {
	return conversation.Same(withoutMembers(got), withoutMembers(want), version, false)
}

func withoutMembers(v conversation.Value) conversation.Value {
	v.Items = slices.Clone(v.Items)
	for i, item := range v.Items {
		if len(item.Items) > 0 {
			item.Items = item.Items[1:]
		}
		item.Text = ""
		v.Items[i] = item
	}
	return v
}

// sameButTimes ignores when the entries of a stream were delivered, and how many nodes Redis has for them.
func sameButTimes(got, want conversation.Value, version int) bool {
	return conversation.Same(withoutTimes(got), withoutTimes(want), version, false)
}

func withoutTimes(v conversation.Value) conversation.Value {
	v.Items = slices.Clone(v.Items)
	for i := range v.Items {
		v.Items[i] = withoutTimes(v.Items[i])
		if i > 0 && slices.Contains([]string{"idle", "seen-time", "radix-tree-nodes"}, v.Items[i-1].Text) {
			v.Items[i] = conversation.Value{Kind: '_'}
		}
	}
	if n := len(v.Items); n >= 3 && v.Items[n-2].Kind == ':' && v.Items[n-1].Kind == ':' && strings.Contains(v.Items[0].Text, "-") {
		v.Items[n-2] = conversation.Value{Kind: '_'} // a pending entry: id, perhaps a consumer, time, deliveries
	}
	return v
}

// sameKind is for replies that depend on chance, or on how Redis stores its keys. It only compares
// whether they are errors, nulls or empty.
func sameKind(got, want conversation.Value, version int) bool {
	switch {
	case got.Kind == '-' || got.Kind == '_' || want.Kind == '-' || len(got.Items) == 0 && strings.IndexByte("*~%", got.Kind) >= 0:
		return conversation.Same(got, want, version, false)
	case len(got.Items) == 0:
		return got.Kind == want.Kind
	}
	return len(want.Items) > 0
}

// sameSorted ignores three things:
//
//   - the order of a set that is not sorted
//   - text after a zero byte, because Redis compares strings with strcoll
//   - that Redis refuses to sort numbers if an earlier strtod has set errno
func sameSorted(args []string) compare {
	by := slices.Index(args, "BY") + 1
	unsorted := by > 0 && by < len(args) && !strings.Contains(args[by], "*")
	collated := slices.Contains(args, "ALPHA") && !slices.Contains(args, "STORE")
	return func(got, want conversation.Value, version int) bool {
		switch {
		case want.Kind == '-' && strings.HasPrefix(want.Text, "ERR One or more scores"):
			return got.Kind == '*' || got.Text == want.Text
		case (unsorted || collated && slices.Contains(args, "GET")) && got.Kind == '*':
			return want.Kind == '*' && len(got.Items) == len(want.Items)
		case collated:
			return conversation.Same(withoutTails(got), withoutTails(want), version, false)
		}
		return conversation.Same(got, want, version, false)
	}
}

// withoutTails cuts off strings at the first zero byte.
func withoutTails(v conversation.Value) conversation.Value {
	v.Text, _, _ = strings.Cut(v.Text, "\x00")
	v.Items = slices.Clone(v.Items)
	for i, item := range v.Items {
		v.Items[i] = withoutTails(item)
	}
	return v
}

// sameShape is for replies whose elements depend on chance, but not their number.
func sameShape(got, want conversation.Value, version int) bool {
	if got.Kind == '^' && version == 3 {
		return 2*len(want.Items) == len(got.Items)
	}
	if len(got.Items) > 0 {
		return len(want.Items) == len(got.Items)
	}
	return sameKind(got, want, version)
}

func within(slack int64) compare {
	return func(got, want conversation.Value, version int) bool {
		a, errA := strconv.ParseInt(got.Text, 10, 64)
		b, errB := strconv.ParseInt(want.Text, 10, 64)
		if got.Kind != ':' || errA != nil || errB != nil || a < 0 || b < 0 {
			return conversation.Same(got, want, version, false)
		}
		return want.Kind == ':' && max(a-b, b-a) <= slack
	}
}

// byElement compares the elements of arrays.
func byElement(same compare) compare {
	return func(got, want conversation.Value, version int) bool {
		if len(got.Items) == 0 {
			return same(got, want, version)
		}
		return slices.EqualFunc(got.Items, want.Items, func(a, b conversation.Value) bool { return same(a, b, version) })
	}
}
