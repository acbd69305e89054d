package fsm

import "strings"

// KeySpec says which arguments of a command are keys:
//
//   - First, First+Step, ... up to Last. A negative Last counts from the end: -1 is the last
//     argument. First 0 means none.
//   - If NumKeys is not 0, the argument at this index is a number of keys, which follow it. With Step 2, each
//     key has a value.
//   - If Streams is not 0, the keys are the first half of what follows the word STREAMS. The word is at this
//     index or later (XREAD).
//   - With Store, the argument after the word STORE is a key (SORT). If StoreFrom is not 0, the word can also be
//     STOREDIST, and stands at this index or later (GEORADIUS).
//   - With Derived, the command also reads keys that are not among its arguments (SORT).
type KeySpec struct {
	First, Last, Step int
	NumKeys           int
	Streams           int
	Derived, Store    bool
	StoreFrom         int
}

var (
	firstKey   = KeySpec{First: 1, Last: 1, Step: 1}
	secondKey  = KeySpec{First: 2, Last: 2, Step: 1} // the key is the first argument of a subcommand
	twoKeys    = KeySpec{First: 1, Last: 2, Step: 1}
	allKeys    = KeySpec{First: 1, Last: -1, Step: 1}
	keyPairs   = KeySpec{First: 1, Last: -1, Step: 2} // MSET key value key value ...
	countedKey = KeySpec{NumKeys: 1}                  // LMPOP numkeys key ...
	storedKeys = KeySpec{First: 1, Last: 1, Step: 1, NumKeys: 2}
)

// KeyRange is a group of arguments that are keys and are used in the same way.
type KeyRange struct {
	First, Last, Step int
	NumKeys           int // if not 0, the index of the argument that gives the number of keys, which follow it
	Streams           int // if not 0, the keys follow the word STREAMS
	Derived           bool
	Store             bool
	Word              string // the keyword before a Store key, if the command has several such keywords; otherwise ""
	From              int    // the lowest argument index at which Word can appear

	// Use holds the flags of a Redis key specification: first RO, RW, OW or RM, then access, update, insert or delete.
	Use []string
}

// KeyRanges returns the command's key arguments grouped by how they are used, so RENAME's two keys are two ranges.
// Complete must have been called.
func (c *Command) KeyRanges() []KeyRange { return c.ranges }

func (c *Command) keyRanges() []KeyRange {
	k := c.Keys
	if k.First == 0 && k.NumKeys == 0 && k.Streams == 0 {
		return nil
	}
	flags := c.KeyFlags
	if flags == "" && c.Flags&Write != 0 {
		flags = "RW update"
	} else if flags == "" {
		flags = "RO access"
	}
	uses := strings.Split(flags, ",")
	var ranges []KeyRange
	for i, use := range uses {
		r := KeyRange{First: k.First + i*k.Step, Last: k.First + i*k.Step, Step: k.Step, Use: strings.Fields(use)}
		switch {
		case k.Streams != 0:
			r = KeyRange{Streams: k.Streams, Step: 1, Use: r.Use}
		case k.NumKeys != 0 && i == len(uses)-1:
			r = KeyRange{NumKeys: k.NumKeys, Step: max(1, k.Step), Use: r.Use}
		case k.Derived && i == 1:
			r = KeyRange{Derived: true, Use: r.Use}
		case k.StoreFrom != 0 && i > 0:
			r = KeyRange{Store: true, Word: []string{"STORE", "STOREDIST"}[i-1], From: k.StoreFrom, Step: 1, Use: r.Use}
		case k.Store && i == len(uses)-1:
			r = KeyRange{Store: true, Step: 1, Use: r.Use}
		case i == len(uses)-1 && (k.Last < 0 || len(uses) == 1):
			r.Last = k.Last
		}
		ranges = append(ranges, r)
	}
	return ranges
}

// KeysIn visits the arguments of a command line that are keys, each with its range. It returns
// false if the line announces more keys than it has arguments.
func (c *Command) KeysIn(args [][]byte, visit func(key []byte, r KeyRange)) bool {
	for _, r := range c.KeyRanges() {
		first, last := r.First, r.Last
		switch {
		case r.Derived:
			continue
		case r.NumKeys != 0:
			if r.NumKeys >= len(args) {
				return false
			}
			n, ok := ParseInt(args[r.NumKeys])
			if !ok || n < 0 || n > int64(len(args)-1-r.NumKeys)/int64(r.Step) {
				return false
			}
			first, last = r.NumKeys+1, r.NumKeys+int(n)*r.Step
		case r.Streams != 0:
			first, last = streamsAt(args)
			if first == 0 {
				return false
			}
		case r.Store:
			at := storedAt(args)
			if at == 0 || r.Word != "" && !is(args[at-1], r.Word) {
				continue
			}
			first, last = at, at
		case last < 0:
			last += len(args)
		}
		for i := first; i <= last && i < len(args); i += r.Step {
			visit(args[i], r)
		}
	}
	return true
}

// storedAt returns the index of the destination key after the last STORE option of SORT, GEORADIUS or
// GEORADIUSBYMEMBER, or 0 if there is none. For the two geo commands, STOREDIST counts too.
func storedAt(args [][]byte) (at int) {
	i, isSort := 2, is(args[0], "SORT")
	if !isSort {
		i = 5
	}
	for ; i < len(args); i++ {
		switch arg := args[i]; {
		case is(arg, "LIMIT"):
			i += 2
		case is(arg, "GET") || is(arg, "BY"):
			i++
		case (is(arg, "STORE") || !isSort && is(arg, "STOREDIST")) && i+1 < len(args):
			i++ // skip the key, whose name may equal that of an option
			at = i
		}
	}
	return at
}

// streamsAt returns the indexes of the first and the last key of XREAD or XREADGROUP, or 0 if the line is malformed.
func streamsAt(args [][]byte) (first, last int) {
	first, last, _ = streamWords(args)
	return first, last
}

// streamWords is like streamsAt, and also returns the index of the timeout after BLOCK, or 0 if there is none.
func streamWords(args [][]byte) (first, last, block int) {
	for i := 1; i < len(args); i++ {
		switch arg := args[i]; {
		case is(arg, "BLOCK"):
			i++
			block = i
		case is(arg, "COUNT"):
			i++
		case is(arg, "GROUP"):
			i += 2 // skip the group and the consumer, whose names may equal that of an option
		case is(arg, "NOACK"):
		case is(arg, "STREAMS"):
			if keys := (len(args) - 1 - i) / 2; keys > 0 {
				return i + 1, i + keys, block
			}
			return 0, 0, 0
		default:
			return 0, 0, 0
		}
	}
	return 0, 0, 0
}

// UseIn returns the range's Use flags for one command line. They vary for only three commands: SET with GET or a
// condition reads the value that it overwrites, DELEX reads only with a condition, and BITFIELD with only GET does not
// write.
func (r KeyRange) UseIn(line [][]byte) []string {
	if r.Use[len(r.Use)-1] != "variable_flags" {
		return r.Use
	}
	if is(line[0], "BITFIELD") {
		for _, arg := range line[2:] {
			if is(arg, "SET") || is(arg, "INCRBY") {
				return []string{"RW", "access", "update"}
			}
		}
		return []string{"RO", "access"}
	}
	if is(line[0], "DELEX") {
		if len(line) > 2 {
			return []string{"RW", "access", "delete"}
		}
		return []string{"RW", "delete"}
	}
	for i, arg := range line[3:] {
		if is(arg, "GET") || new(condition).parse(line, i+3) {
			return []string{"RW", "access", "update"}
		}
	}
	return []string{"OW", "update"}
}
