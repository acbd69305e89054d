package fsm

import "strings"

// These settings follow from the policies, and nobody sets them. Nodes pass them on to agents with the others. Their values are
// Prefixes.
const (
	TouchSetting      = "touch-prefixes"       // of all touch policies but 0%
	LocalTouchSetting = "local-touch-prefixes" // of those with ,local
)

// Prefixes tells which keys may have a policy. It only decides what is worth asking a node, so it may match other keys too. It is
// empty if there is no such policy.
//
//	{ length u8 | prefix }
type Prefixes string

// These bound the work of Match, which comes with every command, and what a node sends to its agents again and again.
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

// touchPrefixes returns the prefixes of the touch policies, or only of the local ones. If they are too many, it shortens them
// until enough coincide.
func (p policies) touchPrefixes(local bool) Prefixes {
	for length := maxPrefixBytes; ; length /= 2 {
		var encoded []byte
		count, last := 0, ""
		for _, one := range p {
			prefix := one.prefix[:min(len(one.prefix), length)]
			declined := one.number == 0 && !one.local // asking about its touches would only cost an exchange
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
