//go:build long

package frameworks

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

const fpmWorkers = 8

// fpmPool is a pool of PHP-FPM that serves one page.
type fpmPool struct {
	name string
	page string // its source
	ini  string // lines of php.ini; one that begins with "admin " becomes a php_admin_value
}

func (p fpmPool) settings() (settings string) {
	for line := range strings.Lines(p.ini) {
		kind := "php_value"
		if rest, isAdmin := strings.CutPrefix(line, "admin "); isAdmin {
			kind, line = "php_admin_value", rest
		}
		name, value, _ := strings.Cut(line, " = ")
		settings += kind + "[" + name + "] = " + value
	}
	return settings
}

// startFPM serves each pool at /NAME behind nginx, from a directory into which it also copies the PHP application. If extension
// is not empty, PHP loads that build of phpredis in place of Debian's extensions. It returns the site's URL.
func startFPM(t *testing.T, dir string, pools []fpmPool, extension string) string {
	address := "127.0.0.1:" + suite.UnusedPort(t)
	files := suite.FrameworkFiles(t, "PHP")
	files["fpm.conf"] = "[global]\nerror_log = " + dir + "/fpm.log\n"
	locations := ""
	for _, pool := range append(pools, fpmPool{name: "ready", page: "ready"}) {
		files[pool.name+".php"] = pool.page
		files["fpm.conf"] += fmt.Sprintf(`[%[1]s]
listen = %[2]s/%[1]s.sock
pm = static
pm.max_children = %[3]d
%[4]s`, pool.name, dir, fpmWorkers, pool.settings())
		locations += fmt.Sprintf(`location = /%[1]s {
	fastcgi_pass unix:%[1]s.sock;
	fastcgi_param SCRIPT_FILENAME %[2]s/%[1]s.php;
	fastcgi_param REQUEST_METHOD $request_method;
	fastcgi_param REQUEST_URI $request_uri;
	fastcgi_param QUERY_STRING $query_string;
	fastcgi_param CONTENT_TYPE $content_type;
	fastcgi_param CONTENT_LENGTH $content_length;
}
`, pool.name, dir)
	}
	files["nginx.conf"] = fmt.Sprintf(`daemon off; master_process off; pid nginx.pid; events {}
http {
	access_log off;
	client_body_temp_path tmp; fastcgi_temp_path tmp; proxy_temp_path tmp; scgi_temp_path tmp; uwsgi_temp_path tmp;
	server { listen %s; %s }
}
`, address, locations)
	writeTree(t, dir, files)
	if extension == "" {
		runFPM(t, dir, "")
	} else {
		runFPM(t, dir, "--define extension="+extension, "PHP_INI_SCAN_DIR=")
	}
	wait.For(t, func() error {
		_, err := suite.Fetch("http://"+address+"/ready", http.StatusOK)
		return err
	})
	return "http://" + address
}

// runFPM starts PHP-FPM, with further flags and environment variables, and nginx from a directory with fpm.conf and nginx.conf.
func runFPM(t *testing.T, dir, flags string, env ...string) {
	need.Success(t, "php", "--ri", "redis")
	programs, _ := filepath.Glob("/usr/sbin/php-fpm*")
	fpm := append(programs, "php-fpm")[0]
	need.Programs(t, "nginx", fpm)
	fpm += ` --nodaemonize --allow-to-run-as-root --define opcache.file_update_protection=0 --fpm-config fpm.conf --prefix "$PWD" ` + flags
	suite.StartServer(t, "PHP-FPM", dir, fpm+` & fpm=$!; trap 'kill $fpm; wait' TERM; wait`, env...) // it leaves the process group
	suite.StartServer(t, "nginx", dir, `nginx -e stderr -p "$PWD" -c nginx.conf`)
}
