package fsm

import (
	"slices"

	"holdfast/fsm/wire"
)

// IsQuick reports whether the time to apply the section is bounded by its length, so that further requests can be sent
// before its cost is known. A section with a script, a SORT or a blocking command is not quick.
func (s Section) IsQuick() bool { return s.hasOnly((*Command).isQuick) }

// IsQuickButForScripts is like IsQuick, but lets scripts count as quick, which most are: see BehindScripts.
func (s Section) IsQuickButForScripts() bool {
	return s.hasOnly(func(c *Command) bool { return c.isQuick() || c.runsScript() })
}

func (s Section) hasOnly(quick func(*Command) bool) bool {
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
			if err != nil || !quick(cmd) {
				return false
			}
		}
	}
	return true
}

func (c *Command) isQuick() bool { return c.Flags&Fast != 0 || quickCommands[c.Name] }

// quickCommands are the commands, typical of session stores, that count as quick although they lack the flag Fast.
var quickCommands = map[string]bool{"SET": true, "SETEX": true, "PSETEX": true, "MSET": true, "DEL": true, "RENAME": true, "SEEN": true, "USED": true}

// runsScript reports whether the command is EVAL, FCALL or one of their variants.
func (c *Command) runsScript() bool { return c.Group == "scripting" && c.Keys.NumKeys != 0 }

func (r *Request) runsScript() bool {
	return slices.ContainsFunc(r.Calls, func(call Call) bool {
		cmd, err := Lookup(call.Args)
		return err == nil && cmd.runsScript()
	})
}

// BehindScripts is the marker section of an entry that was proposed while an entry with scripts was still in flight. It
// comes first in the entry, and needs VersionScriptOverlap.
//
// Most scripts are locks and rate limiters, and waiting for each would cost every client a round trip. But a script's
// source does not tell its cost, which may depend on arguments and data. The leader therefore assumes that scripts are
// quick, and the state machine limits the harm if they are not:
//
//  1. An entry whose scripts together exceed maxQuickScriptWork is slow.
//  2. In the marked entries that directly follow a slow one, each script is deferred with the rest of its batch. Of the
//     entries that are in flight together, at most one therefore runs slow scripts.
//  3. An unmarked entry ends that, because its leader has seen the slow entry: see Machine.HasSlowScripts.
//
// TestScriptsBehindSlowOnes guards this.
var BehindScripts = Section{LowWater: 4}

// maxQuickScriptWork is about 3 ms, so that a full window of entries below it takes no longer than one full entry.
const maxQuickScriptWork = maxEntryWork / 16

// HasSlowScripts reports whether the scripts of the next entry are deferred if it has the marker BehindScripts.
func (m *Machine) HasSlowScripts() bool { return m.progress.slowScripts.Load() }

// noteSlowScripts updates state.slowScripts at the end of an entry of requests.
func (tx *Tx) noteSlowScripts() {
	switch {
	case tx.entryScriptWork > maxQuickScriptWork && tx.since(VersionScriptOverlap):
		tx.m.slowScripts = tx.m.index
	case !tx.defersScripts:
		tx.m.slowScripts = 0
	}
}
