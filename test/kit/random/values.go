package random

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/zeebo/xxh3"
)

// prefixes has the first letter of most keys of a group.
var prefixes = map[string]string{"string": "s", "bitmap": "s", "list": "l", "set": "e", "hash": "h", "sorted-set": "z", "sorted_set": "z", "hyperloglog": "p", "geo": "g", "stream": "x"}

func key(s *Source) string {
	if s.lex {
		return "y" + strconv.Itoa(s.IntN(3))
	}
	prefix := prefixes[s.group]
	if prefix == "" || s.IntN(12) == 0 {
		prefix = s.pick("s", "l", "e", "h", "z", "p", "g", "x")
	}
	if prefix == "p" && (s.group == "string" || s.group == "bitmap") {
		prefix = "s" // to a damaged HyperLogLog, Redis adds some elements before it refuses the others
	}
	return prefix + strconv.Itoa(s.IntN(4))
}

// firstEntry is the time of the first stream ids. It is in the future: so "*" makes the next id, and not one that depends on
// a clock, unless it creates the stream.
const firstEntry = 4_000_000_000_000

// streamID makes the id of an entry. Those of XADD ascend, and others are often ids that XADD had recently.
func streamID(s *Source) string {
	if s.IntN(30) == 0 {
		return s.pick("0", "1-1", "0-0", "x", "-", "+", "5-*", "18446744073709551615-18446744073709551615", "(1", "1-")
	}
	switch {
	case s.command == "xadd":
		s.entries++
	case s.command == "xreadgroup" && s.IntN(3) > 0:
		return ">"
	case s.command == "xread" && s.IntN(5) == 0:
		return "$"
	case strings.HasPrefix(s.command, "xread") && s.IntN(2) == 0 || strings.HasPrefix(s.command, "xgroup") && s.IntN(2) == 0:
		return "0"
	}
	n := s.entries
	if s.command != "xadd" {
		n = max(0, n-s.IntN(25))
	}
	id := strconv.Itoa(firstEntry + n/4)
	switch s.IntN(8) {
	case 0:
		return id
	case 1:
		if s.command == "xadd" {
			return id + "-*"
		}
	}
	return id + "-" + strconv.Itoa(n%4)
}

// streamEnd makes an end of a range of entries.
func streamEnd(s *Source) string {
	switch s.IntN(5) {
	case 0, 1:
		return s.pick("-", "+")
	case 2:
		return "(" + streamID(s)
	}
	return streamID(s)
}

// endOr makes the end of a range: of entries in commands for streams, and something else in others.
func endOr(otherwise func(s *Source) string) func(s *Source) string {
	return func(s *Source) string {
		if s.group == "stream" {
			return streamEnd(s)
		}
		return otherwise(s)
	}
}

// idleTime makes a number of milliseconds that is either 0 or long ago, because real clocks go on.
func idleTime(s *Source) string {
	if s.IntN(20) == 0 {
		return s.pick("x", "-1", "")
	}
	return s.pick("0", "0", "1000000")
}

// milliseconds makes a TTL, or how long XREAD waits.
func milliseconds(s *Source) string {
	if strings.HasPrefix(s.command, "xread") {
		return s.pick("1", "1", "1", "-1")
	}
	return duration(1)(s)
}

// number makes integers, mostly small ones.
func number(low, high int) func(s *Source) string {
	return func(s *Source) string {
		if s.IntN(40) == 0 {
			return s.pick("9223372036854775807", "-9223372036854775808", "9223372036854775808", "x", "", "1.5", "2147483648", "-1")
		}
		return strconv.Itoa(low + s.IntN(high-low+1))
	}
}

// member makes an element of a collection, or a field.
func member(s *Source) string {
	switch s.IntN(30) {
	case 0:
		return ""
	case 1:
		return strings.Repeat(s.pick("long", "y\x00"), 10+s.IntN(20))
	case 2:
		return s.pick("\xff\x00\r\n", "-1", "1.5", "9223372036854775807", "nan", " a")
	case 3, 4, 5, 6:
		return strconv.Itoa(s.IntN(300))
	}
	return s.pick("a", "b", "c", "d", "e", "f", "1", "2", "3")
}

// element is a member. A HyperLogLog gets more different ones, and one whose hash begins with so many zeros
// that it needs the dense form.
func element(s *Source) string {
	switch {
	case s.group != "hyperloglog":
		return member(s)
	case s.IntN(50) == 0:
		return "\x0e\xa7\xc0\xed\xbe\x12\x90g"
	}
	return strconv.Itoa(s.IntN(100_000))
}

