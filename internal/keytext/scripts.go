package keytext

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// IsPrefix reports whether a text that ends with a colon is made of words, in any script, and so is safe to show as the
// beginning of keys.
func IsPrefix(text string) bool {
	latin := inLatin(text)
	return Prefix(latin) == latin
}

// Name returns a key as it is if it is made of words and has no prefix, such as "jobs", and otherwise Of(key).
func Name(key string) string {
	if key != "" && len(key) < shortestRealID && !strings.Contains(key, ":") && IsPrefix(key+":") {
		return key
	}
	return Of(key)
}

// inLatin replaces each letter outside ASCII by a Latin one of the same case, so that the rules for words apply to it.
// Marks and joiners, which many scripts need within words, count as letters. No framework has any of these in its ids.
func inLatin(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r < utf8.RuneSelf:
			return r
		case unicode.IsUpper(r):
			return 'U'
		case unicode.In(r, unicode.Letter, unicode.Mark, unicode.Join_Control):
			return 'u'
		}
		return r
	}, text)
}
