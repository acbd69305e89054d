package transfer

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// export reads the extended JSON that mongoexport writes: documents and arrays of documents, in any sequence. It finds
// the end of each document itself, because a json.Decoder neither limits a value's length nor counts lines.
type export struct {
	in    *bufio.Reader // the input, converted to UTF-8 with LF line endings
	line  int           // line number of the next byte
	array int           // line on which the currently open array begins; 0 outside an array
	begun bool          // at least one document or array has begun
}

// logLine matches what mongoexport writes to standard error, which `docker exec -t` and 2>&1 mix into the export.
var logLine = regexp.MustCompile(`^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}(Z|[+-]\d{4})\t(.*)`)

// csvHeader matches the first line of mongoexport --type csv, also after a spreadsheet has saved it.
var csvHeader = regexp.MustCompile(`^"?(_id|expires|session)"?[,;\t]`)

// next returns the next document, converted to BSON. It returns errors as Source.Next does.
func (e *export) next() (bson.Raw, error) {
	if err := e.seek(); err != nil {
		return nil, err
	}
	place := fmt.Sprintf("the document on line %d", e.line)
	text, err := e.object()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", place, err)
	}
	var raw bson.Raw
	if err := bson.UnmarshalExtJSON(text, false, &raw); err != nil {
		return nil, &Skip{Name: place, Reason: Unreadable, Err: err}
	}
	return raw, nil
}

// seek skips to the brace that opens the next document.
func (e *export) seek() error {
	for {
		r, _, err := e.in.ReadRune()
		switch {
		case err == io.EOF && e.array != 0:
			return fmt.Errorf("the array on line %d: cut off", e.array)
		case err != nil:
			return err
		case r == '{':
			e.begun = true
			return e.in.UnreadRune()
		case r == '\n':
			e.line++
		case r == '[' && e.array == 0:
			e.array, e.begun = e.line, true
		case r == ']' && e.array != 0:
			e.array = 0
		case r == ' ', r == '\t', r == ',' && e.begun:
		case r == '\ufeff', r == '\x1a':
			// Skip a byte order mark between concatenated exports, and the Ctrl-Z that Windows appends when it
			// concatenates files.
		default:
			e.in.UnreadRune()
			if err := e.skipLogLine(); err != nil {
				return err
			}
		}
	}
}

// skipLogLine skips a log line that mongoexport has mixed into the export. It returns an error if the line reports a
// failure, or is not a log line.
func (e *export) skipLogLine() error {
	head, _ := e.in.Peek(e.in.Size())
	logged := logLine.FindSubmatch(head)
	switch {
	case logged != nil && bytes.HasPrefix(logged[2], []byte("Failed")):
		return fmt.Errorf("line %d: mongoexport has logged a failure there, so the export is incomplete", e.line)
	case logged != nil:
		e.in.Discard(len(logged[0]))
		return nil
	case e.begun:
		return fmt.Errorf("line %d: want a JSON document, found %s", e.line, excerpt(e.in))
	case csvHeader.Match(head):
		return errors.New("this is CSV: export JSON, by running mongoexport without --type csv")
	}
	return fmt.Errorf("neither BSON of mongodump nor JSON of mongoexport: line %d begins with %s", e.line, excerpt(e.in))
}

// object reads and returns a JSON object, from its opening brace to the matching closing brace.
func (e *export) object() (text []byte, err error) {
	depth, quoted, escaped := 0, false, false
	for len(text) <= maxSession {
		if _, err := e.in.Peek(1); err == io.EOF {
			return nil, errors.New("cut off")
		} else if err != nil {
			return nil, err
		}
		chunk, _ := e.in.Peek(e.in.Buffered())
		for i, b := range chunk {
			switch {
			case b == '\n' && quoted:
				return nil, fmt.Errorf("line %d ends inside a string", e.line)
			case b == '\n':
				e.line++
			case escaped:
				escaped = false
			case b == '"':
				quoted = !quoted
			case quoted:
				escaped = b == '\\'
			case b == '{':
				depth++
			case b == '}':
				depth--
				if depth == 0 {
					text = append(text, chunk[:i+1]...)
					e.in.Discard(i + 1)
					return text, nil
				}
			}
		}
		text = append(text, chunk...)
		e.in.Discard(len(chunk))
	}
	return nil, errLongSession
}
