//go:build long

package frameworks

import (
	"fmt"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/need"
)

// mediaWiki stores a serialized array, of which a save keeps the entry "data" and rebuilds the rest. It saves a session only after
// a change, such as the first use of each kind of token.
func mediaWiki() webApplication {
	return webApplication{
		name:       "MediaWiki",
		user:       webAccount{"Lovelace", "3"},
		other:      webAccount{"Babbage", "4"},
		answers:    []string{"--user-id", "3", "--user-id", "4", "--prefix", "wiki:MWSession:"},
		pages:      []string{"/index.php?title=Main_Page", "/index.php?title=Special:Watchlist", "/index.php?title=Special:CreateAccount"},
		savingPage: "/api.php?action=query&meta=tokens&type=login&format=json",
		start:      startMediaWiki,
		logIn: func(b *phpBrowser, name string) error {
			return submitForm(b, "/index.php?title=Special:UserLogin", url.Values{"wpName": {name}, "wpPassword": {webPassword}})
		},
		logOut: func(b *phpBrowser) error {
			return submitForm(b, "/index.php?title=Special:UserLogout", url.Values{})
		},
		isLoggedIn: func(b *phpBrowser, name string) (bool, error) {
			page, err := b.get("/index.php?title=Main_Page")
			return strings.Contains(page, `"wgUserName":"`+name+`"`), err
		},
	}
}

func startMediaWiki(t *testing.T, store string) string {
	need.Programs(t, "php")
	unpacked := suite.Installed(t, "mediawiki")
	root := filepath.Join(unpacked, "usr", "share", "mediawiki")
	dir := t.TempDir()
	writeTree(t, dir, map[string]string{
		"application.ini": phpSettingsWithSQLite(unpacked),
		"additions.php":   fmt.Sprintf(mediaWikiSettings, store),
		"fpm.conf":        fmt.Sprintf(applicationPool, dir, "MEDIAWIKI") + "clear_env = no\n",
		"nginx.conf":      fmt.Sprintf(applicationServer, dir, root),
	})
	env := []string{"PHP_INI_SCAN_DIR=:" + dir, "MW_CONFIG_FILE=" + filepath.Join(dir, "LocalSettings.php")}
	setUp(t, dir, `php "$SCRIPTS/install.php" --dbtype sqlite --dbpath "$PWD/data" --dbname wiki --confpath "$PWD" \
	--server http://localhost --scriptpath '' --skins Vector --pass "$PASSWORD" Wiki Administrator
echo 'require __DIR__ . "/additions.php";' >> LocalSettings.php
for name in Lovelace Babbage; do
	php "$SCRIPTS/createAndPromote.php" $name "$PASSWORD"
done`, append(env, "SCRIPTS="+filepath.Join(root, "maintenance"), "PASSWORD="+webPassword)...)
	runFPM(t, dir, "", env...)
	awaitSocket(t, filepath.Join(dir, "fpm.sock"))
	return filepath.Join(dir, "nginx.sock")
}

// mediaWikiSettings is the format of what is added to the installer's LocalSettings.php, for the store's address.
const mediaWikiSettings = `<?php
$wgPingback = false;
$wgJobRunRate = 0;
$wgCacheDirectory = __DIR__ . '/cache';
$wgDBerrorLog = false;
$wgDebugLogGroups = [];
$wgShowExceptionDetails = true;

// RedisBagOStuff has no setting for its read timeout of one second, which a held save would exceed.
class PatientRedisBagOStuff extends RedisBagOStuff {
    public function __construct($params) {
        parent::__construct($params);
        $this->redisPool = RedisConnectionPool::singleton(['serializer' => 'none', 'connectTimeout' => 120, 'readTimeout' => 120]);
    }
}
$wgObjectCaches['redis'] = ['class' => PatientRedisBagOStuff::class, 'servers' => ['%s']];
$wgSessionCacheType = 'redis';
`
