package bugreport

import (
	"reflect"
	"regexp"
	"strings"
)

// withheld stands for a text that no allow-list names.
const withheld = "(withheld)"

// allowList is a set of names.
type allowList map[string]bool

// allow returns the set of the names in a text, which white space separates.
func allow(names string) allowList {
	list := allowList{}
	for name := range strings.FieldsSeq(names) {
		list[name] = true
	}
	return list
}

// isNumeric reports whether a value is a number, a duration or a truth value.
func isNumeric(v reflect.Value) bool {
	return v.CanInt() || v.CanUint() || v.CanFloat() || v.Kind() == reflect.Bool
}

// quoted matches a Go string literal, even one that is cut off.
var quoted = regexp.MustCompile(`(?s)"(\\.|[^"])*("|$)`)

// withoutQuotations removes whatever an allowed text quotes. Holdfast's errors quote the data that they are about, so a
// key can reach even a message of Raft, as when a snapshot cannot be restored.
func withoutQuotations(text string) string { return quoted.ReplaceAllLiteralString(text, withheld) }
