//go:build long

package frameworks

import (
	"bufio"
	"bytes"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"math/bits"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// observer is a browser of an application, with access to its store. It describes both without ids, ports and exact times, so
// that two runs of the application can be compared.
type observer struct {
	t       *testing.T
	address string
	store   *harness.Conn
	cookies map[string]string // by name
	values  []string          // of all cookies so far; a description has the index in place of the value

	hasTimedCookies bool // their values contain the current second, so a new value says nothing about the id
}

func newObserver(t *testing.T, a *application, store *harness.Node) *observer {
	return &observer{t: t, address: fmt.Sprintf("127.0.0.1:%d", a.port), store: suite.DialNode(t, store), hasTimedCookies: a.name == "gorilla"}
}

func (o *observer) reset() {
	o.flush()
	o.cookies = map[string]string{}
	o.values = nil
}

func (o *observer) flush() { suite.Do(o.t, o.store, "FLUSHALL") }

func (o *observer) forgeCookies() {
	for name := range o.cookies {
		o.cookies[name] = strings.Repeat("a", 40)
	}
}

var (
	// variableText matches the port, the number of the temporary directory, and a timestamp.
	variableText    = regexp.MustCompile(`127\.0\.0\.1:\d+|/\d{3}/|\d{4}-\d\d-\d\dT[\d:.]+`)
	variableHeaders = []string{"Date", "Etag", "Expires", "X-Request-Id", "X-Runtime"}
	sessionID       = regexp.MustCompile(`[\w,-]{20,}$`)
)

// request describes the response to a request.
func (o *observer) request(method, path string, form url.Values) []string {
	response := o.exchange(method, path, form)
	body, err := io.ReadAll(response.Body)
	text := variableText.ReplaceAll(body, nil)
	seen := []string{response.Status, fmt.Sprintf("body %.100q, checksum %x, complete: %t", text, crc32.ChecksumIEEE(text), err == nil)}
	for _, cookie := range response.Cookies() {
		seen = append(seen, o.accept(cookie))
	}
	for _, name := range slices.Sorted(maps.Keys(response.Header)) {
		if name != "Set-Cookie" && name != "Content-Length" && !slices.Contains(variableHeaders, name) {
			seen = append(seen, variableText.ReplaceAllString(fmt.Sprint(name, response.Header[name]), ""))
		}
	}
	return seen
}

// exchange returns when the application has closed the connection, because it may save the session after the last byte of the body.
func (o *observer) exchange(method, path string, form url.Values) *http.Response {
	request, err := http.NewRequest(method, "http://"+o.address+path, strings.NewReader(form.Encode()))
	must(o.t, err)
	request.Close = true
	if method == "POST" {
		request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	for name, value := range o.cookies {
		request.AddCookie(&http.Cookie{Name: name, Value: value})
	}
	conn, err := net.Dial("tcp", o.address)
	must(o.t, err)
	defer conn.Close()
	must(o.t, conn.SetDeadline(time.Now().Add(wait.Timeout)))
	must(o.t, request.Write(conn))
	received, readErr := io.ReadAll(conn) // A server may reset the connection after an exception in a streamed body.
	response, err := http.ReadResponse(bufio.NewReader(bytes.NewReader(received)), request)
	if err != nil {
		o.t.Fatalf("%s %s: %v, after %v", method, path, err, readErr)
	}
	return response
}

// accept stores or deletes a cookie, and describes it.
func (o *observer) accept(cookie *http.Cookie) string {
	value := cookie.Value
	if o.hasTimedCookies && value != "" {
		value = "timed"
	}
	if !slices.Contains(o.values, value) {
		o.values = append(o.values, value)
	}
	lifetime := time.Duration(cookie.MaxAge) * time.Second
	if cookie.MaxAge == 0 && !cookie.Expires.IsZero() {
		lifetime = time.Until(cookie.Expires)
	}
	o.cookies[cookie.Name] = cookie.Value
	if lifetime < 0 {
		delete(o.cookies, cookie.Name)
	}
	attributes := *cookie
	attributes.Value = fmt.Sprint(slices.Index(o.values, value))
	attributes.MaxAge = 0
	attributes.Expires = time.Time{}
	return fmt.Sprintf("cookie %v, lifetime %s", &attributes, durationClass(int64(lifetime.Seconds())))
}

// durationClass rounds seconds up to a power of two. A lifetime of the applications needs 44 s or more to fall into the next class.
func durationClass(seconds int64) string {
	if seconds <= 0 {
		return fmt.Sprint(max(seconds, -1))
	}
	return fmt.Sprintf("below %d s", 1<<bits.Len64(uint64(seconds)))
}

// keys describes the stored keys, in the databases of the sessions and of Laravel's cache.
func (o *observer) keys() (seen []string) {
	for _, db := range []string{"1", "0"} {
		suite.Do(o.t, o.store, "SELECT", db)
		for _, key := range o.list("KEYS", "*") {
			name := sessionID.ReplaceAllStringFunc(key, func(id string) string { return fmt.Sprintf("(%d characters)", len(id)) })
			ttl := suite.Do(o.t, o.store, "TTL", key).(int64)
			seen = append(seen, fmt.Sprintf("key %s in database %s, TTL %s", name, db, durationClass(ttl)))
		}
	}
	slices.Sort(seen)
	return seen
}

// corrupt edits each string, and each field of a hash, in the database of the sessions.
func (o *observer) corrupt(edit func(value string) string) {
	suite.Do(o.t, o.store, "SELECT", "0")
	for _, key := range o.list("KEYS", "*") {
		if suite.Do(o.t, o.store, "TYPE", key) != "hash" {
			suite.Do(o.t, o.store, "SET", key, edit(suite.Do(o.t, o.store, "GET", key).(string)), "KEEPTTL")
			continue
		}
		for field := range slices.Chunk(o.list("HGETALL", key), 2) {
			suite.Do(o.t, o.store, "HSET", key, field[0], edit(field[1]))
		}
	}
}

func (o *observer) list(command ...string) (words []string) {
	for _, word := range suite.Do(o.t, o.store, command...).([]any) {
		words = append(words, word.(string))
	}
	return words
}
