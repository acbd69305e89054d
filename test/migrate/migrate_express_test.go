//go:build long

package migrate

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// instance is one of the Express example behind a load balancer, which drains it before it is replaced.
type instance struct {
	sync.RWMutex
	page string
	stop func()
}

func (i *instance) deploy(t *testing.T, redisURL string) {
	t.Helper()
	command := exec.CommandContext(t.Context(), "node", "app.js")
	command.Dir, command.SysProcAttr = filepath.Join(harness.Root(), "examples", "express-login"), harness.EndWith(syscall.SIGKILL)
	need.NodeModules(t, command.Dir)
	command.Env = append(os.Environ(), "PORT=0", "SESSION_SECRET=of all instances", "REDIS_URL="+redisURL)
	out, _ := command.StdoutPipe()
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	stop := sync.OnceFunc(func() { command.Process.Kill(); command.Wait() })
	t.Cleanup(stop)
	defer time.AfterFunc(time.Minute, stop).Stop()
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatalf("the example says %q, %v", line, err)
	}
	i.Lock()
	defer i.Unlock()
	if i.stop != nil {
		i.stop()
	}
	i.page, _, _ = strings.Cut(line, " ")
	i.stop = stop
}

// crowd is the users of the instances.
type crowd struct {
	t         *testing.T
	instances [3]instance
	requests  atomic.Int64
	longest   atomic.Int64 // of a request, in nanoseconds
}

// request goes to the next instance, and checks the page.
func (c *crowd) request(jar http.CookieJar, path, form, want string) {
	i := &c.instances[c.requests.Add(1)%3]
	i.RLock()
	defer i.RUnlock()
	client, begun := http.Client{Jar: jar, Timeout: time.Minute}, time.Now()
	method := http.MethodPost
	if path == "/" {
		method = http.MethodGet
	}
	request, _ := http.NewRequest(method, i.page+path, strings.NewReader(form))
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	response, err := client.Do(request)
	if err != nil {
		c.t.Error(err)
		return
	}
	defer response.Body.Close()
	if page, _ := io.ReadAll(response.Body); response.StatusCode != http.StatusOK || !strings.Contains(string(page), want) {
		c.t.Errorf("%s %s: %s, want %q:\n%s", method, path, response.Status, want, page)
	}
	for took, old := int64(time.Since(begun)), c.longest.Load(); took > old && !c.longest.CompareAndSwap(old, took); {
		old = c.longest.Load()
	}
}

// user logs in, counts visits and logs out, again and again. In between it tries the cookies that it has logged out with.
func (c *crowd) user(visits int, stop <-chan struct{}) {
	site := &url.URL{Scheme: "http", Host: "127.0.0.1"}
	var ended [][]*http.Cookie
	replay := func(cookies []*http.Cookie) {
		jar, _ := cookiejar.New(nil)
		jar.SetCookies(site, cookies)
		c.request(jar, "/", "", "Log in")
	}
	for !c.t.Failed() {
		jar, _ := cookiejar.New(nil)
		c.request(jar, "/login", "user=ada&password=lovelace", "Hello ada")
		for n := 2; n <= visits && !c.t.Failed(); n++ {
			c.request(jar, "/", "", fmt.Sprintf("since you logged in: <b>%d</b>", n))
			select {
			case <-stop:
				for _, cookies := range ended {
					replay(cookies)
				}
				return
			case <-time.After(20 * time.Millisecond):
			}
		}
		ended = append(ended, jar.Cookies(site))
		c.request(jar, "/logout", "", "Log in")
		replay(ended[len(ended)/2])
	}
}

func (c *crowd) browse() {
	until := c.requests.Load() + 300
	wait.For(c.t, func() error {
		if c.requests.Load() < until && !c.t.Failed() {
			return fmt.Errorf("%d requests, want %d", c.requests.Load(), until)
		}
		return nil
	})
}

// The steps of docs/guide/migrate.md, there and back, with a source that has TLS, a password and other sessions.
func TestMigrateExpress(t *testing.T) {
	dir := t.TempDir()
	ca, err := harness.NewCA(dir, "ca")
	if err != nil {
		t.Fatal(err)
	}
	cert, key, err := ca.Issue(filepath.Join(dir, "redis"), "redis", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l.Close()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	s := newStage(t, "--tls-port", port, "--tls-cert-file", cert, "--tls-key-file", key, "--tls-auth-clients", "no")
	direct := fmt.Sprintf("redis://default:%s@%s", sourcePassword, s.redis.Addr)
	s.from = []string{fmt.Sprintf("rediss://:%s@%s", sourcePassword, l.Addr()), "--source-tls-ca", ca.File}
	const idle = 20_000
	suite.MustDo(t, s.redis, "EVAL", "for i = 1, ARGV[1] do redis.call('SET', 'login:' .. i, string.rep('s', 300), 'EX', 3600) end", "0", fmt.Sprint(idle))

	c := &crowd{t: t}
	for i := range c.instances {
		c.instances[i].deploy(t, direct)
	}
	var users sync.WaitGroup
	stop := make(chan struct{})
	leave := sync.OnceFunc(func() { close(stop); users.Wait() })
	defer leave()
	for _, visits := range []int{3, 5, 8, 20, 50, 1e9, 1e9, 1e9} {
		users.Go(func() { c.user(visits, stop) })
	}
	c.browse()
	for i := range c.instances {
		c.instances[i].deploy(t, "redis://"+s.agent(i+1).Addr)
		c.browse()
	}
	t.Log(s.migrate("start").succeeds("Copied"))
	c.browse()
	c.longest.Store(0)
	t.Log(s.migrate("switch", "--hold", "10s").succeeds("Switched"))
	c.browse()
	longest := time.Duration(c.longest.Load())
	t.Logf("the longest request around the switch took %v", longest)
	if longest >= time.Second {
		need.TooSlow(t, "a request took %v at the switch", longest)
	}

	c.longest.Store(0)
	t.Log(s.goBack())
	c.browse()
	t.Logf("the longest request around the way back took %v", time.Duration(c.longest.Load()))
	for i := range c.instances {
		c.instances[i].deploy(t, direct)
		c.browse()
	}
	s.migrate("abort").succeeds()
	s.cluster.Close()
	c.browse()
	leave()
	s.dial(s.redis).says(fmt.Sprint("STRLEN login:", idle), "300")
	t.Logf("%d requests", c.requests.Load())
}
