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

const maxPrefixBytes = 64

// Prefix returns the beginning of a key that is made of words, which is "" if the key may begin with an id. It is ASCII,
// and never includes more than half of what follows the last colon, because an id may consist of words. For the same reason,
// it includes a word after "sess:" only if the key ends with an id.
func Prefix(key string) string {
	end, endsWithID := 0, LooksLikeID(key[max(strings.LastIndexByte(key, ':')+1, len(key)-maxPrefixBytes):])
	for {
		part, _, hasColon := strings.Cut(key[end:min(len(key), maxPrefixBytes)], ":")
		mayBeID := len(part) >= shortestID && speaksOfSessions(key[:end]) && !speaksOfSessions(part)
		switch {
		case mayBeID && !(hasColon && isName(part) && endsWithID):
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

var (
	token        = regexp.MustCompile(`[\w+/,-]+`) // the characters of the usual ids
	alphanumeric = regexp.MustCompile(`[A-Za-z0-9]+`)
)

// Words returns a text that may contain an id at any place, such as a file name or a line of a file, with Hidden in place
// of each id, and of each other run of letters and digits that is neither a word nor a number. It leaves other characters as they are.
func Words(text string) string {
	return token.ReplaceAllStringFunc(text, func(token string) string {
		if isID(token) {
			return token[:leadingWords(token[:len(token)/2])] + Hidden
		}
		return alphanumeric.ReplaceAllStringFunc(token, func(run string) string {
			if isWord(run) || len(run) <= maxNumberBytes && consistsOf(run, digits) {
				return run
			}
			return Hidden
		})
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
