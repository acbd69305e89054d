package precheck

import (
	"errors"
	"path/filepath"
	"regexp"
	"strings"
	"unicode/utf8"
)

var (
	ownVariable  = regexp.MustCompile(`(?m)^[ \t\x{feff}]*(export )?HOLDFAST_\w+\s*=`)
	variableName = regexp.MustCompile(`^[A-Za-z_]\w*$`)

	// These patterns parse a value in an env file. As in systemd, a quote opens a quoted part only at the start of the
	// value, or right after another quoted part.
	quotedPart   = regexp.MustCompile(`(?s)^(?:'([^']*)'?|"((?:[^"\\]|\\.)*)"?)[ \t]*`)
	quotedEscape = regexp.MustCompile("\\\\(?:\n|([\"\\\\`$]))")
	barePart     = regexp.MustCompile(`(?s)^(?:[ \t]*(?:[^ \t\n\\]|\\.))*`)
	bareEscape   = regexp.MustCompile(`\\(?:\n|(.))`)
)

// MayBeSecret reports whether a NAME=VALUE environment entry is a Holdfast setting, or a credential for a cluster or
// its backups.
func MayBeSecret(entry string) bool {
	return strings.HasPrefix(entry, "HOLDFAST_") || strings.HasPrefix(entry, "AWS_") || strings.HasPrefix(entry, "REDISCLI_AUTH=")
}

// IsEnvFile reports whether a file holds environment variables rather than settings: its extension is .env, or data
// assigns a HOLDFAST_ variable.
func IsEnvFile(path string, data []byte) bool {
	return filepath.Ext(path) == ".env" || ownVariable.Match(data)
}

// ParseEnvFile parses variables as systemd's EnvironmentFile does, and is deliberately no more lenient, because systemd
// is what will read the file. ignored has the numbers of the lines that set nothing, such as those that begin with
// export or a BOM.
func ParseEnvFile(data []byte) (variables map[string]string, ignored []int, err error) {
	whole := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(data))
	if strings.Contains(whole, "\x00") {
		return nil, nil, errEncoding
	}
	variables = map[string]string{}
	for rest := strings.TrimLeft(whole, " \t\n"); rest != ""; rest = strings.TrimLeft(rest, " \t\n") {
		line, next, _ := strings.Cut(rest, "\n")
		before, _, isAssignment := strings.Cut(line, "=")
		name := strings.TrimRight(before, " \t")
		switch {
		case line[0] == '#' || line[0] == ';':
		case !utf8.ValidString(line):
			return nil, nil, errEncoding
		case isAssignment && variableName.MatchString(name):
			variables[name], next = cutValue(rest[len(before)+1:])
		default:
			ignored = append(ignored, 1+strings.Count(whole[:len(whole)-len(rest)], "\n"))
		}
		rest = next
	}
	return variables, ignored, nil
}

var errEncoding = errors.New("systemd reads only UTF-8: save the file so, without a BOM")

func cutValue(text string) (value, rest string) {
	rest = strings.TrimLeft(text, " \t")
	for m := quotedPart.FindStringSubmatch(rest); m != nil; m = quotedPart.FindStringSubmatch(rest) {
		value += m[1] + quotedEscape.ReplaceAllString(m[2], "$1")
		rest = rest[len(m[0]):]
	}
	bare := barePart.FindString(rest)
	return value + bareEscape.ReplaceAllString(bare, "$1"), rest[len(bare):]
}
