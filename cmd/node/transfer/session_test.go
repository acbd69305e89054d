package transfer

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"holdfast/test/kit/need"
)

func TestParseSession(t *testing.T) {
	for _, test := range []struct{ text, want string }{
		{`{}`, `{}`},
		{` { "b" : 1 , "a" : [ 1, { "c" : null } ] } `, `{"b":1,"a":[1,{"c":null}]}`},
		{`{"html":"<a>&","line":"a\nb","lone":"\ud800"}`, `{"html":"<a>&","line":"a\nb","lone":"\ud800"}`},
		{`{"<a>":1}`, `{"<a>":1}`},
		{`{"a":1,"b":2,"a":3}`, `{"a":3,"b":2}`},
		{`{"n":1.50e2}`, `{"n":1.50e2}`},
	} {
		s, err := parseSession([]byte(test.text))
		if got := string(s.encode()); err != nil || got != test.want {
			t.Errorf("%s: got %s, %v, want %s", test.text, got, err, test.want)
		}
	}
	for _, text := range []string{``, `null`, `[]`, `"{}"`, `{`, `{"a"`, `{"a":`, `{"a":1`, `{"a":1,}`, `{a:1}`, `{} {}`, `{}x`, `{}}`, `{"a":01}`} {
		if s, err := parseSession([]byte(text)); err == nil {
			t.Errorf("%s: taken for %s", text, s.encode())
		}
	}
}

// The time is linear in the number of fields.
func TestSessionWithManyFields(t *testing.T) {
	text := []byte(`{"cookie":{}`)
	for i := range 100_000 {
		text = fmt.Appendf(text, `,"field%d":%d`, i, i)
	}
	text = append(text, '}')
	begun := time.Now()
	if s, err := readSession("a", text); err != nil || !bytes.Equal(s.encode(), text) {
		t.Errorf("got %d fields, %v", len(s.fields), err)
	}
	if took := time.Since(begun); took > 5*time.Second {
		need.TooSlow(t, "100,000 fields took %v", took)
	}
}

func TestEncryptedSessions(t *testing.T) {
	const sealed = `{"hmac":"00","ct":"11","iv":"22"}`
	digits := strings.Repeat("0f", 40)
	for _, text := range []string{sealed, marshal(t, sealed), digits, "IV;" + digits + "\n", marshal(t, "MIIB/+"+digits+"==")} {
		if _, err := readSession("a", []byte(text)); err == nil || withWholeName(err) != "a: encrypted" {
			t.Errorf("%s: got %v", text, err)
		}
	}
	for text, want := range map[string]string{marshal(t, `{"cookie":{}}`): "no JSON object", "{\"cookie\":{},\"a\":\"\xeb\"}": "not UTF-8"} {
		if _, err := readSession("a", []byte(text)); err == nil || withWholeName(err) != "a: unreadable: "+want {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
}

func TestSessionExpires(t *testing.T) {
	for _, test := range []struct {
		text, err string
		at        int64
		named     bool
	}{
		{text: `{"cookie":{"expires":"2026-11-24T20:35:31.906Z"}}`, at: 1795552531906, named: true},
		{text: `{"cookie":{"expires":"1970-01-01T00:00:00.000Z"}}`, at: 1, named: true},
		{text: `{"cookie":{"expires":"2026-11-24 21:35:31.906+0100"}}`, at: 1795552531906, named: true},
		{text: `{"cookie":{"expires":"2026-11-24T20:35:31"}}`, err: "want a date with a time zone"},
		{text: `{"cookie":{"expires":null}}`},
		{text: `{"cookie":{"expires":false}}`},
		{text: `{"cookie":{"originalMaxAge":null}}`},
		{text: `{"cookie":{"expires":"soon"}}`, err: "expires at soon"},
		{text: `{"cookie":{"expires":5}}`, err: "expires at 5"},
		{text: `{"cookie":null}`, err: "not an object"},
		{text: `{"cookie":"none"}`, err: "not an object"},
		{text: `{"user":"ada"}`, err: "no cookie"},
	} {
		s, err := parseSession([]byte(test.text))
		if err != nil {
			t.Fatal(err)
		}
		at, named, err := s.expires()
		if at != test.at || named != test.named || (err == nil) != (test.err == "") || err != nil && !strings.Contains(err.Error(), test.err) {
			t.Errorf("%s: got %d, %v, %v, want %d, %v, %q", test.text, at, named, err, test.at, test.named, test.err)
		}
	}
}

// What is taken for a session is the JSON that it was: the same to any reader, and
// written the same when it is read again.
func FuzzParseSession(f *testing.F) {
	for _, seed := range []string{`{}`, `{"cookie":{"expires":"2026-11-24T20:35:31.906Z"},"a":[1,null,"\u0000<"],"__lastAccess":5}`, `{"a":1,"a":2}`, "{\"\xff\":\"\xff\"}"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		s, err := parseSession(text)
		if (err == nil) != (json.Valid(text) && bytes.HasPrefix(bytes.TrimLeft(text, " \t\r\n"), []byte("{"))) {
			t.Fatalf("%q: %v", text, err)
		}
		if err != nil {
			return
		}
		s.expires()
		once := s.encode()
		var before, after any
		if json.Unmarshal(text, &before) != nil || json.Unmarshal(once, &after) != nil {
			t.Fatalf("%q became %q", text, once)
		}
		if was, is := marshal(t, before), marshal(t, after); was != is {
			t.Fatalf("%q became %q: %s and %s", text, once, was, is)
		}
		again, err := parseSession(once)
		if err != nil || !bytes.Equal(again.encode(), once) {
			t.Fatalf("%q became %q and then %q, %v", text, once, again.encode(), err)
		}
	})
}

func marshal(t *testing.T, value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