// coordinate makes a longitude or a latitude. Many of them are near each other.
func coordinate(most float64) func(s *Source) string {
	return func(s *Source) string {
		switch s.IntN(20) {
		case 0:
			return s.pick("0", "-0", "1", "-1", "180", "-180", "85.05112878", "-85.05112878", "85.06", "x", "inf")
		case 1, 2, 3, 4, 5, 6:
			return strconv.FormatFloat(most*(2*s.Float64()-1), 'f', -1, 64)
		}
		return strconv.FormatFloat(50+s.Float64()*s.Float64(), 'f', 6, 64)
	}
}

// extent makes a radius or a side of a box.
func extent(s *Source) string {
	if s.IntN(20) == 0 {
		return s.pick("0", "-1", "x", "inf", "1e300", "1e-300", "20037")
	}
	return strconv.FormatFloat(math.Exp(s.Float64()*16), 'g', 5, 64)
}

// digest makes a digest of a string that may well be at a key.
func digest(s *Source) string { return fmt.Sprintf("%016x", xxh3.HashString(value(s))) }

func bit(s *Source) string { return s.pick("0", "1", "0", "1", "0", "1", "2", "x") }

func value(s *Source) string {
	if s.command == "setbit" {
		return bit(s)
	}
	switch s.IntN(12) {
	case 0:
		return float(s)
	case 1:
		return strings.Repeat(s.pick("x", "ab", "\x00\x01\xfe"), s.IntN(100))
	case 2, 3, 4:
		return strconv.Itoa(s.IntN(200) - 100)
	case 5:
		return s.pick("9223372036854775807", "-9223372036854775808", "9223372036854775800", "0", "-0", "007", "+1", " 1", "1 ")
	}
	return member(s)
}

// rank leaves out the least integer: with it Redis 7.0 overflows and finds too much.
func rank(s *Source) string {
	if r := number(-3, 3)(s); r != "-9223372036854775808" {
		return r
	}
	return "-9223372036854775807"
}

func float(s *Source) string {
	switch s.IntN(10) {
	case 0:
		return s.pick("inf", "-inf", "+inf", "nan", "x", "", "1e400", "1e-400", "1e5000", "0x1p3", "1_0", "-0", ".5", "5.", "1e20", "-1e20",
			"123456789012345678", "3.0e3", "0.1", "0.2", "1e17", "1e16", "1e15", "-1e-7", "0.000123")
	case 1, 2, 3:
		return strconv.FormatFloat(float64(s.IntN(20001)-10000)/float64(1+s.IntN(100)), 'g', -1, 64)
	case 4:
		return fmt.Sprintf("%d.%d", s.IntN(10)-5, s.IntN(1000))
	}
	return strconv.Itoa(s.IntN(12) - 4)
}

func score(s *Source) string {
	if s.lex {
		return "0"
	}
	return float(s)
}

// increment makes a floating-point number for the commands that accept one.
func increment(s *Source) string {
	if strings.Contains(s.command, "float") || s.command == "zincrby" || s.IntN(20) == 0 {
		return float(s)
	}
	return number(-9, 9)(s)
}

func scoreEnd(s *Source) string {
	return s.pick("", "", "(") + s.pick("-inf", "+inf", "inf", "0", "1", "2", "3", "5", "1.5", float(s))
}

func lexEnd(s *Source) string {
	if s.IntN(30) == 0 {
		return s.pick("a", "", "++", "[", "(")
	}
	return s.pick("-", "+", "[a", "(a", "[c", "(c", "[1", "(3", "["+member(s))
}

// rangeEnd makes the end of a range: by member for the commands with "lex" in their name,
// otherwise by score.
func rangeEnd(s *Source) string {
	if strings.Contains(s.command, "lex") {
		return lexEnd(s)
	}
	return scoreEnd(s)
}

func database(s *Source) string {
	if s.IntN(15) == 0 {
		return s.pick("16", "-1", "x", "99999999999", "")
	}
	return strconv.Itoa(int(s.Database()))
}

// Database returns one of the databases that commands use.
func (s *Source) Database() uint8 {
	if s.HighDatabases {
		return []uint8{0, 127, 255}[s.IntN(3)]
	}
	return uint8(s.IntN(3))
}

