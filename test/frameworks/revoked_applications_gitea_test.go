//go:build long

package frameworks

import (
	"fmt"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
)

// gitea stores gob values without a prefix, and saves the session with every request. To change the id at a login, it stores an
// empty value under the old id and reads that back.
func gitea() webApplication {
	return webApplication{
		name:       "Gitea",
		user:       webAccount{"lovelace", "2"},
		other:      webAccount{"babbage", "3"},
		answers:    []string{"--user-id", "2", "--user-id", "3", "--prefix", ""},
		pages:      []string{"/", "/explore/repos", "/notifications", "/user/settings"},
		savingPage: "/explore/repos",
		start:      startGitea,
		logIn: func(b *phpBrowser, name string) error {
			return submitToGitea(b, "/user/login", url.Values{"user_name": {name}, "password": {webPassword}})
		},
		logOut: func(b *phpBrowser) error { return submitToGitea(b, "/user/logout", url.Values{}) },
		isLoggedIn: func(b *phpBrowser, name string) (bool, error) {
			page, err := b.get("/")
			return strings.Contains(page, "Signed in as <strong>"+name), err
		},
	}
}

// submitToGitea posts a form with the token that Gitea keeps in a cookie.
func submitToGitea(b *phpBrowser, path string, form url.Values) error {
	if _, err := b.get("/user/login"); err != nil {
		return err
	}
	form.Set("_csrf", b.cookie("_csrf"))
	_, err := b.post(path, form)
	return err
}

func startGitea(t *testing.T, store string) string {
	suite.UseInstalled(t, "gitea")
	dir := t.TempDir()
	socket := filepath.Join(dir, "gitea.sock")
	writeTree(t, dir, map[string]string{"custom/conf/app.ini": fmt.Sprintf(giteaSettings, socket, store)})
	env := []string{"HOME=" + dir, "GITEA_WORK_DIR=" + dir, "PASSWORD=" + webPassword}
	setUp(t, dir, `gitea migrate
for name in administrator lovelace babbage; do
	gitea admin user create --username $name --email $name@example.com --password "$PASSWORD" --must-change-password=false
done`, env...)
	suite.StartServer(t, "Gitea", dir, "exec gitea web", env...)
	return socket
}

// giteaSettings is the format of app.ini, for Gitea's socket and the store's address.
const giteaSettings = `I_AM_BEING_UNSAFE_RUNNING_AS_ROOT = true
[server]
PROTOCOL = http+unix
HTTP_ADDR = %s
ROOT_URL = http://localhost/
DISABLE_SSH = true
OFFLINE_MODE = true
PER_WRITE_TIMEOUT = -1
[database]
DB_TYPE = sqlite3
SQLITE_TIMEOUT = 120000
[security]
INSTALL_LOCK = true
[oauth2]
ENABLED = false
[session]
PROVIDER = redis
PROVIDER_CONFIG = redis://%s/0?read_timeout=2m&write_timeout=2m&dial_timeout=2m
[cron.update_checker]
ENABLED = false
[log]
LEVEL = Warn
logger.router.MODE =
`
