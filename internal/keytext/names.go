package keytext

import (
	"regexp"
	"slices"
	"strings"
)

const (
	maxWordBytes   = 15
	maxNumberBytes = 10
	shortestID     = 6  // the length from which hexadecimal digits, or a word after "sess:", may be an id
	shortestRealID = 20 // no supported framework makes shorter ids

	separators = "_./|{}@-" // between the words of one colon-separated part of a key
	digits     = "0123456789"
	lowerCase  = "abcdefghijklmnopqrstuvwxyz"
	upperCase  = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
)

func consistsOf(text, characters string) bool { return strings.Trim(text, characters) == "" }

func hasOneCase(text string) bool {
	return text == strings.ToLower(text) || text == strings.ToUpper(text)
}

// isName reports whether a colon-separated part of a key has only words and separators. A long one must have only one
// case, because a random id with many separators can fall into short words. A number by itself identifies a record.
func isName(part string) bool {
	for run := range strings.FieldsFuncSeq(part, func(r rune) bool { return strings.ContainsRune(separators, r) }) {
		if !isWord(run) {
			return false
		}
	}
	isNumber := len(part) > 2 && consistsOf(part, digits)
	return !isNumber && (len(part) <= maxWordBytes || hasOneCase(part))
}

// isWord reports whether a run of characters is too short for an id and looks chosen by a programmer.
func isWord(run string) bool { return len(run) <= maxWordBytes && looksChosen(run) }

var (
	plainWord = regexp.MustCompile(`^([a-z]*|[A-Z]*|[A-Z][a-z]+)\d{0,2}$`)
	oneNumber = regexp.MustCompile(`^[A-Za-z]*\d*[A-Za-z]*$`)
	camelCase = regexp.MustCompile(`^([a-z]*|[A-Z]{2,4})\d*([A-Z][a-z]+\d*)*([A-Z]{2,4}\d*)?$`)

	piece        = regexp.MustCompile(`[A-Z]?[a-z]+|[A-Z]+|\d+`) // of a run, between changes of case and numbers
	unpronounced = regexp.MustCompile(`^[A-Z][^aeiouy]$|(?i)^[^aeiouy\d]{4,}$|[^aeiouy\d]{6}`)
)

// looksChosen reports whether a run of characters is like shop, PHPREDIS, v2, k8s, tenant4711 or MyShopApp.
func looksChosen(run string) bool {
	switch {
	case len(run) >= shortestID && consistsOf(run, digits+"abcdefABCDEF"):
		return false
	case plainWord.MatchString(run):
		return true
	}
	hasForm := oneNumber.MatchString(run) && (hasOneCase(run) || camelCase.MatchString(run))
	return hasForm && !slices.ContainsFunc(piece.FindAllString(run, -1), unpronounced.MatchString)
}

// LooksLikeID reports whether a part of a key is long and random, unlike ShoppingCartService or shop-7f9c2b1d-production.
// Other parts are not always safe to print: Prefix and Words also hide what may be a short id.
func LooksLikeID(part string) bool { return slices.ContainsFunc(token.FindAllString(part, -1), isID) }

// isID is LooksLikeID for a text that has only the characters of ids.
func isID(part string) bool {
	if len(part) <= maxWordBytes {
		return false
	}
	random := 0
	for _, run := range alphanumeric.FindAllString(part, -1) {
		if !looksChosen(run) || len(run) >= shortestRealID && hasOneCase(run) {
			random += len(run)
		}
	}
	if hasOneCase(part) {
		return random > maxWordBytes
	}
	hasShortPieces := len(part) < 4*len(piece.FindAllString(part, -1))
	return random > 0 || hasShortPieces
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
		if !isWord(run) || !hasOneCase(run) {
			return length
		}
		length += end + 1
	}
}
