package fsm

import "strings"

// Names of read-only settings that are derived from the touch policies. Their values are Prefixes. Nodes pass them to
// agents along with the other settings.
const (
	TouchSetting      = "touch-prefixes"       // the prefixes of all touch policies, except those set to 0%
	LocalTouchSetting = "local-touch-prefixes" // the prefixes of the touch policies that have the option ,local
)

// Prefixes is an encoded list of key prefixes that tells which keys may have a touch policy. It only decides whether it
// is worth asking a node to answer a command without the log, so it may match other keys too. It is empty if there is
// no touch policy. The encoding is:
//
//	{ length u8 | prefix }
type Prefixes string

// Limits on the number and the length of the prefixes in a Prefixes. They bound the work of Match, which runs for every
// command, and the size of a setting that nodes send to their agents repeatedly.
const (
	maxPrefixes    = 16
	maxPrefixBytes = 64
)

// Match reports whether a key begins with one of the prefixes.
func (p Prefixes) Match(key []byte) bool {
	for len(p) > 0 {
		end := min(1+int(p[0]), len(p))
		if strings.HasPrefix(view(key), string(p[1:end])) {
			return true
		}
		p = p[end:]
	}
	return false
}

// touchPrefixes returns the key prefixes of all touch policies, except those set to 0% without the option ",local". If
// local is set, it returns only the prefixes of policies with that option. If there are more than maxPrefixes, it
// shortens the prefixes until enough of them coincide.
func (p policies) touchPrefixes(local bool) Prefixes {
	for length := maxPrefixBytes; ; length /= 2 {
		var encoded []byte
		count, last := 0, ""
		for _, one := range p {
			prefix := one.prefix[:min(len(one.prefix), length)]
			declined := one.number == 0 && !one.local // TOUCH 0%: asking a node about touches would only cost a round trip
			if one.kind != touchPolicy || declined || local && !one.local || count > 0 && strings.HasPrefix(prefix, last) {
				continue
			}
			encoded = append(append(encoded, byte(len(prefix))), prefix...)
			count, last = count+1, prefix
		}
		if count <= maxPrefixes {
			return Prefixes(encoded)
		}
	}
}
