// Package release compares Holdfast's release numbers, such as "0.6.0".
package release

import (
	"cmp"

	"golang.org/x/mod/semver"
)

// Header is the HTTP header in which a tool and a node's API tell each other their releases.
const Header = "Holdfast-Release"

// Older reports whether release a precedes b. The empty string stands for a release that is too old to report its number.
// Any other text that is not a release number is neither older nor newer than anything.
func Older(a, b string) bool {
	if !semver.IsValid("v" + b) {
		return false
	}
	return a == "" || semver.IsValid("v"+a) && semver.Compare("v"+a, "v"+b) < 0
}

// Name returns a reported release for a message.
func Name(reported string) string { return cmp.Or(reported, "0.5.0 or earlier") }
