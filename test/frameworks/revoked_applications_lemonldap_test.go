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

// lemonLDAP is the portal of LemonLDAP::NG, a single sign-on server in Perl. It stores JSON without a prefix, and the tokens of
// its forms in the same way. The accounts are those of its demonstration backend, whose passwords are the names.
func lemonLDAP() webApplication {
	return webApplication{
		name:       "LemonLDAP",
		user:       webAccount{"dwho", "dwho"},
		other:      webAccount{"rtyler", "rtyler"},
		answers:    []string{"--user-id", "dwho", "--user-id", "rtyler", "--prefix", ""},
		pages:      []string{"/", "/?tab=loginHistory"},
		savingPage: "/",
		start:      startLemonLDAP,
		logIn: func(b *phpBrowser, name string) error {
			return submitForm(b, "/", url.Values{"user": {name}, "password": {name}})
		},
		logOut: func(b *phpBrowser) error {
			_, err := b.get("/?logout=1")
			return err
		},
		isLoggedIn: func(b *phpBrowser, name string) (bool, error) {
			page, err := b.get("/")
			return strings.Contains(page, `trspan="connectedAs"`) && strings.Contains(page, name), err
		},
	}
}

func startLemonLDAP(t *testing.T, store string) string {
	usr := filepath.Join(suite.Installed(t, "lemonldap"), "usr")
	portal := filepath.Join(usr, "share", "lemonldap-ng", "portal")
	modules, _ := filepath.Glob(filepath.Join(usr, "lib", "*", "perl5", "*"))
	libraries, _ := filepath.Glob(filepath.Join(usr, "lib", "*-linux-*"))
	dir := t.TempDir()
	writeTree(t, dir, map[string]string{
		"lemonldap-ng.ini":   fmt.Sprintf(lemonLDAPPaths, dir, portal),
		"conf/lmConf-1.json": fmt.Sprintf(lemonLDAPSettings, dir, store),
	})
	suite.StartServer(t, "LemonLDAP::NG", dir, `exec /usr/bin/perl "$USR/bin/starman" --preload-app --workers 3 --listen "$PWD/portal.sock" "$PORTAL/htdocs/index.psgi"`,
		"USR="+usr, "PORTAL="+portal, "PERL5LIB="+strings.Join(append(modules, filepath.Join(usr, "share", "perl5")), ":"),
		"LD_LIBRARY_PATH="+strings.Join(libraries, ":"),
		"LLNG_DEFAULTCONFFILE="+filepath.Join(dir, "lemonldap-ng.ini"), "LLNG_DEFAULTLOGGER=Lemonldap::NG::Common::Logger::Std")
	return filepath.Join(dir, "portal.sock")
}

// lemonLDAPPaths is the format of lemonldap-ng.ini, for a directory and that of the portal's files.
const lemonLDAPPaths = `[all]
logLevel = warn
[configuration]
type = File
dirName = %s/conf
[portal]
templateDir = %s/templates
staticPrefix = /static
languages = en
`

// lemonLDAPSettings is the format of the configuration, for a directory and the store's address. It turns off both caches of
// sessions, which would outlast a revoke, and has every request save the time of the last activity.
const lemonLDAPSettings = `{
	"cfgNum": 1,
	"cfgDate": 1,
	"portal": "http://localhost/",
	"domain": "localhost",
	"key": "the-key-of-a-test",
	"locationRules": {"localhost": {"default": "accept"}},
	"authentication": "Demo",
	"userDB": "Same",
	"passwordDB": "Demo",
	"whatToTrace": "_whatToTrace",
	"macros": {"_whatToTrace": "$_user"},
	"persistentStorage": "Apache::Session::File",
	"persistentStorageOptions": {"Directory": "%[1]s", "LockDirectory": "%[1]s"},
	"globalStorage": "Apache::Session::Browseable::Redis",
	"globalStorageOptions": {"server": "%[2]s", "timeout": 120},
	"formTimeout": 3600,
	"localSessionStorage": "",
	"handlerInternalCache": 0,
	"timeoutActivity": 3600,
	"timeoutActivityInterval": -1
}`
