//go:build long

package frameworks

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/wait"
)

// phpSetup is the lines of php.ini that choose where sessions are kept.
type phpSetup struct{ name, ini string }

// phpSetups returns the guide's recipes for an application whose code cannot change.
func phpSetups(t *testing.T, agent string) []phpSetup {
	files := suite.FrameworkFiles(t, "PHP")
	suite.UseAgent(files, agent)
	dir := t.TempDir()
	writeTree(t, dir, files)
	prepend := fmt.Sprintf("auto_prepend_file = %q\n", filepath.Join(dir, "prepend.php"))
	return []phpSetup{
		{"Holdfast's handler", prepend},
		{"phpredis's handler", files["phpredis.ini"]},
		{"phpredis's settings and Holdfast's handler", files["phpredis.ini"] + prepend},
	}
}

// installPHP configures an application in a directory of its own, and serves it with PHP-FPM behind nginx.
func installPHP(t *testing.T, application phpApplication, setup phpSetup) *phpInstallation {
	unpacked := suite.Installed(t, "php-applications")

	dir := t.TempDir()
	application.configure(t, dir)
	must(t, os.Mkdir(filepath.Join(dir, "sessions"), 0o700))
	writeTree(t, dir, map[string]string{
		"sessions.ini": debianPHPSettings(unpacked, dir) + setup.ini,
		"fpm.conf":     fmt.Sprintf(applicationPool, dir, strings.ToUpper(application.name)),
		"nginx.conf":   fmt.Sprintf(applicationServer, dir, filepath.Join(unpacked, "usr", "share", application.root)),
	})
	runFPM(t, dir, "", "PHP_INI_SCAN_DIR=:"+dir) // The empty entry stands for the machine's own directory.
	awaitSocket(t, filepath.Join(dir, "fpm.sock"))
	socket := filepath.Join(dir, "nginx.sock")
	awaitSocket(t, socket)
	return &phpInstallation{phpApplication: application, setup: setup.name, dir: dir, browser: newPHPBrowser(socket)}
}

// debianPHPSettings returns Debian's limits for PHP-FPM, and the paths to the unpacked packages and into an installation's directory.
func debianPHPSettings(unpacked, dir string) string {
	ini := fmt.Sprintf(`memory_limit = 128M
output_buffering = 4096
include_path = ".:%[1]s/usr/share/php"
session.save_path = "%[2]s/sessions"
log_errors = On
error_log = "%[2]s/php.log"
`, unpacked, dir)
	for _, name := range []string{"mysqlnd.so", "mysqli.so"} { // They are unpacked only if the machine lacks them.
		paths, _ := filepath.Glob(filepath.Join(unpacked, "usr", "lib", "php", "*", name))
		for _, path := range paths {
			ini += fmt.Sprintf("extension = %q\n", path)
		}
	}
	return ini
}

// applicationPool is the format of fpm.conf, for a directory and an application's name in upper case.
const applicationPool = `[global]
error_log = %[1]s/fpm.log
[application]
listen = %[1]s/fpm.sock
pm = static
pm.max_children = 3
env[%[2]s_CONFIG_DIR] = %[1]s
`

// applicationServer is the format of nginx.conf, for a directory and a document root.
const applicationServer = `daemon off; master_process off; pid nginx.pid; events {}
http {
	access_log off;
	client_body_temp_path tmp; fastcgi_temp_path tmp; proxy_temp_path tmp; scgi_temp_path tmp; uwsgi_temp_path tmp;
	server {
		listen unix:%[1]s/nginx.sock;
		location / {
			fastcgi_pass unix:%[1]s/fpm.sock;
			fastcgi_max_temp_file_size 0;
			fastcgi_read_timeout 2m;
			fastcgi_index index.php;
			fastcgi_split_path_info ^(.+?\.php)(/.*)$;
			fastcgi_param DOCUMENT_ROOT %[2]s;
			fastcgi_param SCRIPT_FILENAME %[2]s$fastcgi_script_name;
			fastcgi_param SCRIPT_NAME $fastcgi_script_name;
			fastcgi_param PATH_INFO $fastcgi_path_info if_not_empty;
			fastcgi_param QUERY_STRING $query_string;
			fastcgi_param REQUEST_METHOD $request_method;
			fastcgi_param REQUEST_URI $request_uri;
			fastcgi_param CONTENT_TYPE $content_type;
			fastcgi_param CONTENT_LENGTH $content_length;
			fastcgi_param SERVER_PROTOCOL $server_protocol;
			fastcgi_param SERVER_NAME $host;
			fastcgi_param SERVER_PORT 80;
			fastcgi_param REMOTE_ADDR 127.0.0.1;
		}
	}
}
`

// writeTree writes files, given by their paths below a directory.
func writeTree(t *testing.T, dir string, files map[string]string) {
	for name, text := range files {
		path := filepath.Join(dir, name)
		must(t, os.MkdirAll(filepath.Dir(path), 0o700))
		must(t, os.WriteFile(path, []byte(text), 0o600))
	}
}

func awaitSocket(t *testing.T, path string) {
	wait.For(t, func() error {
		connection, err := net.Dial("unix", path)
		if err != nil {
			return err
		}
		return connection.Close()
	})
}
