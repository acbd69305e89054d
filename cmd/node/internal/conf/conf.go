// Package conf parses the syntax of redis.conf. It knows no setting's name, and its errors never quote the file's
// contents.
package conf

import (
	"errors"
	"regexp"
	"strconv"
	"strings"

	"holdfast/resp/text"
)

// Line is one directive of a settings file: a name followed by its values.
type Line struct {
	Number int
	Name   string   // Name is in lower case. Until the caller has recognised it as a setting, it may be any text, even a password.
	Words  []string // the unquoted values after the name; at least one unless Err is set
	Err    error    // why the line's values could not be parsed
}

// Parse returns the directives of a file in any encoding that package text supports. It fails only if the file is not
// text; a malformed line is reported in Line.Err.
func Parse(data []byte) ([]Line, error) {
	all, err := text.Lines(data)
	var lines []Line
	for _, l := range all {
		if l.IsComment() {
			continue
		}
		end := strings.IndexFunc(l.Text+" ", func(c rune) bool { return text.IsBlank(c) || c == '=' || c == ':' })
		line := Line{Number: l.Number, Name: strings.ToLower(l.Text[:end])}
		if l.Check() != nil {
			line.Err = errors.New("the line is not UTF-8: save the file as UTF-8, or write such a byte as \"\\xe9\"")
		} else {
			line.Words, line.Err = split(l.Text[end:])
		}
		lines = append(lines, line)
	}
	return lines, err
}

var (
	separator = regexp.MustCompile(`^(?:[=:]|[\s\p{Zs}]+[=:][\s\p{Zs}])`)
	variable  = regexp.MustCompile(`^\$\{.*\}$`)
)

// split splits the rest of a line, after the setting's name, into words as redis-server does. It refuses likely
// mistakes, such as NAME=VALUE, a trailing comment or typographic quotes.
func split(rest string) (words []string, err error) {
	if separator.MatchString(rest) {
		return nil, errors.New("no colon or equals sign after the name: write NAME VALUE")
	}
	bareHash := false
	for {
		rest = strings.TrimLeftFunc(rest, text.IsBlank)
		if rest == "" {
			break
		}
		switch {
		case bareHash, rest[0] == '#' && len(words) > 0, rest == "#":
			return nil, errors.New("a comment needs a line of its own; if the # belongs to the value, put the value in quotes")
		case strings.IndexAny(rest, "“”„‘’‚«»") == 0:
			return nil, errors.New(`typographic quotes: use " or '`)
		case variable.MatchString(rest):
			return nil, errors.New("variables are not expanded here: set the HOLDFAST_ variable instead, or put a literal value in quotes")
		}
		bareHash = rest[0] == '#'
		var word string
		word, rest, err = cutWord(rest)
		if err != nil {
			return nil, err
		}
		words = append(words, word)
	}
	if len(words) == 0 {
		return nil, errors.New(`no value: write NAME VALUE, or "" for an empty one`)
	}
	return words, nil
}

// cutWord returns the first word of s, unquoted, and the text after it. As in Redis, a quote may open in the middle of
// a word, and the closing quote ends the word.
func cutWord(s string) (word, rest string, err error) {
	i := strings.IndexFunc(s+" ", func(c rune) bool { return text.IsBlank(c) || c == '"' || c == '\'' })
	if i == len(s) || s[i] != '"' && s[i] != '\'' {
		return s[:i], s[i:], nil
	}
	quote, unquoted := s[i], []byte(s[:i])
	for s = s[i+1:]; s != ""; {
		if s[0] == quote {
			rest = s[1:]
			if rest != "" && strings.IndexFunc(rest, text.IsBlank) != 0 {
				return "", "", errors.New(`text follows the closing quote: write a quote inside quotes as \" or \'`)
			}
			return string(unquoted), rest, nil
		}
		c, size := unescape(s, quote)
		unquoted = append(unquoted, c)
		s = s[size:]
	}
	return "", "", errors.New("a quote is not closed; if it belongs to the value, put the value in quotes of the other kind")
}

// unescape decodes the first byte of s, which is text inside the given kind of quote. It returns the byte and the
// length of its escape sequence, or 1 for a literal byte.
func unescape(s string, quote byte) (c byte, size int) {
	if s[0] != '\\' || len(s) < 2 || quote == '\'' && s[1] != '\'' {
		return s[0], 1
	}
	if len(s) >= 4 && s[1] == 'x' {
		if n, err := strconv.ParseUint(s[2:4], 16, 8); err == nil {
			return byte(n), 4
		}
	}
	if i := strings.IndexByte("nrtba", s[1]); i >= 0 {
		return "\n\r\t\b\a"[i], 2
	}
	return s[1], 2
}

// Former parses a settings file as the releases before cluster version 3 did, and returns the values by name. A value
// is the rest of the line, without a pair of double quotes around it. Lines that those releases refused are left out.
func Former(data []byte) map[string]string {
	values := map[string]string{}
	for line := range strings.Lines(string(data)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		value = strings.TrimSpace(value)
		switch {
		case value == "":
		case value[0] != '"':
			values[name] = value
		case len(value) >= 2 && value[len(value)-1] == '"':
			values[name] = value[1 : len(value)-1]
		}
	}
	return values
}
