//go:build long

package compat

import (
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// The page "Your devices" of examples/express-login, turned on as its README says.
func TestDevicesPage(t *testing.T) {
	t.Parallel()
	agent := suite.StartAgent(t, suite.Start(t), 1)
	app := startExample(t, "express-login", agent)
	logIn := func(form string) *suite.Browser {
		b := suite.NewBrowser(t)
		b.Submit(app+"/login", form, http.StatusOK)
		return b
	}
	own := regexp.MustCompile(`(?s)This device.*?value="(\w+)"`)
	handle := func(b *suite.Browser, devices int) string {
		t.Helper()
		page := b.Page(app + "/devices")
		if strings.Count(page, "<li>") != devices || strings.Count(page, "This device") != 1 {
			t.Fatalf("want %d devices, and this one marked:\n%s", devices, page)
		}
		return "handle=" + own.FindStringSubmatch(page)[1]
	}
	const ada = "user=ada&password=lovelace"
	laptop, phone, tablet, grace := logIn(ada), logIn(ada), logIn(ada), logIn("user=grace&password=hopper")

	if page := laptop.Submit(app+"/devices/end-all", "", http.StatusServiceUnavailable); !strings.Contains(page, "POLICY PRESET") {
		t.Errorf("without the policy, the page shows:\n%s", page)
	}
	laptop.Sees(app, "Hello ada")
	readme, err := os.ReadFile(filepath.Join(harness.Root(), "examples", "express-login", "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	suite.MustDo(t, agent, strings.Fields(regexp.MustCompile(`POLICY PRESET .*`).FindString(string(readme)))...)

	// Nothing ends for a request without the cookie, as another site's form sends it, nor for a link or another user.
	stranger := suite.NewBrowser(t)
	stranger.Sees(app+"/devices", "Log in")
	stranger.Submit(app+"/devices/end", handle(phone, 3), http.StatusOK)
	if response, err := laptop.Get(app + "/devices/end-all"); err != nil || response.Body.Close() != nil || response.StatusCode != http.StatusNotFound {
		t.Fatalf("GET /devices/end-all: %v, %v", response, err)
	}
	grace.Submit(app+"/devices/end", handle(phone, 3), http.StatusOK)
	for _, form := range []string{"", "handle=x", "handle=1&handle=2"} {
		laptop.Submit(app+"/devices/end", form, http.StatusBadRequest)
	}

	laptop.Submit(app+"/devices/end", handle(phone, 3), http.StatusOK)
	phone.Sees(app, "Log in")
	handle(tablet, 2)
	laptop.Submit(app+"/devices/end-all", "", http.StatusOK)
	laptop.Sees(app, "Log in")
	tablet.Sees(app, "Log in")
	handle(grace, 1)

	key := suite.MustDo(t, agent, "KEYS", "login:*").([]any)[0].(string)
	suite.MustDo(t, agent, "SET", key, strings.Replace(suite.MustDo(t, agent, "GET", key).(string), "grace", "<i>", 1))
	grace.Sees(app+"/devices", "Where &#60;i&#62; is logged in")
}