func pattern(s *Source) string {
	if strings.HasPrefix(s.command, "sort") {
		return s.pick("s*", "s*", "h*->a", "h*->1", "*", "#", "nosort", "l*", "*->a", "s*->", "")
	}
	return s.pick("*", "?", "a*", "[ab]*", "[^ab]*", "*1*", "s?", "[a-", "\\a", "**", member(s), "[e-a]", "*[0-9]")
}

// duration makes a TTL. A unit is so many milliseconds.
func duration(unit int64) func(s *Source) string {
	return func(s *Source) string {
		switch {
		case s.IntN(15) == 0:
			return s.pick("0", "-1", "x", "", "1.5", "9223372036854775807", "9223372036854775", "-9223372036854775808")
		case s.Near:
			return strconv.FormatInt(max(1, s.Int64N(3000)/unit), 10)
		}
		return strconv.FormatInt((1000_000+1000*s.Int64N(1e6))/unit, 10)
	}
}

// moment makes a Unix time. A unit is so many milliseconds.
func moment(unit int64) func(s *Source) string {
	return func(s *Source) string {
		switch {
		case s.IntN(15) == 0:
			return s.pick("0", "-1", "1", "x", "", "9223372036854775807", "9223372036854775", "-9223372036854775808")
		case s.Near:
			return strconv.FormatInt((s.Now+s.Int64N(4000)-500)/unit, 10)
		}
		return strconv.FormatInt((4_000_000_000_000+1000*s.Int64N(1e6))/unit, 10)
	}
}

// bitEncoding makes a type for BITFIELD.
func bitEncoding(s *Source) string {
	if s.IntN(20) == 0 {
		return s.pick("u64", "i65", "u0", "i0", "x8", "u", "")
	}
	return s.pick("u", "i") + strconv.Itoa(1+s.IntN(63))
}

// bitOffset makes the offset of a bit. For BITFIELD it may be counted in units of the type.
func bitOffset(s *Source) string {
	offset := number(0, 200)(s)
	switch {
	case s.IntN(20) == 0:
		return s.pick("4294967296", "-1", "x")
	case strings.HasPrefix(s.command, "bitfield") && s.IntN(3) == 0:
		return "#" + strconv.Itoa(s.IntN(12)-1) // not larger, because Redis 7.0 does not check whether the product overflows
	case len(offset) > 4:
		return "x" // a larger offset would be valid, and make a string of up to 512 MB
	}
	return offset
}

// offset makes an offset of bits, of bytes, or for LIMIT.
func offset(s *Source) string {
	switch {
	case strings.Contains(s.command, "bit"):
		return bitOffset(s)
	case s.command == "setrange":
		return s.pick("0", "1", "2", "5", "20", "100", "-1", "x", "536870912", "9223372036854775807")
	}
	return number(-1, 5)(s)
}

// generators make the values that the Syntax column names.
var generators = map[string]func(s *Source) string{
	"timeout": func(s *Source) string { // never 0: a client would wait for ever
		if s.IntN(20) == 0 {
			return s.pick("-1", "x", "", "nan", "1e400")
		}
		return s.pick("0.001", "0.002", "0.01")
	},
	"key": key, "key1": key, "key2": key, "sourcekey": key, "newkey": key, "source": key, "destination": key, "destkey": key, "dst": key, "src": key,
	"script": script, "sha1": scriptHash, "arg": value,
	"function": func(s *Source) string { return s.pick("count", "show", "show", "COUNT", "nosuch") }, "function-code": libraryCode, "serialized-libraries": libraryDump,
	"library-name": func(s *Source) string { return s.pick("counters", "readers", "others") }, "library-name-pattern": func(s *Source) string { return s.pick("c*", "*", "READERS", "x") },
	"value": value, "digest": digest, "element": element, "member": member, "field": member, "pivot": member,
	"increment": increment, "decrement": number(-9, 9), "score": score, "weight": float,
	"member1": member, "member2": member, "longitude": coordinate(180), "latitude": coordinate(85.05), "radius": extent, "width": extent, "height": extent,
	"start": endOr(number(-8, 8)), "stop": number(-8, 8), "end": endOr(number(-8, 8)), "index": number(-8, 8), "offset": offset,
	"count": number(-2, 6), "rank": rank, "num-matches": number(0, 3), "len": number(0, 10), "limit": number(0, 4),
	"min": rangeEnd, "max": rangeEnd, "min-match-len": number(0, 4),
	"db": database, "destination-db": database, "index1": database, "index2": database,
	"ttl": duration(1), "frequency": number(0, 255), "serialized-value": dump,
	"id": streamID, "last-id": streamID, "max-deleted-id": streamID, "min-idle-time": idleTime,
	"entries-added": number(0, 30), "entries-read": number(-1, 9),
	"threshold": func(s *Source) string { return s.pick(streamID(s), number(0, 8)(s), number(0, 40)(s)) },
	"group":     func(s *Source) string { return s.pick("g", "g", "g", "h") },
	"consumer":  func(s *Source) string { return s.pick("a", "a", "b", "c") },
	"cursor":    func(s *Source) string { return s.pick("0", "0", "0", "0", "0", "x", "") },
	"type":      func(s *Source) string { return s.pick("string", "list", "set", "zset", "hash", "stream", "nosuch") },
	"pattern":   pattern, "encoding": bitEncoding, "bit": bit,
	"class":  func(s *Source) string { return s.pick("first", "normal", "never", "last") },
	"prefix": func(s *Source) string { return s.pick("", "s", "s1", "l", "e", "x") }, "percentage": func(s *Source) string { return s.pick("0%", "1%", "33.33%", "100%", "100%", "1") },
	"seconds": duration(1000), "milliseconds": milliseconds, "unix-time-seconds": moment(1000), "unix-time-milliseconds": moment(1),
}

