package fsm

import (
	"bytes"
	"slices"

	"holdfast/fsm/wire"
)

// TimeOf returns the timestamp that the leader has given an entry.
func TimeOf(entry []byte) Millis {
	d := wire.Decoder{Buf: entry}
	d.Fixed(2)
	return Millis(d.Uint())
}

// Probe returns a write for health checks. The write is refused at maxmemory but never changes anything: its options
// contradict each other, and the state machine parses them only after it has checked the memory limit. It behaves the
// same in all releases.
func Probe() Call { return Call{Args: bytes.Fields([]byte("SET holdfast:health 1 NX XX"))} }

// IsHousekeeping reports whether an entry holds only the cluster's own upkeep. Even an idle cluster produces such
// entries: they reap keys, keep nodes and agents registered, record reads for eviction and probe the cluster's health.
// It returns false for a client's write, and for the internal command SEEN, which extends sessions that were read.
func IsHousekeeping(entry []byte) bool {
	d := wire.Decoder{Buf: entry}
	d.Byte()
	if d.Byte() != requestsEntry {
		return true
	}
	d.Uint()
	d.Fixed(8)
	var memory scratch
	for range d.Count() {
		s := Section{Incarnation: d.Uint(), LowWater: d.Uint(), Count: int(d.Uint()), Requests: d.Bytes()}
		for requests := (wire.Decoder{Buf: s.Requests}); requests.Left() > 0; {
			_, r := decodeRequest(&requests, &memory)
			if requests.Err != nil || r.Multi || !isHousekeeping(r.Calls[0].Args) {
				return false
			}
		}
	}
	return true
}

func isHousekeeping(args [][]byte) bool {
	switch {
	case is(args[0], "CONFIG"):
		return len(args) == 4 && string(args[2]) != MigrationSetting && !inBackup(settingAux, string(args[2]))
	case is(args[0], "SET"):
		return len(args) == 5 && slices.EqualFunc(args, Probe().Args, bytes.Equal)
	}
	// The internal command SEEN, which records reads of sessions, is not housekeeping, because it extends those
	// sessions.
	return is(args[0], "USED") || is(args[0], "UNAWAIT") || is(args[0], receivedName) || is(args[0], "UNWATCH") || is(args[0], "REFUSE")
}
