// Package text reads files as people's editors and shells save them: UTF-8 or UTF-16, with or without a BOM, with LF, CRLF or
// CR. Its errors name the line but never quote it, because these files hold passwords.
package text

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Error is an encoding error in a line of text.
type Error struct {
	Line  int // line number, counted from 1
	Cause string
}

func (e *Error) Error() string { return fmt.Sprintf("line %d %s", e.Line, e.Cause) }

const notUTF8 = "is not UTF-8 (Windows-1252?): save the file as UTF-8"

// Decode returns data as UTF-8 with LF line ends and no BOM, or an *Error.
func Decode(data []byte) (string, error) {
	decoded, err := io.ReadAll(NewReader(bytes.NewReader(data)))
	return string(decoded), err
}

// maxFileBytes bounds ReadFile, so that the path of a dump or a device given by mistake does not exhaust the memory.
const maxFileBytes = 64 << 20

// ReadFile returns the undecoded bytes of a small file or pipe.
func ReadFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxFileBytes+1))
	if len(data) > maxFileBytes {
		return nil, fmt.Errorf("%s is larger than the limit of %d MiB", path, maxFileBytes>>20)
	}
	return data, err
}

// Line is a line that is not blank, without the white space around it.
type Line struct {
	Number int // line number, counted from 1
	Text   string
}

// Lines decodes data and returns its lines that are not blank. Unlike Decode it keeps bytes that are not UTF-8, because
// they do no harm in a comment; Line.Check rejects them in other lines.
func Lines(data []byte) ([]Line, error) {
	r := newReader(bytes.NewReader(data))
	r.keepRaw = true
	decoded, err := io.ReadAll(r)
	if err != nil {
		return nil, err
	}
	var lines []Line
	for i, line := range strings.Split(string(decoded), "\n") {
		line = strings.TrimFunc(line, IsBlank)
		if line != "" {
			lines = append(lines, Line{i + 1, line})
		}
	}
	return lines, nil
}

// IsComment reports whether the line begins with '#'.
func (l Line) IsComment() bool { return strings.HasPrefix(l.Text, "#") }

// Check returns an *Error unless the line is UTF-8.
func (l Line) Check() error {
	if !utf8.ValidString(l.Text) {
		return &Error{l.Number, notUTF8}
	}
	return nil
}

// IsBlank reports whether c is white space, or one of the invisible characters that come along with pasted text or end a DOS file.
func IsBlank(c rune) bool { return unicode.IsSpace(c) || c == bom || c == '\u200b' || c == '\x1a' }
