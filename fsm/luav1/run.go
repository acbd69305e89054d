package luav1

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// The limits of a script. They count instructions and bytes instead of time, so that every node stops a script at the
// same instruction.
const (
	maxInstructions = 5_000_000
	maxMemory       = 64 << 20 // total bytes of the strings that a script creates
)

// Host runs the Redis commands that a script calls.
type Host interface {
	// Call runs a command and returns its encoded reply, which may be an error reply.
	Call(args [][]byte) []byte

	// Allows reports whether the client may run a command, and whether that command exists.
	Allows(args [][]byte) (allowed, known bool)
}

// vm is a sandboxed gopher-lua state, which is reused to run scripts one at a time.
type vm struct {
	state *lua.LState
	// globals holds the global variables. A script reads them through an empty, read-only proxy table, so that it
	// leaves nothing behind for the next script.
	globals   *lua.LTable
	protected map[*lua.LTable]bool
	run       *scriptRun
}

// scriptRun is one run of a script.
type scriptRun struct {
	host  Host
	hash  string
	resp3 bool // the script has selected RESP3 with redis.setresp(3)
	rand  scriptRand
	meter
}

// meter counts a script's instructions and memory. It serves as the context of the Lua state, because gopher-lua calls
// the context's Done method before every instruction.
type meter struct {
	context.Context
	steps, memory int64
	exceeded      error
}

// LimitError describes the limit that a script has exceeded.
type LimitError string

func (e LimitError) Error() string {
	return "Script exceeded the limit of " + string(e) + " and was undone"
}

var closed = func() chan struct{} { c := make(chan struct{}); close(c); return c }()

func (m *meter) Done() <-chan struct{} {
	m.steps++
	if m.steps > maxInstructions && m.exceeded == nil {
		m.exceeded = LimitError(fmt.Sprintf("%d instructions", maxInstructions))
	}
	if m.exceeded != nil {
		return closed
	}
	return nil
}

func (m *meter) Err() error { return m.exceeded }

// charge adds steps to the script's instruction count, for work that a library function does within a single
// instruction.
func (m *meter) charge(steps int) { m.steps += int64(steps) }

// allocate counts the bytes of a new string, and aborts the script if they exceed its memory limit.
func (m *meter) allocate(l *lua.LState, bytes int) {
	m.memory += int64(bytes)
	m.charge(bytes / 64)
	if m.memory > maxMemory {
		if m.exceeded == nil {
			m.exceeded = LimitError(fmt.Sprintf("%d bytes of memory", maxMemory))
		}
		l.RaiseError("%s", m.exceeded.Error())
	}
}

// Run runs a script, and returns its reply and the number of its instructions. After a LimitError, the caller must undo
// what the script has changed.
func (e *Engine) Run(p *Program, host Host, keys, args [][]byte) (reply []byte, steps int, err error) {
	v := e.idle
	e.idle = nil
	if v == nil {
		v = newVM()
	}
	run := &scriptRun{host: host, hash: p.hash}
	run.meter.Context = context.Background()
	run.rand.seed(0)
	v.run = run
	v.state.SetContext(&run.meter)
	reply, err = v.call(p, keys, args)
	if run.exceeded != nil { // a script that exceeded a limit may leave the interpreter in any state, so it is not reused
		return nil, int(run.steps), fmt.Errorf("%w script: %s", run.exceeded, p.hash)
	}
	v.run, e.idle = nil, v
	return reply, int(run.steps), err
}

func (v *vm) call(p *Program, keys, args [][]byte) (reply []byte, err error) {
	l := v.state
	defer l.SetTop(0)
	v.globals.RawSetString("KEYS", stringTable(l, keys))
	v.globals.RawSetString("ARGV", stringTable(l, args))
	line := 0
	handler := l.NewFunction(func(l *lua.LState) int {
		line = lineOf(l)
		return 1
	})
	l.Push(l.NewFunctionFromProto(p.proto))
	if err := l.PCall(0, 1, handler); err != nil {
		return nil, v.scriptError(err, line)
	}
	return v.reply(l.Get(-1)), nil
}

func stringTable(l *lua.LState, values [][]byte) *lua.LTable {
	t := l.CreateTable(len(values), 0)
	for i, value := range values {
		t.RawSetInt(i+1, lua.LString(value))
	}
	return t
}

var (
	position  = regexp.MustCompile(`^` + chunkName + `:(\d+):`)
	whereLine = regexp.MustCompile(`^[^:]*:(\d+):`)
)

// lineOf returns the line of the script that is currently running, or 0 if it is unknown.
func lineOf(l *lua.LState) int {
	for level := 0; level < 4; level++ {
		if found := whereLine.FindStringSubmatch(l.Where(level)); found != nil {
			n, _ := strconv.Atoi(found[1])
			return n
		}
	}
	return 0
}

// scriptError converts an uncaught Lua error to the error for the client, which names the script's hash and the line as
// Redis does.
func (v *vm) scriptError(err error, line int) error {
	code, text := "ERR", err.Error()
	if raised, ok := err.(*lua.ApiError); ok {
		switch object := raised.Object.(type) {
		case *lua.LTable:
			text = lua.LVAsString(object.RawGetString("err"))
			code, text, _ = strings.Cut(text, " ")
			if n, ok := object.RawGetString("line").(lua.LNumber); ok {
				line = int(n)
			}
		case lua.LString:
			text = string(object)
		default:
			if raised.Object != nil {
				text = lua.LVAsString(raised.Object)
			}
		}
	}
	if found := position.FindStringSubmatch(text); found != nil {
		line, _ = strconv.Atoi(found[1])
	}
	return newError(code, fmt.Sprintf("%s script: %s, on @%s:%d.", text, v.run.hash, chunkName, max(line, 1)))
}

// scriptRand is the state of math.random: the 48-bit generator of C's drand48, as in Redis. Each run starts with the
// seed 0.
type scriptRand uint64

func (r *scriptRand) seed(n uint32) { *r = scriptRand(uint64(n)<<16 | 0x330e) }

func (r *scriptRand) next() int32 {
	*r = (*r*0x5deece66d + 0xb) & (1<<48 - 1)
	return int32(*r >> 17)
}
