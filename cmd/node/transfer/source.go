package transfer

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"holdfast/cmd/node/internal/keycopy"
	"holdfast/internal/keytext"
)

// Item is one thing to import: a key with its value, or a function library.
type Item struct {
	DB       int
	Key      []byte
	Value    []byte
	Dump     bool   // Value is a payload for RESTORE; if false, Value is a plain string
	Library  bool   // Value is the source code of a function library, and Key is its name
	Deadline int64  // expiry time in Unix milliseconds; 0 means never
	Record   []byte // the key's session index record; set only when the import undoes a flush: see fsm.DumpedKey
}

// Source reads keys from another store.
type Source interface {
	// Next returns the next item, or io.EOF after the last item. An error of type *Skip means that one item was left
	// out, and the next call continues after it. Any other error ends the source.
	Next() (Item, error)

	// Progress returns how much Next has read, and the total, both in the same unit. An unknown total is -1.
	Progress() (done, total int64)

	Close() error
}

// noter is implemented by a Source that has remarks which are not failures, such as what it did not read or had to
// assume.
type noter interface {
	// notes returns the source's remarks. They are complete once Next has returned io.EOF.
	notes() []string
}

// some joins the first few names for a message, and says how many more there are.
func some(names []string) string {
	const few = 5
	if len(names) > few {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:few], ", "), len(names)-few)
	}
	return strings.Join(names, ", ")
}

// someFiles is some for the names of files that the user has not named, which may be the sessions of a file store.
func someFiles(names []string) string {
	var shown []string
	for _, name := range names {
		quoted := strconv.Quote(keytext.Words(name))
		shown = append(shown, quoted[1:len(quoted)-1])
	}
	return some(shown)
}

// Skip is the error for one item that an import leaves out.
type Skip struct {
	Name   string // identifies the item without a session id: a key or a file name as keytext prints it, or a position in a file
	Reason string // a constant such as Expired or Unreadable; Summary.Skipped counts by it
	Err    error  // the underlying cause; may be nil

	whole string // the key or file name that Name stands for; "" for a position
}

// skipKey returns the Skip for an item whose key or file name may contain a session id.
func skipKey(key, reason string, err error) *Skip {
	return &Skip{Name: keytext.Of(key), Reason: reason, Err: err, whole: key}
}

func (s *Skip) Error() string {
	if s.Err == nil {
		return fmt.Sprintf("%s: %s", s.Name, s.Reason)
	}
	return fmt.Sprintf("%s: %s: %v", s.Name, s.Reason, s.Err)
}

// Values of Skip.Reason that several kinds of source use.
const (
	Expired    = "expired"
	Encrypted  = "encrypted"
	Unreadable = "unreadable"
)

// Values of Skip.Reason for items that the target does not accept.
const (
	present = "there already"
	Fenced  = "the session has ended at the cluster"
	blocked = "dropped by a block of the user"
	refused = "refused by the cluster"
	tooLong = "too long for a command"
)

// expected reports whether an import leaves out items for this Skip.Reason by design. Items skipped for any other
// reason need the user's attention.
func expected(reason string) bool {
	return slices.Contains([]string{Expired, present, Fenced, blocked, Foreign, Superseded, keycopy.NoRoomForUnread}, reason)
}
