package migrate

import (
	"fmt"
	"strings"

	"holdfast/cmd/node/internal/retry"
	"holdfast/internal/keytext"
)

// refuse formats a refusal: a permanent error, which is not retried.
func refuse(format string, args ...any) error { return retry.Final(fmt.Errorf(format, args...)) }

// overridable wraps a refusal that --force overrides.
type overridable struct{ error }

func (o overridable) Unwrap() error { return o.error }

// some joins the first few names for a message, and says how many more there are.
func some(names []string) string {
	const shown = 5
	if len(names) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
	}
	return strings.Join(names, ", ")
}

// nameKey returns a key's name for a message. With ShowKeys it prints the whole key on a line of its own, because the
// migration's record stores some messages, and later commands repeat them without being asked for keys.
func (m *Migrator) nameKey(key string) string {
	name := keytext.Of(key)
	if m.ShowKeys {
		m.say("The key %s is %q.", name, key)
	}
	return name
}

func (m *Migrator) someKeys(members []string) string {
	var names []string
	for _, member := range members {
		_, key, _ := parseMember(member)
		names = append(names, m.nameKey(key))
	}
	return some(names)
}
