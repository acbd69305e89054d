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

// phpMyAdmin manages the MariaDB at a socket. It turns on PHP's strict mode, and changes its session's id at the login. Without a
// blowfish_secret, the session holds the key to the password in the cookie.
func phpMyAdmin(socket string) phpApplication {
	return phpApplication{
		name:   "phpMyAdmin",
		root:   "phpmyadmin",
		cookie: "phpMyAdmin",
		configure: func(t *testing.T, dir string) {
			writeTree(t, dir, map[string]string{"config.inc.php": fmt.Sprintf(`<?php
$cfg['Servers'][1] = ['auth_type' => 'cookie', 'host' => 'localhost', 'socket' => '%s'];
$cfg['TempDir'] = __DIR__ . '/temp';
$cfg['VersionCheck'] = false;
$cfg['SendErrorReports'] = 'never';
`, socket)})
		},
		logIn: logInToPHPMyAdmin,
		work:  queryPHPMyAdmin,
		logOut: func(b *phpBrowser) error {
			page, err := b.get("/index.php")
			if err != nil {
				return err
			}
			_, err = b.post("/index.php?route=/logout", url.Values{"token": {inputValue(page, "token")}}, "pma_password")
			return err
		},
		isLoggedIn: func(b *phpBrowser) (bool, error) {
			page, err := b.get("/index.php")
			return strings.Contains(page, phpUser+"@localhost"), err
		},
	}
}

func logInToPHPMyAdmin(b *phpBrowser) error {
	page, err := b.get("/index.php", "pma_password")
	if err != nil {
		return err
	}
	form := url.Values{"pma_username": {phpUser}, "pma_password": {phpPassword}, "server": {"1"}}
	form.Set("token", inputValue(page, "token"))
	form.Set("set_session", inputValue(page, "set_session"))
	_, err = b.post("/index.php?route=/", form, phpUser+"@localhost")
	return err
}

// queryPHPMyAdmin runs a query, and changes a preference. The session holds the forms' token, and the preference of the previous round.
func queryPHPMyAdmin(b *phpBrowser, round int) error {
	page, err := b.get("/index.php?route=/server/sql")
	if err != nil {
		return err
	}
	call := func(route string, form url.Values, want string) error {
		form.Set("token", inputValue(page, "token"))
		form.Set("ajax_request", "true")
		_, err := b.post("/index.php?route="+route, form, `"success":true`, want)
		return err
	}
	query := fmt.Sprintf("SELECT CONCAT(CURRENT_USER(), ' in round ', %d)", round)
	if err := call("/import", url.Values{"sql_query": {query}}, fmt.Sprint(phpUser, "@localhost in round ", round)); err != nil {
		return err
	}
	width := func(round int) string { return fmt.Sprint(1000 + round) }
	if round > 1 {
		if err := call("/config/get", url.Values{"key": {"NavigationWidth"}}, `"value":`+width(round-1)); err != nil {
			return err
		}
	}
	return call("/config/set", url.Values{"key": {"NavigationWidth"}, "value": {width(round)}}, "")
}

// startMariaDB starts a server that has the user's account, and returns its Unix socket. It has no TCP port.
func startMariaDB(t *testing.T) string {
	usr := filepath.Join(suite.Installed(t, "php-applications"), "usr")
	libraries, _ := filepath.Glob(filepath.Join(usr, "lib", "*-linux-*"))
	dir := t.TempDir()
	writeTree(t, dir, map[string]string{"account.sql": fmt.Sprintf("CREATE USER %s@localhost IDENTIFIED BY '%s';\n", phpUser, phpPassword)})
	const options = ` --no-defaults --basedir="$USR" --datadir="$PWD/data" --tmpdir="$PWD" --skip-name-resolve --innodb-log-file-size=4M`
	const create = `"$USR/bin/mariadb-install-db"` + options + ` --skip-test-db`
	const serve = `exec "$USR/sbin/mariadbd"` + options + ` --user="$(id -un)" --skip-networking --socket="$PWD/db.sock" --init-file="$PWD/account.sql"`
	suite.StartServer(t, "MariaDB", dir, create+" && "+serve, "USR="+usr, "LD_LIBRARY_PATH="+strings.Join(libraries, ":"))
	socket := filepath.Join(dir, "db.sock")
	awaitSocket(t, socket)
	return socket
}
