//go:build long

package frameworks

import (
	"bufio"
	"fmt"
	"net"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
)

// roundcube stores a serialized array without a prefix. Its entry "vars" is a string in the format of PHP's sessions, and a save
// rebuilds the other entries.
func roundcube() webApplication {
	return webApplication{
		name:       "Roundcube",
		user:       webAccount{"lovelace", "1"}, // The first login creates an account.
		other:      webAccount{"babbage", "2"},
		answers:    []string{"--user-id", "1", "--user-id", "2", "--prefix", ""},
		pages:      []string{"/?_task=mail", "/?_task=settings", "/?_task=addressbook", "/?_task=mail"},
		savingPage: "/?_task=settings",
		start:      startRoundcube,
		logIn: func(b *phpBrowser, name string) error {
			return submitForm(b, "/?_task=login", url.Values{"_user": {name}, "_pass": {webPassword}})
		},
		logOut: logOutOfRoundcube,
		isLoggedIn: func(b *phpBrowser, name string) (bool, error) {
			page, err := b.get("/?_task=mail")
			return strings.Contains(page, `username">`+name), err
		},
	}
}

func logOutOfRoundcube(b *phpBrowser) error {
	page, err := b.get("/?_task=mail")
	if err != nil {
		return err
	}
	token := regexp.MustCompile(`"request_token":"(\w+)"`).FindStringSubmatch(page)
	if token == nil {
		return fmt.Errorf("the page has no token: %.1000s", page)
	}
	_, err = b.get("/?_task=logout&_token="+token[1], "_pass")
	return err
}

func startRoundcube(t *testing.T, store string) string {
	unpacked := suite.Installed(t, "roundcube")
	root := filepath.Join(unpacked, "usr", "share", "roundcube")
	dir := t.TempDir()
	ini := fmt.Sprintf("include_path = %q\nauto_prepend_file = %q\n", unpacked+"/usr/share/php:/usr/share/php", dir+"/root.php")
	writeTree(t, dir, map[string]string{
		"application.ini":  phpSettingsWithSQLite(unpacked) + ini,
		"root.php":         fmt.Sprintf("<?php define('INSTALL_PATH', '%s/');", root), // in place of Debian's absolute path
		"defaults.inc.php": fmt.Sprintf("<?php require '%s/etc/roundcube/defaults.inc.php';", unpacked),
		"config.inc.php":   fmt.Sprintf(roundcubeSettings, listen(t, serveEmptyMailbox), store),
		"fpm.conf":         fmt.Sprintf(applicationPool, dir, "ROUNDCUBE"),
		"nginx.conf":       fmt.Sprintf(applicationServer, dir, root),
	})
	runFPM(t, dir, "", "PHP_INI_SCAN_DIR=:"+dir)
	awaitSocket(t, filepath.Join(dir, "fpm.sock"))
	return filepath.Join(dir, "nginx.sock")
}

// roundcubeSettings is the format of config.inc.php, for the addresses of the IMAP server and the store.
const roundcubeSettings = `<?php
$config['db_dsnw'] = 'sqlite:///' . __DIR__ . '/roundcube.db';
$config['temp_dir'] = __DIR__;
$config['log_driver'] = 'php';
$config['des_key'] = 'the-key-of-a-test-123456';
$config['plugins'] = [];
$config['enable_spellcheck'] = false;
$config['imap_host'] = '%s';
$config['session_storage'] = 'redis';
$config['redis_hosts'] = ['%s'];
`

// serveEmptyMailbox is as much of an IMAP server as Roundcube needs. It accepts every login.
func serveEmptyMailbox(client *net.TCPConn) {
	defer client.Close()
	data := map[string]string{
		"CAPABILITY": "* CAPABILITY IMAP4rev1\r\n",
		"LIST":       "* LIST () \"/\" INBOX\r\n",
		"LSUB":       "* LSUB () \"/\" INBOX\r\n",
		"SELECT":     "* 0 EXISTS\r\n",
		"STATUS":     "* STATUS INBOX (MESSAGES 0 UNSEEN 0)\r\n",
		"LOGOUT":     "* BYE\r\n",
	}
	fmt.Fprint(client, "* OK ready\r\n")
	for lines := bufio.NewScanner(client); lines.Scan(); {
		tag, rest, _ := strings.Cut(lines.Text(), " ")
		command, _, _ := strings.Cut(rest, " ")
		fmt.Fprintf(client, "%s%s OK done\r\n", data[command], tag)
	}
}
