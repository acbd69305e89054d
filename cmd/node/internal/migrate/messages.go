package migrate

import (
	"fmt"
	"strings"

	"holdfast/cmd/node/internal/retry"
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

// shorten quotes only the beginning of a key, because the full key may be a secret session id.
func shorten(key string) string {
	const shown = 16
	if len(key) > shown {
		return fmt.Sprintf("%q...", key[:shown])
	}
	return fmt.Sprintf("%q", key)
}

func someKeys(members []string) string {
	var names []string
	for _, member := range members {
		_, key, _ := parseMember(member)
		names = append(names, shorten(key))
	}
	return some(names)
}
