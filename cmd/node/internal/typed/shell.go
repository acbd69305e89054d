package typed

import (
	"regexp"
	"strings"
)

var plainWord = regexp.MustCompile(`^[\w./:,+-]+$`)

// ShellWord returns a text as a user has to type it in a shell.
func ShellWord(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
