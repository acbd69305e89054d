package fsm

import "holdfast/fsm/wire"

// IsQuick reports whether the time to apply the section is bounded by its length, so that further requests can be sent
// before its cost is known. A section with a script, a SORT or a blocking command is not quick.
func (s Section) IsQuick() bool {
	d, memory := wire.Decoder{Buf: s.Requests}, scratch{}
	for range s.Count {
		memory.calls, memory.args = memory.calls[:0], memory.args[:0]
		_, request := decodeRequest(&d, &memory)
		if d.Err != nil || request.Stage.Number != 0 {
			return false
		}
		if request.Behind != 0 {
			continue // a request in a chain needs no check, because the state machine defers it unless it is quick: see breaksChain
		}
		for _, call := range request.Calls {
			cmd, err := Lookup(call.Args)
			if err != nil || !cmd.isQuick() {
				return false
			}
		}
	}
	return true
}

func (c *Command) isQuick() bool { return c.Flags&Fast != 0 || quickCommands[c.Name] }

// quickCommands are the commands, typical of session stores, that count as quick although they lack the flag Fast.
var quickCommands = map[string]bool{"SET": true, "SETEX": true, "PSETEX": true, "MSET": true, "DEL": true, "RENAME": true, "SEEN": true, "USED": true}
