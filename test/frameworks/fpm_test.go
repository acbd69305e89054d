//go:build long

package frameworks

import (
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

const (
	fpmWorkers  = 8
	fpmPassword = "the-password"
)

// PHP-FPM without persistent connections connects and logs in for every page. Through an agent it sees no error while the agent's
// node is killed again and again, and neither the nodes' connections nor the agent's files and memory grow. HOLDFAST_FPM says for
// how long. Default: 30s. The test also prints the pages per second beside those on redis-server.
func TestPHPFPM(t *testing.T) {
	duration := harness.Setting(t, "HOLDFAST_FPM", 30*time.Second, time.ParseDuration)
	nodeTLS, agentTLS, err := harness.TLSFlags(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	c := suite.Start(t, append(nodeTLS, "--requirepass", fpmPassword)...)
	for _, n := range c.Nodes {
		n.Password = fpmPassword
	}
	agent, redis := suite.StartAgent(t, c, 1, agentTLS...), suite.StartRedis(t)
	agent.Password = fpmPassword // for this test's own commands: the agent has none
	suite.MustDo(t, redis, "CONFIG", "SET", "requirepass", fpmPassword)
	site := startFPM(t, map[string]string{"holdfast": agent.Addr, "redis": redis.Addr})
	ours, theirs := logInAll(t, site+"/holdfast"), logInAll(t, site+"/redis")

	var rates [3][]float64
	for range 7 {
		holdfast, plain := ours.browse(t, func() { time.Sleep(time.Second) }), theirs.browse(t, func() { time.Sleep(time.Second) })
		for i, figure := range []float64{holdfast, plain, holdfast / plain} {
			rates[i] = append(rates[i], figure)
			slices.Sort(rates[i])
		}
	}
	t.Logf("pages per second, medians of 7 rounds: %.0f through an agent, %.0f on redis-server; ratio %.2f (%.2f to %.2f)",
		rates[0][3], rates[1][3], rates[2][3], rates[2][0], rates[2][6])

	var samples []footprint
	rate := ours.browse(t, func() {
		for end := time.Now().Add(duration); (time.Now().Before(end) || len(samples) < 2) && !t.Failed(); {
			victim, err := c.UsedBy(agent)
			if err == nil {
				err = victim.Kill()
			}
			if time.Sleep(3 * time.Second); err == nil {
				err = c.Start()
			}
			if err != nil {
				t.Error(err)
				return
			}
			time.Sleep(7 * time.Second)
			samples = append(samples, footprintOf(t, c, agent))
		}
	})
	t.Logf("%.0f pages per second through %d kills; after each {clients at the nodes, files of the agent, its MiB}: %v", rate, len(samples), samples)
	for _, now := range samples {
		if now.clients > 3*fpmWorkers || now.files > 6*fpmWorkers || now.mebibytes > 2*samples[0].mebibytes {
			t.Fatalf("the footprint has grown from %v to %v", samples[0], now)
		}
	}
}

type footprint struct{ clients, files, mebibytes int }

func footprintOf(t *testing.T, c *harness.Cluster, agent *harness.Node) (f footprint) {
	for _, n := range c.Nodes {
		info, err := n.Info("clients")
		if err != nil {
			t.Error(err)
		}
		clients, _ := strconv.Atoi(info["connected_clients"])
		f.clients += clients
	}
	files, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", agent.PID()))
	if err != nil {
		t.Error(err)
	}
	bytes, err := agent.RSS()
	if err != nil {
		t.Error(err)
	}
	f.files, f.mebibytes = len(files), int(bytes>>20)
	return f
}

// startFPM serves the PHP application behind nginx, with a pool for each store at /NAME. It returns the site's URL.
func startFPM(t *testing.T, stores map[string]string) string {
	need.Programs(t, "nginx")
	need.Success(t, "php", "--ri", "redis")
	programs, _ := filepath.Glob("/usr/sbin/php-fpm*")
	need.Programs(t, append(programs, "php-fpm")[0])
	dir, address := t.TempDir(), "127.0.0.1:"+suite.UnusedPort(t)
	files := suite.FrameworkFiles(t, "PHP")
	files["fpm.conf"] = "[global]\nerror_log = " + dir + "/fpm.log\n"
	locations := ""
	for name, store := range stores {
		files["fpm.conf"] += fmt.Sprintf(`[%[1]s]
listen = %[2]s/%[1]s.sock
pm = static
pm.max_children = %[3]d
php_value[session.save_handler] = redis
php_value[session.save_path] = "tcp://%[4]s?auth=%[5]s&read_timeout=12"
php_flag[display_errors] = on
`, name, dir, fpmWorkers, store, fpmPassword)
		locations += fmt.Sprintf(`location /%[1]s {
	fastcgi_pass unix:%[2]s/%[1]s.sock;
	fastcgi_param SCRIPT_FILENAME %[2]s/index.php;
	fastcgi_param REQUEST_METHOD $request_method;
	fastcgi_param REQUEST_URI $request_uri;
	fastcgi_param CONTENT_TYPE $content_type;
	fastcgi_param CONTENT_LENGTH $content_length;
}
`, name, dir)
	}
	files["nginx.conf"] = fmt.Sprintf(`daemon off; master_process off; pid nginx.pid; events {}
http {
	access_log off;
	client_body_temp_path tmp; fastcgi_temp_path tmp; proxy_temp_path tmp; scgi_temp_path tmp; uwsgi_temp_path tmp;
	server { listen %s; %s }
}
`, address, locations)
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	suite.StartServer(t, "PHP-FPM", dir, programs[0]+` --nodaemonize --allow-to-run-as-root --php-ini php.ini --fpm-config fpm.conf --prefix "$PWD" & fpm=$!
		trap 'kill $fpm; wait' TERM; wait`) // it leaves the process group
	suite.StartServer(t, "nginx", dir, `nginx -e stderr -p "$PWD" -c nginx.conf`)
	for name := range stores {
		wait.For(t, func() error {
			_, err := suite.Fetch("http://"+address+"/"+name, http.StatusOK)
			return err
		})
	}
	return "http://" + address
}

// browsers are logged in at a page, which counts the visits of each in its session.
type browsers struct {
	page    string
	clients []*http.Client
	visits  []int
}

func logInAll(t *testing.T, page string) *browsers {
	b := &browsers{page: page, visits: make([]int, fpmWorkers)}
	for range fpmWorkers {
		jar, _ := cookiejar.New(nil)
		client := &http.Client{Jar: jar, Transport: &http.Transport{}}
		if got := textOf(client.PostForm(page, url.Values{"user": {"ada"}})); got != "welcome" {
			t.Fatalf("the login at %s says %q", page, got)
		}
		b.clients = append(b.clients, client)
	}
	return b
}

// browse loads the page as fast as it comes while a function runs, and returns the pages per second.
func (b *browsers) browse(t *testing.T, while func()) float64 {
	var over atomic.Bool
	var pages atomic.Int64
	var running sync.WaitGroup
	begun := time.Now()
	for i, client := range b.clients {
		running.Go(func() {
			for ; !over.Load(); pages.Add(1) {
				b.visits[i]++
				if got, want := textOf(client.Get(b.page)), fmt.Sprint("ada ", b.visits[i]); got != want {
					t.Errorf("%s says %.300q, want %q", b.page, got, want)
					return
				}
			}
		})
	}
	while()
	over.Store(true)
	running.Wait()
	return float64(pages.Load()) / time.Since(begun).Seconds()
}

// textOf returns the body of a response, or what went wrong.
func textOf(response *http.Response, err error) string {
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return err.Error()
	}
	return string(body)
}
