//go:build long

package frameworks

import (
	"fmt"
	"html"
	"net/url"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
)

// setUp runs a shell script in a directory, with further environment variables.
func setUp(t *testing.T, dir, script string, env ...string) {
	t.Helper()
	command := exec.CommandContext(t.Context(), "sh", "-ec", script)
	command.Dir = dir
	command.Env = append(command.Environ(), env...)
	if out, err := command.CombinedOutput(); err != nil {
		t.Fatalf("set up the application: %v\n%s", err, out)
	}
}

// phpSettingsWithSQLite returns lines of php.ini without time limits, for an application that is unpacked together with PDO's
// driver for SQLite.
func phpSettingsWithSQLite(unpacked string) string {
	ini := "log_errors = On\nmax_execution_time = 0\ndefault_socket_timeout = 120\n"
	drivers, _ := filepath.Glob(filepath.Join(unpacked, "usr", "lib", "php", "*", "pdo_sqlite.so")) // only if the machine lacks it
	for _, driver := range drivers {
		ini += fmt.Sprintf("extension = %q\n", driver)
	}
	return ini
}

// submitForm loads a page, and posts some fields to its path, together with the hidden inputs of its form that posts.
func submitForm(b *phpBrowser, path string, fields url.Values) error {
	page, err := b.get(path)
	if err != nil {
		return err
	}
	form := regexp.MustCompile(`(?is)<form[^>]* method=.post.*?</form>`).FindString(page)
	for _, input := range regexp.MustCompile(`<input[^>]*>`).FindAllString(form, -1) {
		if name := attribute(input, "name"); attribute(input, "type") == "hidden" && !fields.Has(name) {
			fields.Set(name, attribute(input, "value"))
		}
	}
	_, err = b.post(path, fields)
	return err
}

// attribute returns the value of an attribute of an HTML tag, or "" if the tag lacks it.
func attribute(tag, name string) string {
	match := regexp.MustCompile(`\s` + name + `=(?:"([^"]*)"|'([^']*)')`).FindStringSubmatch(tag)
	if match == nil {
		return ""
	}
	return html.UnescapeString(match[1] + match[2])
}
