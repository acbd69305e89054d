package suite

import (
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"strings"
	"testing"

	"holdfast/test/kit/wait"
)

// Browser follows redirects and keeps cookies. The cookies must be protected: see guarded.
type Browser struct {
	*testing.T
	http.Client
}

func NewBrowser(t *testing.T) *Browser {
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	transport := &http.Transport{DisableKeepAlives: true} // a POST is not repeated if it meets the close of an idle connection
	return &Browser{t, http.Client{Transport: transport, Jar: guarded{jar, t}, Timeout: wait.Timeout}}
}

// guarded is a cookie jar that checks the cookies that it gets.
type guarded struct {
	http.CookieJar
	*testing.T
}

func (g guarded) SetCookies(u *url.URL, cookies []*http.Cookie) {
	for _, cookie := range cookies {
		if cookie.Value != "" && !(cookie.HttpOnly && cookie.SameSite == http.SameSiteLaxMode) {
			g.Errorf("scripts or other sites may use the cookie %v", cookie)
		}
	}
	g.CookieJar.SetCookies(u, cookies)
}

// Has gives the browser a cookie from somewhere else.
func (b *Browser) Has(page string, cookie *http.Cookie) {
	b.Helper()
	u, err := url.Parse(page)
	if err != nil {
		b.Fatal(err)
	}
	b.Jar.(guarded).CookieJar.SetCookies(u, []*http.Cookie{cookie})
}

// Sees checks that a page contains some texts.
func (b *Browser) Sees(page string, wants ...string) {
	b.Helper()
	body := b.Page(page)
	for _, want := range wants {
		if !strings.Contains(body, want) {
			b.Fatalf("%s does not show %q:\n%s", page, want, body)
		}
	}
}

func (b *Browser) Page(page string) string {
	b.Helper()
	response, err := b.Get(page)
	return b.read(response, err, http.StatusOK)
}

func (b *Browser) Submit(page, form string, status int) string {
	b.Helper()
	response, err := b.Post(page, "application/x-www-form-urlencoded", strings.NewReader(form))
	return b.read(response, err, status)
}

func (b *Browser) read(response *http.Response, err error, status int) string {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != status {
		b.Fatalf("%s: %s, want %d, %v\n%s", response.Request.URL, response.Status, status, err, body)
	}
	return string(body)
}
