package fsm

import "holdfast/fsm/lua"

// ScriptWrites reports whether an EVAL, EVALSHA or FCALL command line may write. That is true unless the script or
// function is known to have the flag no-writes. It is safe for concurrent use.
func (m *Machine) ScriptWrites(args [][]byte) bool {
	var source string
	switch {
	case is(args[0], "FCALL"):
		f := m.functions.Load().find(args[1])
		return f == nil || f.flags&lua.NoWrites == 0
	case is(args[0], "EVAL"):
		source = string(args[1])
	default:
		m.mu.RLock()
		if known := m.scripts.get(string(args[1])); known != nil {
			source = known.source
		}
		m.mu.RUnlock()
	}
	flags, err := m.programs.Check(scriptHash([]byte(source)), source)
	return err != nil || flags&lua.NoWrites == 0
}
