// Package keytext prints keys for people. A key often contains a session id, with which any reader of a log, a ticket or
// a CI job could take over the session. So tools, logs and statistics print a key only through this package.
//
// No rule can tell where a key has its id, so the package shows only what is made of words, and hides the rest.
package keytext

import (
	"regexp"
	"strconv"
	"strings"

	"holdfast/fsm/session"
)

// Hidden stands for text that is not shown.
const Hidden = "••••"

// Of returns a key's Prefix, followed by its handle in place of the rest, as in sess:••••6b86b273ff34fce1. SESSION LIST,
// the console and the audit trail identify a session by the same handle. The result has no control characters.
func Of(key string) string { return Under(Prefix(key), key) }

// Under is Of for a caller that knows the key's prefix, as from a policy, and has made it printable.
func Under(prefix, key string) string {
	return prefix + Hidden + session.HandleOf([]byte(key)).String()
}

// Shown returns the quoted key if the user has asked for whole keys, and otherwise Of(key).
func Shown(key string, whole bool) string {
	if whole {
		return strconv.Quote(key)
	}
	return Of(key)
}

const (
	maxPrefixBytes = 64
	maxWordBytes   = 15
	shortestID     = 6 // the length from which hexadecimal digits, or a word after "sess:", may be an id

	separators = "_./|{}@-" // between the words of one colon-separated part of a key
	digits     = "0123456789"
	lowerCase  = "abcdefghijklmnopqrstuvwxyz"
	upperCase  = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
)

// Prefix returns the beginning of a key that is made of words, which is "" if the key may begin with an id. It is ASCII,
// and never includes more than half of what follows the last colon, because an id may consist of words.
func Prefix(key string) string {
	end := 0
	for {
		part, _, hasColon := strings.Cut(key[end:min(len(key), maxPrefixBytes)], ":")
		mayBeID := len(part) >= shortestID && speaksOfSessions(key[:end]) && !speaksOfSessions(part)
		switch {
		case mayBeID:
			return key[:end]
		case !hasColon:
			return key[:end+leadingWords(part[:min(len(part), (len(key)-end)/2)])]
		case !isName(part):
			return key[:end+leadingWords(part[:len(part)/2])]
		}
		end += len(part) + 1
	}
}

func speaksOfSessions(text string) bool { return strings.Contains(strings.ToLower(text), "sess") }

func consistsOf(text, characters string) bool { return strings.Trim(text, characters) == "" }

// isName reports whether a colon-separated part of a key has only words and separators. A long one must have only one
// case, because a random id with many separators can fall into short words.
func isName(part string) bool {
	for run := range strings.FieldsFuncSeq(part, func(r rune) bool { return strings.ContainsRune(separators, r) }) {
		if !isWord(run) {
			return false
		}
	}
	return len(part) <= maxWordBytes || part == strings.ToLower(part) || part == strings.ToUpper(part)
}

var mixedCase = regexp.MustCompile(`^([A-Z][a-z]+|[A-Za-z]([a-z]+|\d)[A-Z][a-z]{2,})$`)

// isWord reports whether a run of characters looks chosen by a programmer, such as shop, myApp, PHPREDIS, v2 or 1.
func isWord(run string) bool {
	letters := strings.TrimRight(run, digits)
	isHex := len(run) >= shortestID && consistsOf(run, digits+"abcdefABCDEF")
	if len(run) > maxWordBytes || len(run)-len(letters) > 2 || isHex {
		return false
	}
	return consistsOf(letters, lowerCase) || consistsOf(letters, upperCase) || mixedCase.MatchString(letters)
}

// leadingWords returns the length of the words, each with its separator, that precede an id as in laravel_cache_ID. It is
// stricter than isWord, because an id may have separators too.
func leadingWords(text string) (length int) {
	for {
		end := strings.IndexAny(text[length:], separators)
		if end < 3 {
			return length
		}
		run := text[length : length+end]
		if !isWord(run) || !consistsOf(run, lowerCase) && !consistsOf(run, upperCase) {
			return length
		}
		length += end + 1
	}
}

var (
	alphanumeric = regexp.MustCompile(`[A-Za-z0-9]+`)
	smallNumber  = regexp.MustCompile(`^\d{1,4}$`)
)

// Words returns a text that may contain an id at any place, such as a file name or a line of a file, with Hidden in place
// of each run of letters and digits that is neither a word nor a small number. It leaves other characters as they are.
func Words(text string) string {
	return alphanumeric.ReplaceAllStringFunc(text, func(run string) string {
		if isWord(run) || smallNumber.MatchString(run) {
			return run
		}
		return Hidden
	})
}

var quotedKey = regexp.MustCompile(`(?s)(to access the ')(.*)(' (?:key|channel))|(No such key ')(.*)(' or )|(for key name ')(.*)(')`)

// InError returns an error reply of Redis or Holdfast with Of in place of the key that it quotes, and without the
// arguments that "unknown command" echoes, which may also be a password or a value.
func InError(reply string) string {
	reply, _, _ = strings.Cut(reply, ", with args")
	at := quotedKey.FindStringSubmatchIndex(reply)
	for group := 2; 2*group < len(at); group += 3 {
		if start, end := at[2*group], at[2*group+1]; start >= 0 {
			return reply[:start] + Of(reply[start:end]) + reply[end:]
		}
	}
	return reply
}
