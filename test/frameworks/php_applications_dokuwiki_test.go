//go:build long

package frameworks

import (
	"crypto/sha1"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// wikiArchiveBytes is the size of a media file that exceeds PHP's memory_limit.
const wikiArchiveBytes = 200 << 20

// dokuWiki is a wiki that only its user may read. It closes and reopens its session within a page.
func dokuWiki() phpApplication {
	return phpApplication{
		name:               "DokuWiki",
		root:               "dokuwiki",
		cookie:             "DokuWiki",
		copyOutlivesLogout: true,
		configure:          configureWiki,
		logIn: func(b *phpBrowser) error {
			return submitToWiki(b, url.Values{"do": {"login"}, "u": {phpUser}, "p": {phpPassword}}, "Logged in as")
		},
		work:     writeWikiPage,
		download: downloadWikiArchive,
		logOut: func(b *phpBrowser) error {
			return submitToWiki(b, url.Values{"do": {"logout"}}, "You are currently not logged in")
		},
		isLoggedIn: func(b *phpBrowser) (bool, error) {
			page, err := b.get("/doku.php?do=login")
			return strings.Contains(page, "Logged in as"), err
		},
	}
}

func configureWiki(t *testing.T, dir string) {
	for _, name := range strings.Fields("attic cache index locks log media_attic media_meta meta pages tmp") {
		must(t, os.MkdirAll(filepath.Join(dir, "data", name), 0o700))
	}
	writeTree(t, dir, map[string]string{
		"local.php": `<?php
$conf['savedir'] = __DIR__ . '/data';
$conf['useacl'] = 1;
$conf['authtype'] = 'authplain';
$conf['updatecheck'] = 0;
$conf['dnslookups'] = 0;
`,
		"acl.auth.php":           "* @ALL 0\n* @user 8\n",
		"users.auth.php":         fmt.Sprintf("%s:%x:Ada:ada@localhost:user\n", phpUser, sha1.Sum([]byte(phpPassword))),
		"data/media/archive.zip": "",
	})
	must(t, os.Truncate(filepath.Join(dir, "data", "media", "archive.zip"), wikiArchiveBytes))
}

// submitToWiki posts a form with the token that DokuWiki derives from the session's id.
func submitToWiki(b *phpBrowser, form url.Values, want ...string) error {
	page, err := b.get("/doku.php?do=profile")
	if err != nil {
		return err
	}
	form.Set("sectok", inputValue(page, "sectok"))
	_, err = b.post("/doku.php", form, want...)
	return err
}

// writeWikiPage creates a page. Its trail of visited pages, which is in the session, must have that of the previous round.
func writeWikiPage(b *phpBrowser, round int) error {
	text := fmt.Sprint("The note of round ", round)
	want := []string{"<p>\n" + text}
	if round > 1 {
		want = append(want, fmt.Sprintf(`class="breadcrumbs" title="note%d"`, round-1))
	}
	return submitToWiki(b, url.Values{"do": {"save"}, "id": {fmt.Sprint("note", round)}, "wikitext": {text}}, want...)
}

func downloadWikiArchive(b *phpBrowser) error {
	const archive = phpOrigin + "/lib/exe/fetch.php?media=archive.zip"
	refusal, err := b.guest().client().Get(archive)
	if err != nil {
		return err
	}
	refusal.Body.Close()
	if refusal.StatusCode != http.StatusForbidden {
		return fmt.Errorf("a guest got %s, want 403", refusal.Status)
	}
	response, err := b.client().Get(archive)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	size, err := io.Copy(io.Discard, response.Body)
	if err != nil || size != wikiArchiveBytes {
		return fmt.Errorf("got %s with %d bytes and the error %v, want %d bytes", response.Status, size, err, wikiArchiveBytes)
	}
	return nil
}
