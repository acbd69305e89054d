package transfer

import (
	"fmt"
	"slices"
	"strings"
)

// Item is a key with its value, or a library of functions.
type Item struct {
	DB       int
	Key      []byte
	Value    []byte
	Dump     bool   // Value is a payload for RESTORE; if false, it is a string
	Library  bool   // Value is the source of a library, and Key its name
	Deadline int64  // Unix milliseconds; 0 means never
	Record   []byte // see fsm.DumpedKey
}

// Source reads keys from another store.
type Source interface {
	// Next returns the next item, or io.EOF after the last one. The error *Skip says that one
	// item was left out; the next call continues after it. Any other error ends the source.
	Next() (Item, error)

	// Progress returns how much Next has read, and the total, both in the same unit. An unknown total is -1.
	Progress() (done, total int64)

	Close() error
}

// noter is a Source with remarks that are no failures: what it did not read, and what it had to assume.
type noter interface {
	// notes may be called once Next has reached the end.
	notes() []string
}

// some lists the first few names for a message.
func some(names []string) string {
	const few = 5
	if len(names) > few {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:few], ", "), len(names)-few)
	}
	return strings.Join(names, ", ")
}

// Skip says why an item is left out.
type Skip struct {
	Name   string // of the item: a file, a key, or a position in a file
	Reason string // one of the constants below; the summary counts by reason
	Err    error  // details; may be nil
}

func (s *Skip) Error() string {
	if s.Err == nil {
		return fmt.Sprintf("%s: %s", s.Name, s.Reason)
	}
	return fmt.Sprintf("%s: %s: %v", s.Name, s.Reason, s.Err)
}

// Reasons of several sources.
const (
	Expired    = "expired"
	Encrypted  = "encrypted"
	Unreadable = "unreadable"
)

// Reasons of the target.
const (
	present = "there already"
	Fenced  = "dropped by a fence, since the session has ended"
	blocked = "dropped by a block of the user"
	refused = "refused by the cluster"
	tooLong = "too long for a command"
)

// expected reports whether an import leaves such items out by design. Others need the user's
// attention.
func expected(reason string) bool {
	return slices.Contains([]string{Expired, present, Fenced, blocked, Foreign, Superseded}, reason)
}
