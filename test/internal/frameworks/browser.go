package frameworks

import (
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"testing"
	"time"
)

const loggedOut = "please log in"

// site is a running application, with the gate at which its slow request waits.
type site struct {
	t       *testing.T
	url     *url.URL
	gate    string
	waiting chan chan struct{} // from a request at the gate: closing the channel releases it
}

func newSite(t *testing.T, port int) *site {
	s := &site{t: t, url: &url.URL{Scheme: "http", Host: fmt.Sprintf("127.0.0.1:%d", port)}, waiting: make(chan chan struct{}, 1)}
	gate := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		release := make(chan struct{})
		s.waiting <- release
		select {
		case <-release:
		case <-t.Context().Done():
		}
	}))
	t.Cleanup(gate.Close)
	s.gate = gate.URL
	return s
}

// browser is a device with its cookies.
type browser struct {
	*site
	client http.Client
}

func (s *site) newBrowser() *browser {
	jar, _ := cookiejar.New(nil) // never fails
	// Without keep-alive, no request meets a connection that the server is closing.
	return &browser{s, http.Client{Jar: jar, Timeout: time.Minute, Transport: &http.Transport{DisableKeepAlives: true}}}
}

// clone returns another browser with a copy of the cookies.
func (b *browser) clone() *browser {
	other := b.newBrowser()
	other.client.Jar.SetCookies(b.url, b.client.Jar.Cookies(b.url))
	return other
}

func (b *browser) logIn(user string) *browser {
	b.t.Helper()
	b.post("/", url.Values{"user": {user}, "password": {"secret"}}, "welcome")
	return b
}

func (b *browser) logOut() {
	b.t.Helper()
	b.post("/logout", url.Values{"way": {""}}, "goodbye")
}

func (b *browser) post(path string, form url.Values, want string) {
	b.t.Helper()
	if got, err := text(b.client.PostForm(b.url.String()+path, form)); err != nil || got != want {
		b.t.Fatalf("POST %s: %.500q, %v, want %q", path, got, err, want)
	}
}

func (b *browser) visit() string {
	b.t.Helper()
	page, err := text(b.client.Get(b.url.String()))
	if err != nil {
		b.t.Fatalf("GET /: %v: %.500s", err, page)
	}
	return page
}

func (b *browser) sees(pages ...string) {
	b.t.Helper()
	for _, want := range pages {
		if got := b.visit(); got != want {
			b.t.Fatalf("the page shows %.500q, want %q", got, want)
		}
	}
}

// race calls end after a slow request has loaded the session and before it saves it. It returns who is logged in
// afterwards: "browser", "old cookie" if only a copy from before is, or "no". It returns "errors" if the application cannot
// load what was saved.
func (b *browser) race(end func()) string {
	b.t.Helper()
	old := b.clone()
	finish := b.beginSlow(func() (*http.Response, error) { return b.client.Get(b.url.String() + "/?slow=1") })
	end()
	finish()
	switch page, err := text(b.client.Get(b.url.String())); {
	case err != nil:
		return "errors"
	case page != loggedOut:
		return "browser"
	case old.visit() != loggedOut:
		return "old cookie"
	}
	return "no"
}

// beginSlow returns when a slow request has loaded its session. finish lets it save that, and waits for its response.
func (b *browser) beginSlow(send func() (*http.Response, error)) (finish func()) {
	b.t.Helper()
	done := make(chan error, 1)
	go func() {
		response, err := send()
		if err == nil { // with any status: some frameworks notice that the session has gone
			_, err = io.Copy(io.Discard, response.Body)
			response.Body.Close()
		}
		done <- err
	}()
	var release chan struct{}
	select {
	case release = <-b.waiting:
	case err := <-done:
		b.t.Fatalf("the slow request did not reach the gate: %v", err)
	}
	return func() {
		close(release)
		if err := <-done; err != nil {
			b.t.Fatal(err)
		}
	}
}

func text(response *http.Response, err error) (string, error) {
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("status %s", response.Status)
	}
	return string(body), err
}
