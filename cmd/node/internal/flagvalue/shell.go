package flagvalue

import (
	"regexp"
	"strings"
)

var plainWord = regexp.MustCompile(`^[\w./:,+-]+$`)

// ShellWord quotes word, if necessary, so that a POSIX shell reads it as one literal argument.
func ShellWord(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
