package fsm

import (
	"strconv"

	"github.com/tidwall/redcon"

	"holdfast/fsm/internal/pieces"
	"holdfast/fsm/lua"
)

// reply converts the result of a script to a reply, by the conversion rules in Redis's "Lua API" reference.
func (r *scriptRun) reply(value lua.Value) Reply {
	var b Builder
	r.appendReply(&b, value, 0)
	return b.Reply()
}

const maxReplyDepth = 24 // deepest nesting of tables in a script's reply; less than the depth that package resp can transcode

func (r *scriptRun) appendReply(b *Builder, value lua.Value, depth int) {
	r.vm.Charge(5)
	text, _ := value.(string)
	r.grow(b, len(text))
	switch value := value.(type) {
	case string:
		b.BulkString(value)
	case float64:
		b.Int(int64(lua.ToInt(value)))
	case bool:
		switch {
		case r.resp3:
			b.Bool(value)
		case value:
			b.Int(1)
		default:
			b.Nil()
		}
	case *lua.Table:
		r.vm.Charge(10)
		r.vm.Surcharge(30)
		if depth > maxReplyDepth {
			b.Append(ErrorReply(NewError("ERR", "reached lua stack limit")))
			return
		}
		r.appendTable(b, value, depth)
	default:
		b.Nil()
	}
}

func (r *scriptRun) appendTable(b *Builder, t *lua.Table, depth int) {
	if text, ok := t.Get("err").(string); ok {
		r.appendLine(b, redcon.AppendError, text)
		return
	}
	if text, ok := t.Get("ok").(string); ok {
		r.appendLine(b, redcon.AppendString, text)
		return
	}
	if n, ok := t.Get("double").(float64); ok {
		b.Double(n)
		return
	}
	if m, ok := t.Get("map").(*lua.Table); ok {
		b.Map(r.vm.Count(m))
		m.Each(func(key, value lua.Value) bool {
			r.appendReply(b, key, depth+1)
			r.appendReply(b, value, depth+1)
			return true
		})
		return
	}
	if m, ok := t.Get("set").(*lua.Table); ok {
		b.Set(r.vm.Count(m))
		m.Each(func(key, _ lua.Value) bool {
			r.appendReply(b, key, depth+1)
			return true
		})
		return
	}
	if text, ok := t.Get("big_number").(string); ok {
		r.appendLine(b, appendBigNumber, text) // RESP2 clients get a big number as a bulk string
		return
	}
	if verbatim, ok := t.Get("verbatim_string").(*lua.Table); ok {
		text, _ := verbatim.Get("string").(string)
		r.grow(b, len(text))
		b.Verbatim(text)
		return
	}
	n := 0
	for t.At(n+1) != nil {
		n++
	}
	b.Array(n)
	for i := 1; i <= n; i++ {
		r.appendReply(b, t.At(i), depth+1)
	}
}

// grow reserves room in b for a text of the given length, its RESP header, and the header of the next element, and
// charges the script for the memory. It must be called before anything is written to b: see lua.VM.Grow. It aborts the
// script if the reply becomes too long.
func (r *scriptRun) grow(b *Builder, length int) {
	b.buf = r.vm.Grow(b.buf, length+64)
	if len(b.buf)+length > r.tx.m.requestLimits.scriptReply() {
		// Refusing a reply that is too long needs no check of the cluster version: within the fixed memory limit of
		// version 2, no script can build such a reply.
		panic(refusal{errLongReply})
	}
}

func (r *scriptRun) appendLine(b *Builder, encode func([]byte, string) []byte, text string) {
	r.grow(b, len(text))
	b.buf = encode(b.buf, oneLine(text))
}

func appendBigNumber(buf []byte, digits string) []byte { return appendLine(buf, '(', digits) }

// value converts the first RESP value in reply to a Lua value, and returns the remaining bytes.
func (r *scriptRun) value(reply Reply) (lua.Value, Reply) {
	end := 0
	for reply[end] != '\n' {
		end++
	}
	kind, line, rest := reply[0], string(reply[1:end-1]), reply[end+1:]
	r.vm.Charge(10)
	r.vm.Allocate(16 + end)
	switch kind {
	case '+':
		return tableOf(r.vm, "ok", line), rest
	case '-':
		r.vm.Supplement(errorWork)
		return tableOf(r.vm, "err", line), rest
	case ':':
		number, _ := strconv.ParseInt(line, 10, 64)
		return float64(number), rest
	case ',':
		if !r.resp3 {
			return line, rest
		}
		r.vm.Supplement(lua.NumberSteps(line))
		number, _ := strconv.ParseFloat(line, 64)
		return tableOf(r.vm, "double", number), rest
	case '#':
		switch {
		case r.resp3:
			return line == "t", rest
		case line == "t":
			return 1., rest
		}
		return 0., rest
	case '$', '=':
		n, _ := strconv.Atoi(line)
		if n < 0 {
			return r.null(), rest
		}
		text := rest[:n]
		if kind == '=' {
			text = text[4:]
		}
		r.vm.Allocate(n)
		return pieces.String(text), rest[n+2:]
	case '_':
		return r.null(), rest
	}
	n, _ := strconv.Atoi(line)
	if n < 0 {
		return r.null(), rest
	}
	return r.collection(kind, n, rest)
}

// collection converts the n members of a RESP aggregate, which begin at rest, to a Lua table, and returns the remaining
// bytes. kind is the aggregate's type byte: an array, a set, a map or an array of pairs.
func (r *scriptRun) collection(kind byte, n int, rest Reply) (lua.Value, Reply) {
	t := r.vm.NewTable(0, 0)
	var key, element lua.Value
	switch {
	case (kind == '%' || kind == '&') && r.resp3:
		for range n {
			key, rest = r.value(rest)
			element, rest = r.value(rest)
			r.vm.Set(t, key, element)
		}
		return tableOf(r.vm, "map", t), rest
	case kind == '~' && r.resp3:
		for range n {
			key, rest = r.value(rest)
			r.vm.Set(t, key, true)
		}
		return tableOf(r.vm, "set", t), rest
	case kind == '^' && r.resp3 || kind == '&':
		for i := range n {
			element, rest = r.collection('*', 2, rest)
			r.vm.Set(t, float64(i+1), element)
		}
		return t, rest
	case kind == '%' || kind == '^':
		n *= 2
	}
	for i := range n {
		element, rest = r.value(rest)
		r.vm.Set(t, float64(i+1), element)
	}
	return t, rest
}

func (r *scriptRun) null() lua.Value {
	if r.resp3 {
		return nil
	}
	return false
}

func tableOf(vm *lua.VM, name string, value lua.Value) *lua.Table {
	t := vm.NewTable(0, 1)
	vm.Set(t, name, value)
	return t
}
