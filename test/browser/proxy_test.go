//go:build long

package browser

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// proxies are ways to configure nginx for the path /ops/NODE.
var proxies = map[string]string{
	"keeps-nothing":       `rewrite ^/ops/n\d/?(.*) /$1 break; proxy_pass http://$node;`,
	"keeps-host":          `rewrite ^/ops/n\d/?(.*) /$1 break; proxy_pass http://$node; proxy_set_header Host $host;`,
	"keeps-path":          `proxy_pass http://$node;`,
	"keeps-path-and-host": `proxy_pass http://$node; proxy_set_header Host $http_host;`,
}

const nginxConfig = `daemon off; master_process off; pid nginx.pid; events {}
http {
	access_log off;
	client_body_temp_path tmp; fastcgi_temp_path tmp; proxy_temp_path tmp; scgi_temp_path tmp; uwsgi_temp_path tmp;
	server { listen 127.0.0.1:%s; %s }
}`

// The nodes n1 and n2 know their address at the proxy, and n3 lacks --console-url.
func TestProxy(t *testing.T) {
	need.Programs(t, "chromium", "nginx")
	need.NodeModules(t, ".")
	c, port := startCluster(t), suite.UnusedPort(t)
	for _, n := range c.Nodes[:2] {
		n.Flags = append(n.Flags, "--console-url", "http://proxy.test:"+port+"/ops/"+n.Name)
		if err := n.Stop(); err != nil {
			t.Fatal(err)
		}
	}
	for name, proxy := range proxies {
		t.Run(name, func(t *testing.T) {
			if err := c.Start(); err != nil {
				t.Fatal(err)
			}
			dir, locations := t.TempDir(), ""
			for _, n := range c.Nodes {
				locations += fmt.Sprintf("location /ops/%s { %s }\n", n.Name, strings.ReplaceAll(proxy, "$node", n.HTTP))
			}
			if err := os.WriteFile(filepath.Join(dir, "nginx.conf"), fmt.Appendf(nil, nginxConfig, port, locations), 0o600); err != nil {
				t.Fatal(err)
			}
			suite.StartServer(t, "nginx", dir, `nginx -e stderr -p "$PWD" -c nginx.conf`)
			address := "http://127.0.0.1:" + port + "/ops/n1"
			wait.For(t, func() error {
				_, err := suite.Fetch(address+"/readyz", http.StatusOK)
				return err
			})
			for _, address := range []string{address, address + "/"} {
				if out, err := exec.Command(suite.Binary, "status", "--http", address, "--password", "secret").CombinedOutput(); err != nil {
					t.Errorf("holdfast status --http %s: %v\n%s", address, err, out)
				}
			}
			runScript(t, &stage{t: t, c: c, unload: func() {}}, "proxy.js", "http://proxy.test:"+port+"/ops", name)
		})
	}
}
