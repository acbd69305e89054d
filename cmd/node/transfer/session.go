package transfer

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode/utf8"
)

// maxSession limits the size in bytes of a session file, and of a document in a JSON export. It equals the default of
// proto-max-bulk-len.
const maxSession = 32 << 20

var errLongSession = fmt.Errorf("longer than the limit of %d MiB for one session", maxSession>>20)

// session is an express-session session as its stores save it: a JSON object that has the field "cookie".
type session struct {
	fields []field // the object's fields, in the order of the JSON text
}

type field struct {
	name  string
	value json.RawMessage
}

// readSession parses the text that a session store has saved. If the text is encrypted or malformed, the error is a
// *Skip that carries name.
func readSession(name string, text []byte) (session, error) {
	s, err := parseSession(text)
	switch {
	case err == nil && s.isSealed(), err != nil && isCipher(text):
		return s, skipKey(name, Encrypted, nil)
	case !utf8.Valid(text):
		return s, skipKey(name, Unreadable, errors.New("not UTF-8"))
	case err != nil:
		return s, skipKey(name, Unreadable, err)
	}
	return s, nil
}

// isSealed reports whether the object is an encrypted envelope of kruptein, the library with which session-file-store
// and connect-mongo encrypt sessions.
func (s *session) isSealed() bool { return s.has("ct") && s.has("hmac") && !s.has("cookie") }

// isCipher reports whether text is an encrypted session in a form other than a JSON object. One such form is base64 or
// hexadecimal digits, which session-file-store 1.2 prefixes with "IV;". The other is any encrypted session that was
// encoded once more as a JSON string, as connect-mongo 3 does.
func isCipher(text []byte) bool {
	var inner string
	if json.Unmarshal(text, &inner) == nil {
		text = []byte(inner)
		if s, err := parseSession(text); err == nil {
			return s.isSealed()
		}
	}
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/=-_;"
	text = bytes.TrimSpace(text)
	return len(text) >= 32 && len(bytes.Trim(text, alphabet)) == 0
}

// parseSession parses exactly one JSON object. If a field name occurs twice, the last value wins, as in JSON.parse.
func parseSession(text []byte) (session, error) {
	var s session
	places := map[string]int{}
	in := json.NewDecoder(bytes.NewReader(text))
	if open, err := in.Token(); err != nil {
		return s, err
	} else if open != json.Delim('{') {
		return s, errors.New("no JSON object")
	}
	for in.More() {
		name, err := in.Token()
		if err != nil {
			return s, err
		}
		var value json.RawMessage
		if err := in.Decode(&value); err != nil {
			return s, err
		}
		if i, twice := places[name.(string)]; twice {
			s.fields[i].value = value
			continue
		}
		places[name.(string)] = len(s.fields)
		s.fields = append(s.fields, field{name.(string), value})
	}
	if _, err := in.Token(); err != nil {
		return s, err
	}
	if _, err := in.Token(); err != io.EOF {
		return s, fmt.Errorf("unexpected data after the JSON object, at byte %d", in.InputOffset())
	}
	return s, nil
}

func (s *session) index(name string) int {
	return slices.IndexFunc(s.fields, func(f field) bool { return f.name == name })
}

// take removes a field and returns its value, or nil if there is none.
func (s *session) take(name string) json.RawMessage {
	i := s.index(name)
	if i < 0 {
		return nil
	}
	value := s.fields[i].value
	s.fields = slices.Delete(s.fields, i, i+1)
	return value
}

func (s *session) has(name string) bool { return s.index(name) >= 0 }

// encode returns the session as compact JSON, as connect-redis writes it.
func (s *session) encode() []byte {
	out := bytes.NewBufferString("{")
	for i, f := range s.fields {
		if i > 0 {
			out.WriteByte(',')
		}
		writeString(out, f.name)
		out.WriteByte(':')
		if err := json.Compact(out, f.value); err != nil {
			panic(err) // cannot happen: the value was decoded as valid JSON
		}
	}
	out.WriteByte('}')
	return out.Bytes()
}

func writeString(out *bytes.Buffer, text string) {
	e := json.NewEncoder(out)
	e.SetEscapeHTML(false)
	if err := e.Encode(text); err != nil {
		panic(err) // cannot happen: encoding a string never fails
	}
	out.Truncate(out.Len() - 1) // remove the newline that Encode appends
}

// expires returns the expiry date of the session's cookie in Unix milliseconds. named is false if the cookie has no
// date, and so lasts until the browser is closed. A session without a cookie is an error, because express-session would
// fail on it.
func (s *session) expires() (at int64, named bool, err error) {
	i := s.index("cookie")
	if i < 0 {
		return 0, false, errors.New("no cookie")
	}
	var cookie *struct {
		Expires any `json:"expires"`
	}
	if err := json.Unmarshal(s.fields[i].value, &cookie); err != nil || cookie == nil {
		return 0, false, errors.New("its cookie is not an object")
	}
	switch expires := cookie.Expires.(type) {
	case nil:
		return 0, false, nil
	case bool: // old versions of express-session write false for a cookie without a date
		return 0, false, nil
	case string:
		if at, ok := parseDate(expires); ok {
			return at, true, nil
		}
	}
	return 0, false, fmt.Errorf("its cookie expires at %v: %s", cookie.Expires, wantDate)
}

const wantDate = "want a date with a time zone, such as 2030-01-02T03:04:05Z"

// parseDate converts an ISO 8601 date with a time zone to Unix milliseconds. The result is at least 1, because a
// deadline of 0 means never.
func parseDate(text string) (at int64, ok bool) {
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05Z0700"} {
		if moment, err := time.Parse(layout, strings.Replace(text, " ", "T", 1)); err == nil {
			return max(moment.UnixMilli(), 1), true
		}
	}
	return 0, false
}
