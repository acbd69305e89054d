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

// maxSession bounds a session file, and a document of a JSON export. It is the default of proto-max-bulk-len.
const maxSession = 32 << 20

var errLongSession = fmt.Errorf("longer than the limit of %d MiB for one session", maxSession>>20)

// session is a session of express-session as its stores write it: a JSON object with the field
// cookie.
type session struct {
	fields []field // in the order of the JSON text
}

type field struct {
	name  string
	value json.RawMessage
}

// readSession parses what a store has saved. Its error is a *Skip with that name.
func readSession(name string, text []byte) (session, error) {
	s, err := parseSession(text)
	switch {
	case err == nil && s.isSealed(), err != nil && isCipher(text):
		return s, &Skip{name, Encrypted, nil}
	case !utf8.Valid(text):
		return s, &Skip{name, Unreadable, errors.New("not UTF-8")}
	case err != nil:
		return s, &Skip{name, Unreadable, err}
	}
	return s, nil
}

// isSealed recognizes the envelope of kruptein, with which both stores encrypt.
func (s *session) isSealed() bool { return s.has("ct") && s.has("hmac") && !s.has("cookie") }

// isCipher recognizes encrypted sessions that are no JSON object: base64 or hexadecimal digits, after "IV;" in
// session-file-store 1.2, and any form that was encoded once more as a JSON string, as in connect-mongo 3.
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

// parseSession reads exactly one JSON object. If a name occurs twice, the last value counts, as in JSON.parse.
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

// encode writes the session as connect-redis does: without spaces.
func (s *session) encode() []byte {
	out := bytes.NewBufferString("{")
	for i, f := range s.fields {
		if i > 0 {
			out.WriteByte(',')
		}
		writeString(out, f.name)
		out.WriteByte(':')
		if err := json.Compact(out, f.value); err != nil {
			panic(err) // impossible: the value was decoded before
		}
	}
	out.WriteByte('}')
	return out.Bytes()
}

func writeString(out *bytes.Buffer, text string) {
	e := json.NewEncoder(out)
	e.SetEscapeHTML(false)
	if err := e.Encode(text); err != nil {
		panic(err) // impossible for a string
	}
	out.Truncate(out.Len() - 1) // Encode adds a newline
}

// expires returns the expiry date of the cookie in Unix milliseconds. named is false if it has
// none: such a cookie lasts until the browser is closed. A session without a cookie is an error,
// because express-session would fail on it.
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
	case bool: // old versions write false
		return 0, false, nil
	case string:
		if at, ok := parseDate(expires); ok {
			return at, true, nil
		}
	}
	return 0, false, fmt.Errorf("its cookie expires at %v: %s", cookie.Expires, wantDate)
}

const wantDate = "want a date with a time zone, such as 2030-01-02T03:04:05Z"

// parseDate reads an ISO 8601 date with a time zone as Unix milliseconds. The result is at least 1, as 0 means never.
func parseDate(text string) (at int64, ok bool) {
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05Z0700"} {
		if moment, err := time.Parse(layout, strings.Replace(text, " ", "T", 1)); err == nil {
			return max(moment.UnixMilli(), 1), true
		}
	}
	return 0, false
}
