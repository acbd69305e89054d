package lua

import "strings"

// Flags are the properties that a script or a function declares, as in "#!lua flags=no-writes,allow-oom".
type Flags uint8

const (
	NoWrites   Flags = 1 << iota // no-writes: the script may not call write commands
	AllowOOM                     // allow-oom: the script may run when memory is full
	AllowStale                   // allow-stale: accepted but ignored, like NoCluster and AllowCrossSlotKeys
	NoCluster
	AllowCrossSlotKeys

	// Undeclared means that a script has no "#!" line. Such a script is not refused in advance for lack of memory or in
	// a read-only command; instead, each command that it calls is checked.
	Undeclared
)

// flagNames holds the names of the Flags in the order of their bits.
var flagNames = [...]string{"no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"}

// FlagOf returns the flag with the given name, such as "no-writes", ignoring case. ok is false for an unknown name.
func FlagOf(name string) (f Flags, ok bool) {
	for i, known := range flagNames {
		if strings.EqualFold(name, known) {
			return 1 << i, true
		}
	}
	return 0, false
}

// Names returns the names of the flags that are set.
func (f Flags) Names() (names []string) {
	for i, name := range flagNames {
		if f&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return names
}
