package suite

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"holdfast/test/kit/wait"
)

// Visitor is a user of an application in test/internal/frameworks, with a browser that keeps its cookies.
type Visitor struct {
	name    string // of the framework
	port    int
	page    string
	browser http.Client

	mu     sync.Mutex
	counts map[int]bool // that pages have shown
	tally  Tally
}

// Tally is what visitors have seen.
type Tally struct {
	Served    int // pages that showed the user
	Anonymous int // pages that asked for a login
	Unsaved   int // served pages whose change to the session was lost, so that another showed the same count
	Failed    []error
}

// Add adds another tally to t.
func (t *Tally) Add(other Tally) {
	t.Served += other.Served
	t.Anonymous += other.Anonymous
	t.Unsaved += other.Unsaved
	t.Failed = append(t.Failed, other.Failed...)
}

// NewVisitor returns a visitor without cookies.
func NewVisitor(name string, port int) *Visitor {
	jar, _ := cookiejar.New(nil) // never fails
	v := &Visitor{name: name, port: port, page: fmt.Sprintf("http://127.0.0.1:%d/", port), counts: map[int]bool{}}
	// On a connection that it has used before, net/http would repeat a failed request and so hide the failure.
	v.browser = http.Client{Jar: jar, Timeout: wait.Timeout, Transport: &http.Transport{DisableKeepAlives: true}}
	return v
}

// Credentials returns the form with which visitors log in.
func Credentials() url.Values { return url.Values{"user": {"ada"}, "password": {"secret"}} }

// LogIn waits until an application serves, and logs in.
func LogIn(t *testing.T, name string, port int) *Visitor {
	t.Helper()
	v := NewVisitor(name, port)
	var reply string
	var err error
	wait.Until(t, name+" to listen", func() bool {
		reply, err = body(v.browser.PostForm(v.page, Credentials()))
		return !errors.Is(err, syscall.ECONNREFUSED)
	})
	if err != nil || reply != "welcome" {
		t.Fatalf("%s: nobody can log in: %q, %v", name, reply, err)
	}
	return v
}

// Copy returns another visitor with a copy of v's present cookies.
func (v *Visitor) Copy() *Visitor {
	other := NewVisitor(v.name, v.port)
	site, _ := url.Parse(v.page) // NewVisitor has formatted it
	other.browser.Jar.SetCookies(site, v.browser.Jar.Cookies(site))
	return other
}

// Stay visits again and again until ctx ends. Concurrent calls are tabs of one browser.
func (v *Visitor) Stay(ctx context.Context) {
	for ctx.Err() == nil {
		v.Visit()
		time.Sleep(250 * time.Millisecond)
	}
}

// Load returns the page as the visitor sees it.
func (v *Visitor) Load() (string, error) { return v.Get("") }

// Get returns another page of the application. The path has no leading slash.
func (v *Visitor) Get(path string) (string, error) { return body(v.browser.Get(v.page + path)) }

// Post submits a form, and returns nil if the answer is a page or a redirect, which it does not follow.
func (v *Visitor) Post(path string, form url.Values) error {
	browser := v.browser
	browser.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	response, err := browser.PostForm(v.page+path, form)
	if err == nil && response.StatusCode/100 == 3 {
		return response.Body.Close()
	}
	_, err = body(response, err)
	return err
}

// LogOut logs out in the framework's usual way.
func (v *Visitor) LogOut(t *testing.T) {
	t.Helper()
	if err := v.Post("logout", nil); err != nil {
		t.Fatalf("%s: nobody can log out: %v", v.name, err)
	}
}

// Visit loads the page once, and adds the outcome to the tally.
func (v *Visitor) Visit() {
	reply, err := v.Load()
	count, malformed := strconv.Atoi(strings.TrimPrefix(reply, "ada "))
	v.mu.Lock()
	defer v.mu.Unlock()
	switch {
	case strings.HasSuffix(reply, "please log in"): // with any status, and after any warning
		v.tally.Anonymous++
	case err != nil:
		v.tally.Failed = append(v.tally.Failed, err)
	case malformed != nil:
		v.tally.Failed = append(v.tally.Failed, fmt.Errorf("the page shows %.200q", reply))
	default:
		v.tally.Served++
		if v.counts[count] {
			v.tally.Unsaved++
		}
		v.counts[count] = true
	}
}

// Answered returns how many pages of the present tally did not fail.
func (v *Visitor) Answered() int {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.tally.Served + v.tally.Anonymous
}

// TakeTally returns the tally and begins a new one.
func (v *Visitor) TakeTally() Tally {
	v.mu.Lock()
	defer v.mu.Unlock()
	tally := v.tally
	v.tally = Tally{}
	return tally
}

// ErrErrorPage is in the error of a request that the application has answered with an unexpected status.
var ErrErrorPage = errors.New("error page")

// body returns the body of a response with status 200.
func body(response *http.Response, err error) (string, error) {
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%w %s: %.200s", ErrErrorPage, response.Status, text)
	}
	return string(text), err
}
