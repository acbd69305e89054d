package fsm

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"holdfast/fsm/internal/pieces"
)

// scriptReplyAt returns the reply to a script in an entry of a version.
func scriptReplyAt(version Version, script, argument string) Reply {
	m := New()
	m.Apply(1, AppendRegistration(nil, 1000, "n1", 1, 0))
	call := Call{Args: [][]byte{[]byte("EVAL"), []byte(script), []byte("0"), []byte(argument)}}
	section := Section{Incarnation: 1, Count: 1, Requests: AppendRequest(nil, 1, Request{Calls: []Call{call}})}
	return m.Apply(2, Stamp(AppendEntry(nil, 1000, 1, []Section{section}), version))[0].Reply
}

// Replies are part of the replicated state, so no release of redcon may change a byte of them.
func TestReplyBytes(t *testing.T) {
	check := func(got Reply, format string, args ...any) {
		t.Helper()
		if want := fmt.Sprintf(format, args...); string(got) != want {
			t.Fatalf("got %d bytes, %.200q, want %d, %.200q", len(got), got, len(want), want)
		}
	}
	check(OK, "+OK\r\n")
	check(Nil, "$-1\r\n")
	check(NilArray, "*-1\r\n")
	check(EmptyArray, "*0\r\n")

	dice := rand.New(rand.NewPCG(1, 2))
	lengths := append(dice.Perm(200), pieces.Size-bulkFraming, pieces.Size, pieces.Size+1, 2*pieces.Size+1)
	for _, length := range lengths {
		const alphabet = "\r\n \x00\xff\xc3\xa9%$a"
		text := make([]byte, length)
		for i := range text {
			text[i] = alphabet[dice.IntN(len(alphabet))]
		}
		line := strings.NewReplacer("\r", " ", "\n", " ").Replace(string(text))
		bulk := fmt.Sprintf("$%d\r\n%s\r\n", length, text)
		n := int64(dice.Uint64()) >> dice.IntN(64)

		check(Int(n), ":%d\r\n", n)
		check(Int(int64(length)), ":%d\r\n", length)
		check(Bulk(text), "%s", bulk)
		check(BulkString(string(text)), "%s", bulk)
		check(Status(line), "+%s\r\n", line)
		check(ErrorReply(errors.New(string(text))), "-ERR %s\r\n", line)
		check(ErrorReply(NewError(string(text), string(text))), "-%s %s\r\n", text, line)

		var b Builder
		b.Array(length)
		b.Bulk(text)
		b.Int(n)
		b.BulkString(string(text))
		b.Status(line)
		b.Nil()
		b.NilArray()
		check(b.Reply(), "*%d\r\n%s:%d\r\n%s+%s\r\n$-1\r\n*-1\r\n", length, bulk, n, bulk, line)

		const script = "local s = ARGV[1] return {s, -#s, {ok=s}, {err=s}, {big_number=s}, true, false}"
		for _, version := range []Version{Version1, LatestVersion} {
			got := scriptReplyAt(version, script, string(text))
			check(got, "*7\r\n%s:%d\r\n+%s\r\n-%s\r\n(%s\r\n:1\r\n$-1\r\n", bulk, -length, line, line, line)
		}
	}
}

// A line break in an error would make the rest of it pass for the replies to later commands.
func TestRaisedErrorIsOneReply(t *testing.T) {
	const raised = "A\r\n+OK\r\n-B text"
	for version, want := range map[Version]string{oneLineCodes - 1: "-" + raised, oneLineCodes: "-A  +OK  -B text"} {
		if got := scriptReplyAt(version, "error({err=ARGV[1]})", raised); !strings.HasPrefix(string(got), want) {
			t.Errorf("version %d: got %q, want it to begin with %q", version, got, want)
		}
	}
}

func TestReplyAllocations(t *testing.T) {
	short, long := make([]byte, 300), make([]byte, 2*pieces.Size)
	var memory ReplyMemory
	for _, test := range []struct {
		name  string
		build func() Reply
		most  float64
	}{
		{"an integer", func() Reply { return Int(1800) }, 1},
		{"a status", func() Reply { return Status("string") }, 1},
		{"an error", func() Reply { return ErrorReply(ErrWrongType) }, 2},
		{"a short value", func() Reply { return Bulk(short) }, 1},
		{"a long value", func() Reply { return Bulk(long) }, 1},
		{"a value in reused memory", func() Reply { memory.Reset(); return memory.bulk(short) }, 0},
	} {
		if got := testing.AllocsPerRun(100, func() { test.build() }); got > test.most {
			t.Errorf("%s takes %v allocations, want %v at most", test.name, got, test.most)
		}
	}
}
