package luav1

import (
	"crypto/sha1"
	"fmt"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// redisCall returns the implementation of redis.call or, if protected is set, of redis.pcall, which returns an error
// instead of raising it.
func (v *vm) redisCall(protected bool) lua.LGFunction {
	return func(l *lua.LState) int {
		reply := v.command(l)
		v.run.charge(50 + len(reply)/16)
		value, _ := v.value(reply)
		if reply[0] == '-' {
			table := value.(*lua.LTable)
			if !protected {
				table.RawSetString("line", lua.LNumber(lineOf(l)))
				l.Error(table, 1)
			}
		}
		l.Push(value)
		return 1
	}
}

// command runs the Redis command whose arguments are on l's stack, and returns its encoded reply.
func (v *vm) command(l *lua.LState) []byte {
	if l.GetTop() == 0 {
		return errorReply("ERR Please specify at least one argument for this redis lib call")
	}
	args := make([][]byte, l.GetTop())
	for i := range args {
		switch arg := l.Get(i + 1).(type) {
		case lua.LString:
			args[i] = []byte(arg)
		case lua.LNumber:
			args[i] = []byte(formatArgument(float64(arg)))
		default:
			return errorReply("ERR Lua redis lib command arguments must be strings or integers")
		}
	}
	return v.run.host.Call(args)
}

func (v *vm) redisFunctions() map[string]lua.LGFunction {
	single := func(name string) lua.LGFunction { // implements redis.error_reply ("err") or redis.status_reply ("ok")
		return func(l *lua.LState) int {
			s, ok := l.Get(1).(lua.LString)
			if !ok || l.GetTop() != 1 {
				l.Push(tableOf(l, "err", lua.LString("ERR wrong number or type of arguments")))
				return 1
			}
			if name == "err" && !strings.HasPrefix(string(s), "-") && !strings.Contains(string(s), " ") {
				s = "ERR " + s
			}
			l.Push(tableOf(l, name, lua.LString(strings.TrimPrefix(string(s), "-"))))
			return 1
		}
	}
	raise := func(l *lua.LState, text string) int {
		table := tableOf(l, "err", lua.LString("ERR "+text))
		table.RawSetString("line", lua.LNumber(lineOf(l)))
		l.Error(table, 1)
		return 0
	}
	return map[string]lua.LGFunction{
		"call": v.redisCall(false), "pcall": v.redisCall(true),
		"error_reply": single("err"), "status_reply": single("ok"),
		"sha1hex": func(l *lua.LState) int {
			if l.GetTop() != 1 {
				return raise(l, "wrong number of arguments")
			}
			s, _ := text(l.Get(1))
			v.run.charge(len(s) / 16)
			l.Push(lua.LString(fmt.Sprintf("%x", sha1.Sum([]byte(s)))))
			return 1
		},
		"log": func(l *lua.LState) int { // only validates its arguments, because the state machine writes no log messages
			if l.GetTop() < 2 {
				return raise(l, "redis.log() requires two arguments or more.")
			}
			level, ok := l.Get(1).(lua.LNumber)
			if !ok {
				return raise(l, "First argument must be a number (log level).")
			}
			if level < 0 || level > 3 {
				return raise(l, "Invalid debug level.")
			}
			return 0
		},
		"setresp": func(l *lua.LState) int {
			n, ok := l.Get(1).(lua.LNumber)
			switch {
			case l.GetTop() != 1:
				return raise(l, "redis.setresp() requires one argument.")
			case !ok || n != 2 && n != 3:
				return raise(l, "RESP version must be 2 or 3.")
			}
			v.run.resp3 = n == 3
			return 0
		},
		"replicate_commands": func(l *lua.LState) int { l.Push(lua.LTrue); return 1 },
		"set_repl":           func(l *lua.LState) int { return 0 },
		"breakpoint":         func(l *lua.LState) int { l.Push(lua.LFalse); return 1 },
		"debug":              func(l *lua.LState) int { return 0 },
		"acl_check_cmd": func(l *lua.LState) int {
			var args [][]byte
			for i := 1; i <= l.GetTop(); i++ {
				s, ok := text(l.Get(i))
				if !ok {
					return raise(l, "redis.acl_check_cmd() requires all arguments to be strings or integers")
				}
				args = append(args, []byte(s))
			}
			if len(args) == 0 {
				return raise(l, "Please specify at least one argument for this redis.acl_check_cmd() call")
			}
			allowed, known := v.run.host.Allows(args)
			if !known {
				return raise(l, "Invalid command passed to redis.acl_check_cmd()")
			}
			l.Push(lua.LBool(allowed))
			return 1
		},
	}
}

func (v *vm) redisConstants(t *lua.LTable) {
	for name, value := range map[string]int{"LOG_DEBUG": 0, "LOG_VERBOSE": 1, "LOG_NOTICE": 2, "LOG_WARNING": 3,
		"REPL_NONE": 0, "REPL_AOF": 1, "REPL_SLAVE": 2, "REPL_REPLICA": 2, "REPL_ALL": 3} {
		t.RawSetString(name, lua.LNumber(value))
	}
	t.RawSetString("REDIS_VERSION", lua.LString("7.2.4"))
	t.RawSetString("REDIS_VERSION_NUM", lua.LNumber(0x070204))
}
