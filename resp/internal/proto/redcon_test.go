package proto

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/tidwall/redcon"

	"holdfast/fsm"
)

var errPanic = errors.New("panic")

// readWithRedcon parses one command with redcon, and turns a panic into errPanic.
func readWithRedcon(data []byte) (err error) {
	defer func() {
		if recover() != nil {
			err = errPanic
		}
	}()
	_, _, _, _, err = redcon.ReadNextCommand(data, nil)
	return err
}

// Parser rejects what Redis rejects, where redcon accepts it, waits for more or panics. If a new release of redcon
// fails this test, reconsider the decision in docs/internals/architecture.md.
func TestRedconStrictness(t *testing.T) {
	for _, test := range []struct {
		name, data string
		redcon     error
	}{
		{"a negative length", "*1\r\n$-2\r\nab\r\n", errPanic},
		{"a length that overflows", "*1\r\n$9223372036854775807\r\nab\r\n", errPanic},
		{"a length with a plus sign", "*1\r\n$+2\r\nab\r\n", nil},
		{"a count with a leading zero", "*01\r\n$2\r\nab\r\n", nil},
		{"an argument of a terabyte", "*1\r\n$1000000000000\r\n", nil},
		{"a billion arguments", "*1000000000\r\n", nil},
		{"an inline command without an end", strings.Repeat("x", 1<<17), nil},
	} {
		if _, _, err := testParser().Next([]byte(test.data), nil); err == nil {
			t.Errorf("%s: Parser accepts it", test.name)
		}
		if err := readWithRedcon([]byte(test.data)); err != test.redcon {
			t.Errorf("%s: redcon returns %v, want %v", test.name, err, test.redcon)
		}
	}
}

// BenchmarkRedconParse parses one command that arrives in reads of at most the given size.
func BenchmarkRedconParse(b *testing.B) {
	for _, test := range []struct {
		name string
		args []string
		read int
	}{
		{"get", []string{"GET", "sess:0123456789abcdef"}, 4096},
		{"set", []string{"SET", "sess:0123456789abcdef", strings.Repeat("v", 400), "EX", "1800"}, 4096},
		{"1MB-in-4KB-reads", append([]string{"RPUSH", "list"}, slices.Repeat([]string{strings.Repeat("v", 100)}, 10_000)...), 4096},
	} {
		data := []byte(command(test.args...))
		run := func(name string, parse func(buf []byte, args [][]byte) [][]byte) {
			b.Run(test.name+"/"+name, func(b *testing.B) {
				args := make([][]byte, 0, len(test.args))
				for b.Loop() {
					for end := 0; end < len(data); {
						end = min(end+test.read, len(data))
						args = parse(data[:end], args[:0])
					}
				}
				if len(args) != len(test.args) {
					b.Fatalf("got %d arguments, want %d", len(args), len(test.args))
				}
			})
		}
		p := &Parser{MaxBulk: 1 << 20, MaxArgs: 1 << 20, MaxInline: 1 << 16}
		run("holdfast", func(buf []byte, args [][]byte) [][]byte {
			_, args, _ = p.Next(buf, args)
			return args
		})
		run("redcon", func(buf []byte, args [][]byte) [][]byte {
			_, args, _, _, _ = redcon.ReadNextCommand(buf, args)
			return args
		})
	}
}

// BenchmarkRedconReply builds one reply in new memory, as a command's handler does.
func BenchmarkRedconReply(b *testing.B) {
	value := []byte(strings.Repeat("v", 400))
	for _, test := range []struct {
		name  string
		build func() []byte
	}{
		{"int/holdfast", func() []byte { return fsm.Int(1800) }},
		{"int/redcon", func() []byte { return redcon.AppendInt(make([]byte, 0, 24), 1800) }},
		{"bulk/holdfast", func() []byte { return fsm.Bulk(value) }},
		{"bulk/redcon", func() []byte { return redcon.AppendBulk(make([]byte, 0, len(value)+16), value) }},
		{"array/holdfast", func() []byte {
			var out fsm.Builder
			out.Array(20)
			for range 20 {
				out.Bulk(value[:16])
			}
			return out.Reply()
		}},
		{"array/redcon", func() []byte {
			out := redcon.AppendArray(nil, 20)
			for range 20 {
				out = redcon.AppendBulk(out, value[:16])
			}
			return out
		}},
	} {
		b.Run(test.name, func(b *testing.B) {
			for b.Loop() {
				test.build()
			}
		})
	}
}
