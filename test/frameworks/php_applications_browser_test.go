//go:build long

package frameworks

import (
	"context"
	"fmt"
	"html"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strings"
	"time"

	"holdfast/test/kit/wait"
)

// phpOrigin is the same for all installations, because DokuWiki derives a cookie's name from the port.
const phpOrigin = "http://localhost"

// phpBrowser visits one web server at its Unix socket, and keeps cookies.
type phpBrowser struct {
	transport http.RoundTripper
	jar       http.CookieJar
	step      string    // of the test; begins each line of responses
	responses *[]string // the status and cookies of each, without what differs between two runs
}

func newPHPBrowser(socket string) *phpBrowser {
	dial := func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", socket) }
	jar, _ := cookiejar.New(nil)
	return &phpBrowser{transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}, jar: jar, responses: new([]string)}
}

// guest returns a browser without cookies, whose responses are recorded with b's.
func (b *phpBrowser) guest() *phpBrowser {
	guest := *b
	guest.jar, _ = cookiejar.New(nil)
	guest.step += ", in another browser"
	return &guest
}

// clone returns a guest with a copy of b's cookies.
func (b *phpBrowser) clone() *phpBrowser {
	origin, _ := url.Parse(phpOrigin)
	clone := b.guest()
	clone.jar.SetCookies(origin, b.jar.Cookies(origin))
	return clone
}

// cookie returns the value of a cookie, or "" if the browser does not have it.
func (b *phpBrowser) cookie(name string) string {
	origin, _ := url.Parse(phpOrigin)
	for _, cookie := range b.jar.Cookies(origin) {
		if cookie.Name == name {
			return cookie.Value
		}
	}
	return ""
}

// RoundTrip records each response, also those that redirect.
func (b *phpBrowser) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := b.transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	line := fmt.Sprintf("%s: %s %s: %d", b.step, request.Method, request.URL.Path, response.StatusCode)
	for _, cookie := range response.Cookies() {
		line += " [" + withoutValues(*cookie) + "]"
	}
	*b.responses = append(*b.responses, line)
	return response, nil
}

// withoutValues formats a cookie's name and attributes. It rounds the lifetime, from which PHP may subtract a second.
func withoutValues(cookie http.Cookie) string {
	cookie.Value = ""
	cookie.Expires = time.Time{}
	if cookie.MaxAge > 0 {
		lifetime := time.Duration(cookie.MaxAge) * time.Second
		cookie.MaxAge = int(lifetime.Round(time.Hour).Seconds())
	}
	return cookie.String()
}

func (b *phpBrowser) client() *http.Client {
	return &http.Client{Transport: b, Jar: b.jar, Timeout: wait.Timeout}
}

// get follows redirects, and returns a page that has status 200 and contains all the wanted texts.
func (b *phpBrowser) get(path string, want ...string) (string, error) {
	response, err := b.client().Get(phpOrigin + path)
	if err != nil {
		return "", err
	}
	return pageWith(response, want)
}

// post is like get, with a form.
func (b *phpBrowser) post(path string, form url.Values, want ...string) (string, error) {
	response, err := b.client().PostForm(phpOrigin+path, form)
	if err != nil {
		return "", err
	}
	return pageWith(response, want)
}

func pageWith(response *http.Response, want []string) (string, error) {
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	if err != nil {
		return "", err
	}
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: got %s: %.1000s", response.Request.URL, response.Status, page)
	}
	for _, text := range want {
		if !strings.Contains(string(page), text) {
			return "", fmt.Errorf("%s lacks %q: %.1000s", response.Request.URL, text, page)
		}
	}
	return string(page), nil
}

// inputValue returns the value of the first input with a name on a page, or "" if there is none.
func inputValue(page, name string) string {
	match := regexp.MustCompile(`name="` + name + `"\s+value="([^"]*)"`).FindStringSubmatch(page)
	if match == nil {
		return ""
	}
	return html.UnescapeString(match[1])
}