// dumps are replies of redis-server 7.0 to DUMP: an integer, a long string, a list, a set of
// integers, another set, hashes and sorted sets in both forms, and a stream with a group.
var dumps = []string{
	"\x00\xc2\x90\xee\xfe\xff\x0a\x00(u\xde\x7b\x13\xeb(\x00",
	"\x00\xc3\x0f@\x8c\x07sessions\xe0y\x06\x01on\x0a\x000\xa8>\xd4\x85J[\x0d",
	"\x12\x01\x02\xc3\x191\x111\x00\x00\x00\x05\x00\x81a\x02\x0c\x01\xd4H\x02\x80\x01\x9ex\xe0\x14\x00\x01\x1f\xff\x0a\x00\xcc\xbf@ ]sRk",
	"\x0b\x14\x04\x00\x00\x00\x03\x00\x00\x00\x90\xee\xfe\xff\x03\x00\x00\x00\x05\x00\x00\x00\x0a\x00\xd4]\x0f\x1dy\xb7\xdd\xe3",
	"\x02\x03\xc0\x07\x01b\x01a\x0a\x00\x03\x94i\xd4\xe7;\x80?",
	"\x10\x12\x12\x00\x00\x00\x04\x00\x81f\x02\x81v\x02\x81n\x02\x0c\x01\xff\x0a\x00\x016\x94\x81\xd3[\x89t",
	"\x04\x01\x01f\xc3\x09\x1e\x01vv\xe0\x11\x00\x01vv\x0a\x00\x86\xaec\xf2\x83.F(",
	"\x11\x1d\x1d\x00\x00\x00\x06\x00\x81c\x02\x84-inf\x05\x81a\x02\x01\x01\x81b\x02\x832.5\x04\xff\x0a\x009\x923\x9b\xe1\x1f2=",
	"\x13\x01\x10\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x0011\x00\x00\x00\x13\x00\x02\x01\x00\x01\x01\x01\x81a\x02\x00\x01\x02\x01\x00\x01\x00\x01\x01\x01\x04\x01\x00\x01\x01\x01\x00\x01\x02\x01\x81a\x02\x02\x01\x81b\x02\x81x\x02\x08\x01\xff\x02\x02\x00\x01\x00\x00\x00\x02\x01\x01g\x00\x00\x81\xff\xff\xff\xff\xff\xff\xff\xff\x01\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x02\x01\x01a\x92}\xe5\x9b\xa2\x01\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x0a\x00\x9a\xc8\xa3\x88D2\xbaX",
	"\x05\x02\xc3\x09\x1e\x01mm\xe0\x11\x00\x01mm\x00\x00\x00\x00\x00\x00\x04@\x01a\x00\x00\x00\x00\x00\x00\xf0?\x0a\x00\xea\x02\xc4\xb5f=B\x0e",
}

func dump(s *Source) string {
	if s.IntN(20) == 0 {
		return s.pick("", "x", dumps[0][:10])
	}
	return s.pick(dumps...)
}
