package transfer

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"holdfast/fsm"
	"holdfast/internal/keytext"
)

// maxArgument is the maximum length of a string in Redis, in bytes.
const maxArgument = 512 << 20

// readCommand reads one command, an array of bulk strings, from an append-only file. It returns nil for an annotation
// line, io.EOF if the file ends between commands, and io.ErrUnexpectedEOF if it ends inside a command.
func readCommand(in *bufio.Reader) (args [][]byte, err error) {
	switch first, err := in.Peek(1); {
	case err != nil:
		return nil, err
	case first[0] == '#':
		_, err := readLine(in)
		return nil, err
	}
	count, err := readLength(in, '*')
	if err == nil && count == 0 {
		err = errors.New("an empty command")
	}
	for err == nil && len(args) < count {
		var arg []byte
		arg, err = readArgument(in)
		args = append(args, arg)
	}
	return args, err
}

func readArgument(in *bufio.Reader) (arg []byte, err error) {
	length, err := readLength(in, '$')
	if err != nil {
		return nil, err
	}
	if length > maxArgument {
		return nil, fmt.Errorf("an argument of %d bytes, above the limit of %d MiB", length, maxArgument>>20)
	}
	for len(arg) < length+2 { // grow the buffer only as data arrives, because a damaged length could be huge
		part := min(length+2-len(arg), max(len(arg), 1<<16))
		arg = slices.Grow(arg, part)[:len(arg)+part]
		if _, err := io.ReadFull(in, arg[len(arg)-part:]); err != nil {
			return nil, unexpected(err)
		}
	}
	if !bytes.HasSuffix(arg, []byte("\r\n")) {
		return nil, fmt.Errorf("an argument does not end after its %d bytes: %s", length, aofDamaged)
	}
	return arg[:length], nil
}

const aofDamaged = "the AOF is damaged (see redis-check-aof)"

// readLength reads a RESP length line, such as "*3" or "$5", which must begin with marker.
func readLength(in *bufio.Reader, marker byte) (int, error) {
	if first, err := in.Peek(1); err == nil && first[0] != marker {
		return 0, fmt.Errorf("want %q, found %s: %s", marker, excerpt(in), aofDamaged)
	}
	line, err := readLine(in)
	_, afterCR, _ := bytes.Cut(line, []byte("\r"))
	bareCR := len(afterCR) > 0 && afterCR[0] != '\n'
	bareLF := err == nil && len(afterCR) == 0
	if bareCR || bareLF {
		return 0, errors.New("a line does not end in CRLF: the AOF was copied as text")
	}
	if err != nil {
		return 0, err
	}
	digits := line[1 : len(line)-2]
	n, err := strconv.ParseUint(string(digits), 10, 31)
	if err != nil {
		return 0, fmt.Errorf("%.20q is not a length below 2 GiB: %s", keytext.Words(string(digits)), aofDamaged)
	}
	return int(n), nil
}

func readLine(in *bufio.Reader) ([]byte, error) {
	line, err := in.ReadSlice('\n')
	if err == bufio.ErrBufferFull {
		err = fmt.Errorf("a line above the limit of %d KiB: %s", in.Size()>>10, aofDamaged)
	}
	return line, unexpected(err)
}

func unexpected(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}

// translate converts a command from an append-only file into a Holdfast command with the same effect on the keys, or
// returns nil if the command does not affect keys. It drops the state that streams keep for idempotent producers
// (IDMP), as the import of an RDB file does. The stream options DELREF and ACKED have no counterpart, so commands that
// use them are returned unchanged, and fail.
func translate(args [][]byte) [][]byte {
	as := func(name string, rest ...[][]byte) [][]byte {
		return append([][]byte{[]byte(name)}, slices.Concat(rest...)...)
	}
	switch strings.ToUpper(string(args[0])) {
	case "PUBLISH", "SPUBLISH", "PING", "XCFGSET", "XIDMPRECORD":
		return nil
	case "RESTORE", "RESTORE-ASKING":
		if len(args) > 2 && bytes.HasPrefix(args[2], []byte("-")) {
			// Skip a RESTORE whose TTL has overflowed to a negative number. Redis cannot replay it either.
			return nil
		}
		args = as("RESTORE", args[1:])
	case "HPEXPIREAT":
		limitFieldDeadline(args, 2)
	case "HSETEX":
		for i := 2; i < len(args) && !is(args[i], "FIELDS"); i++ {
			if is(args[i], "PXAT") {
				limitFieldDeadline(args, i+1)
			}
		}
	case "XADD", "XTRIM":
		args = withoutRedundantStreamOptions(args)
	case "XDELEX":
		if ids, ok := keptIDs(args, 2); ok {
			args = as("XDEL", args[1:2], ids)
		}
	case "XACKDEL":
		if ids, ok := keptIDs(args, 3); ok {
			args = as("EVAL", [][]byte{[]byte(ackAndDelete), []byte("1")}, args[1:3], ids)
		}
	}
	return args
}

// ackAndDelete is a Lua script that emulates XACKDEL, which deletes only the entries that are pending in the group.
const ackAndDelete = `for i = 2, #ARGV do
	if redis.call('XACK', KEYS[1], ARGV[1], ARGV[i]) == 1 then redis.call('XDEL', KEYS[1], ARGV[i]) end
end`

// limitFieldDeadline caps the hash field deadline in args[at] at the maximum that Redis and Holdfast accept. Valkey has
// no such limit.
func limitFieldDeadline(args [][]byte, at int) {
	if at >= len(args) {
		return
	}
	if deadline, ok := fsm.ParseInt(args[at]); ok {
		args[at] = strconv.AppendInt(nil, min(deadline, int64(fsm.MaxFieldDeadline)), 10)
	}
}

// keptIDs parses the arguments "[KEEPREF] IDS count id ..." of XDELEX or XACKDEL, which begin at args[at], and returns
// the stream ids. ok is false if the arguments have any other form.
func keptIDs(args [][]byte, at int) (ids [][]byte, ok bool) {
	if at < len(args) && is(args[at], "KEEPREF") {
		at++
	}
	if at+2 >= len(args) || !is(args[at], "IDS") || string(args[at+1]) != strconv.Itoa(len(args)-at-2) {
		return nil, false
	}
	return args[at+2:], true
}

// withoutRedundantStreamOptions removes from an XADD or XTRIM the options that the replay does not need: KEEPREF, which is the
// default; IDMP and IDMPAUTO; and LIMIT, which Redis leaves in the logged command when it rewrites an approximate
// threshold to an exact one.
func withoutRedundantStreamOptions(args [][]byte) [][]byte {
	for i := 2; i < len(args); {
		switch strings.ToUpper(string(args[i])) {
		case "KEEPREF":
			args = slices.Delete(args, i, i+1)
		case "IDMPAUTO", "LIMIT":
			args = slices.Delete(args, i, min(i+2, len(args)))
		case "IDMP":
			args = slices.Delete(args, i, min(i+3, len(args)))
		case "NOMKSTREAM":
			i++
		case "MAXLEN", "MINID":
			i += 2
			if i <= len(args) && (is(args[i-1], "=") || is(args[i-1], "~")) {
				i++
			}
		default:
			return args
		}
	}
	return args
}
