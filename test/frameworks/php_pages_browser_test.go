//go:build long

package frameworks

import (
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/test/kit/wait"
)

// observation is one thing that a visit has shown, such as the "cookies" of the "parallel" page in step 2.
type observation struct {
	step              int
	page, kind, value string
}

// phpHandler is a way to keep the sessions of generated pages, which two pools of PHP-FPM serve.
type phpHandler struct {
	name string // of the pool without output buffering; the other adds "-buffered"
	site *phpSite
	sessionStore
	linger time.Duration // how long linger() waits
}

// phpSite is a PHP-FPM that runs generated pages.
type phpSite struct {
	t        *testing.T
	dir, url string
	gate     string
	paused   chan pausedPage
}

type pausedPage struct {
	streams bool // it has sent its headers
	lingers bool
	resume  chan struct{}
}

func newPHPSite(t *testing.T) *phpSite {
	s := &phpSite{t: t, dir: t.TempDir(), paused: make(chan pausedPage)}
	gate := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		page := pausedPage{r.FormValue("streams") == "1", r.FormValue("lingers") == "1", make(chan struct{})}
		s.paused <- page
		select {
		case <-page.resume:
		case <-t.Context().Done():
		}
	}))
	t.Cleanup(gate.Close)
	s.gate = gate.URL
	return s
}

// run makes a visit, and returns what it has shown. Each session id is replaced by the order of its appearance.
func (h phpHandler) run(v visit) []observation {
	h.clear()
	b := pageBrowser{phpHandler: h, visit: v, cookies: map[string]string{}}
	if v.cookie != "" {
		b.cookies["PHPSESSID"], b.cookies["shop"] = v.cookie, v.cookie
	}
	ids := map[string]string{}
	number := func(id string) string {
		if ids[id] == "" {
			ids[id] = fmt.Sprint("id", len(ids)+1)
		}
		return ids[id]
	}
	var all []observation
	for i, s := range v.steps {
		for _, o := range b.take(s) {
			o.step = i + 1
			o.value = phpID.ReplaceAllStringFunc(o.value, number)
			all = append(all, o)
		}
		var stored []string
		for id, data := range h.takeStock() {
			stored = append(stored, fmt.Sprintf("%s=%s", ids[id], abridge(data)))
		}
		slices.Sort(stored)
		all = append(all, observation{i + 1, "store", "sessions", strings.Join(stored, "\n")})
	}
	return all
}

var (
	phpID         = regexp.MustCompile(`\b[0-9a-f]{32}\b`)
	downloadPiece = strings.Repeat("d", 1<<16)

	// incidental matches what must differ between runs: times, amounts of memory, and the places in messages where the pool's
	// own file or the final save runs.
	incidental = regexp.MustCompile(`(?m)^\[[^]]* UTC\] |expires=[^;]*|allocate \d+|(files|in-code|prepended|released|phpredis)(-buffered)?\.php|` +
		`session_write_close\(\): |PHP Request Shutdown: | in (Unknown|\S*SessionHandler\.php) on line \d+`)
)

func abridge(text string) string {
	if len(text) < 1000 {
		return text
	}
	return fmt.Sprintf("%.100s… %d bytes with the checksum %x", text, len(text), crc32.ChecksumIEEE([]byte(text)))
}

// pageBrowser makes a visit with a handler.
type pageBrowser struct {
	phpHandler
	visit   visit
	cookies map[string]string
}

// take runs a step. The parallel page has the last word on the cookies, as a page that waited usually does.
func (b pageBrowser) take(s step) []observation {
	t := b.site.t
	first := b.request("first", s.page)
	var paused pausedPage
	select {
	case <-first.done:
		return b.finish(first)
	case paused = <-b.site.paused:
	}
	if paused.streams {
		wait.Until(t, "the beginning of a stream", func() bool { return isClosed(first.begun) })
		b.accept(first)
	}
	b.watchWaits()
	second := b.request("parallel", s.parallel)
	wait.Until(t, "the parallel page to end or wait", func() bool { return isClosed(second.done) || b.hasWaiter() })
	waited := observation{page: "parallel", kind: "wait", value: fmt.Sprint(!isClosed(second.done))}
	if paused.lingers {
		time.Sleep(b.linger)
	}
	close(paused.resume)
	return slices.Concat(b.finish(first), b.finish(second), []observation{waited})
}

func isClosed(c chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// phpRequest is a page in flight. The response is set when begun is closed, and the body when done is.
type phpRequest struct {
	name, file  string
	begun, done chan struct{}
	response    *http.Response
	body        []byte
	err         error
}

func (b pageBrowser) request(name string, statements []string) *phpRequest {
	t := b.site.t
	r := &phpRequest{name: name, begun: make(chan struct{}), done: make(chan struct{})}
	r.file = filepath.Join(b.site.dir, name)
	must(t, os.WriteFile(r.file+".trace", nil, 0o600))
	must(t, os.WriteFile(r.file+".log", nil, 0o600))
	must(t, os.WriteFile(r.file+".php", []byte(b.visit.source(statements)), 0o600))
	pool := b.name
	if b.visit.isBuffered {
		pool += "-buffered"
	}
	query := url.Values{"page": {r.file + ".php"}, "trace": {r.file + ".trace"}, "log": {r.file + ".log"}, "gate": {b.site.gate}}
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, b.site.url+"/"+pool+"?"+query.Encode(), nil)
	must(t, err)
	for _, name := range slices.Sorted(maps.Keys(b.cookies)) {
		request.AddCookie(&http.Cookie{Name: name, Value: b.cookies[name]})
	}
	go func() {
		defer close(r.done)
		r.response, r.err = http.DefaultTransport.RoundTrip(request)
		if r.err != nil {
			return
		}
		defer r.response.Body.Close()
		close(r.begun)
		r.body, r.err = io.ReadAll(r.response.Body)
	}()
	return r
}

func (b pageBrowser) accept(r *phpRequest) {
	for _, cookie := range r.response.Cookies() {
		b.cookies[cookie.Name] = cookie.Value
	}
}

func (b pageBrowser) finish(r *phpRequest) []observation {
	t := b.site.t
	wait.Until(t, "the end of a page", func() bool { return isClosed(r.done) })
	trace, err := os.ReadFile(r.file + ".trace")
	must(t, err)
	if strings.HasSuffix(string(trace), "killed\n") { // how much of its response arrives depends on nginx's timing
		return []observation{{0, r.name, "trace", string(trace)}}
	}
	must(t, r.err)
	b.accept(r)
	log, err := os.ReadFile(r.file + ".log")
	must(t, err)
	body := strings.ReplaceAll(string(r.body), downloadPiece, "(64 KiB)")
	cookies := strings.Join(r.response.Header.Values("Set-Cookie"), "\n")
	return []observation{
		{0, r.name, "trace", string(trace)},
		{0, r.name, "status", r.response.Status + ", " + r.response.Header.Get("Cache-Control")},
		{0, r.name, "cookies", incidental.ReplaceAllString(cookies, "")},
		{0, r.name, "body", abridge(incidental.ReplaceAllString(body, ""))},
		{0, r.name, "log", incidental.ReplaceAllString(string(log), "")},
	}
}
