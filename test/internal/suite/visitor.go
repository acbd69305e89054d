package suite

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"sync"
	"syscall"
	"testing"
	"time"
)

// Visitor is a user of an application in test/internal/frameworks, who loads its page again and again.
type Visitor struct {
	name    string // of the framework
	page    string
	browser http.Client
	tabs    sync.WaitGroup
	close   context.CancelFunc // the tabs

	mu      sync.Mutex
	visits  int // pages that showed the user
	logouts int // pages that asked for a login
	failed  []error
	longest time.Duration // that a page took
}

// LogIn waits until an application serves, and logs in. Stay and Leave come next.
func LogIn(t *testing.T, name string, port int) *Visitor {
	t.Helper()
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	v := &Visitor{name: name, page: fmt.Sprintf("http://127.0.0.1:%d/", port)}
	v.browser = http.Client{Jar: jar, Timeout: 30 * time.Second}
	var reply string
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		reply, err = body(v.browser.PostForm(v.page, url.Values{"user": {"ada"}, "password": {"secret"}}))
		if !errors.Is(err, syscall.ECONNREFUSED) {
			break
		}
	}
	if err != nil || reply != "welcome" {
		t.Fatalf("%s: nobody can log in: %q, %v", name, reply, err)
	}
	return v
}

// Stay loads the page again and again, in some tabs of the browser at the same time.
func (v *Visitor) Stay(t *testing.T, tabs int) {
	ctx, cancel := context.WithCancel(t.Context())
	v.close = cancel
	for range tabs {
		v.tabs.Go(func() {
			for ctx.Err() == nil {
				v.visit()
				time.Sleep(20 * time.Millisecond)
			}
		})
	}
}

// Load returns the page as the visitor sees it.
func (v *Visitor) Load() (string, error) { return body(v.browser.Get(v.page)) }

// LogOut logs out, which only Express and Spring Boot offer.
func (v *Visitor) LogOut(t *testing.T) {
	t.Helper()
	if reply, err := body(v.browser.PostForm(v.page+"logout", nil)); err != nil || reply != "goodbye" {
		t.Fatalf("%s: nobody can log out: %q, %v", v.name, reply, err)
	}
}

// visit loads the page once, and returns the count that it shows.
func (v *Visitor) visit() (count int) {
	asked := time.Now()
	reply, err := v.Load()
	v.mu.Lock()
	defer v.mu.Unlock()
	v.longest = max(v.longest, time.Since(asked))
	switch {
	case err != nil:
		v.failed = append(v.failed, err)
	case reply == "please log in":
		v.logouts++
	default:
		if _, err := fmt.Sscanf(reply, "ada %d", &count); err != nil {
			v.failed = append(v.failed, fmt.Errorf("the page shows %.200q", reply))
			break
		}
		v.visits++
	}
	return count
}

// requests returns how many pages the visitor has asked for.
func (v *Visitor) requests() int {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.visits + v.logouts + len(v.failed)
}

// goOn returns when each visitor has loaded some more pages.
func goOn(t *testing.T, visitors []*Visitor) {
	t.Helper()
	const pages = 10
	deadline := time.Now().Add(time.Minute)
	for _, v := range visitors {
		for before := v.requests(); v.requests() < before+pages; time.Sleep(time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatalf("%s has loaded only %d pages in a minute", v.name, v.requests()-before)
			}
		}
	}
}

// Leave closes the tabs. There must have been no error and no logout, and the session must have
// counted each visit once.
func (v *Visitor) Leave(t *testing.T) {
	t.Helper()
	v.close()
	v.tabs.Wait()
	last := v.visit()
	lost := v.visits - last
	t.Logf("%-8s %5d visits, %d errors, %d logouts, %d lost counts; the longest visit took %v", v.name+":", v.visits,
		len(v.failed), v.logouts, lost, v.longest.Round(time.Millisecond))
	if len(v.failed) > 0 || v.logouts > 0 || lost != 0 {
		t.Errorf("%s: its user must not notice that nodes die; first errors: %v", v.name, v.failed[:min(3, len(v.failed))])
	}
}

// body returns the body of a response with status 200.
func body(response *http.Response, err error) (string, error) {
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %.200s", response.Status, text)
	}
	return string(text), err
}
