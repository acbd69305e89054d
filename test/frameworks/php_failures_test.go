//go:build long

package frameworks

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// scriptedSite runs the code that each request names after the lines of the PHP recipe, under PHP-FPM.
type scriptedSite struct {
	t        *testing.T
	dir, url string
	pages    atomic.Int64
}

// startScripted has a pool for each php.ini, in which the store is at an address.
func startScripted(t *testing.T, store, arguments string, inis map[string]string) *scriptedSite {
	s := &scriptedSite{t: t, dir: t.TempDir()}
	_, port, _ := strings.Cut(store, ":")
	recipe := strings.ReplaceAll(suite.FrameworkFiles(t, "PHP")["prepend.php"], suite.AgentPort, port+arguments)
	page := "<?php ini_set('error_log', $_GET['log']); ?>" + recipe + "eval($_GET['code']);"
	var pools []fpmPool
	for name, ini := range inis {
		pools = append(pools, fpmPool{name, page, "session.save_path = " + s.dir + "\n" + ini})
	}
	s.url = startFPM(t, s.dir, pools, "")
	return s
}

// scriptedPage is what a page has done.
type scriptedPage struct {
	status    int
	hasCookie bool
	body, log string
}

// get requests a page with the cookie of the session "known".
func (s *scriptedSite) get(pool, code string) (p scriptedPage) {
	log := filepath.Join(s.dir, fmt.Sprint("log", s.pages.Add(1)))
	request, _ := http.NewRequest(http.MethodGet, s.url+"/"+pool+"?"+url.Values{"code": {code}, "log": {log}}.Encode(), nil) // the URL is valid
	request.Header.Set("Cookie", "PHPSESSID=known")
	response, err := http.DefaultTransport.RoundTrip(request)
	if err != nil {
		s.t.Error(err)
		return p
	}
	body := textOf(response, nil)
	text, _ := os.ReadFile(log) // A page that has logged nothing has no file.
	return scriptedPage{response.StatusCode, len(response.Cookies()) > 0, body, string(text)}
}

// A failed save is always logged. The page also gets the status 500 and leaves the browser its old cookie, unless that would hold
// its output back.
func TestPHPHandlerFailsUnsavedPage(t *testing.T) {
	store := suite.StartRedis(t)
	var o outage
	dial := func() (net.Conn, error) { return net.Dial("tcp", store.Addr) }
	site := startScripted(t, relay(t, dial, o.edit), "", map[string]string{"unbuffered": "output_buffering = 0\n", "buffered": "output_buffering = 4096\n"})
	const change = "session_start(); $_SESSION['n']++; setcookie('theme', 'dark'); "
	cases := []struct {
		name, pool, code string
		mustFail         bool
	}{
		{"a redirect", "unbuffered", "header('HTTP/1.1 302 Found');", true},
		{"a page that fits the buffer", "buffered", "echo 'saved';", true},
		{"a page that turns the display of errors off", "buffered", "ini_set('display_errors', 'Off'); echo 'saved';", true},
		{"a page that closes its session first", "unbuffered", "session_write_close(); echo 'saved';", true},
		{"a page that catches the failure", "unbuffered", "try { session_write_close(); } catch (Exception) { } echo 'saved';", true},
		{"a slow page", "unbuffered", "usleep(110000); echo 'saved';", true},
		{"a quick page", "unbuffered", "echo 'saved';", false},
	}
	for _, c := range cases {
		for failure, replacement := range failures {
			suite.MustDo(t, store, "FLUSHALL")
			suite.MustDo(t, store, "SET", knownKey, "n|i:1;")
			o.begin(replacement, 4, 10) // after the commands that lock and read
			page := site.get(c.pool, change+c.code)
			if !strings.Contains(page.log, `Holdfast\SessionHandler: `) || c.mustFail && (page.status != 500 || page.hasCookie) {
				t.Errorf("%s with %s: %+v", c.name, failure, page)
			}
		}
	}
}

// A page says so if its session is not kept by the handler that it has registered, and only then.
func TestPHPHandlerNotInForce(t *testing.T) {
	site := startScripted(t, suite.StartRedis(t).Addr, "", map[string]string{
		"usual":     "",
		"fixed":     "admin session.save_handler = files\n",
		"automatic": "session.auto_start = 1\n",
	})
	const notInForce = "This handler is not in force"
	cases := []struct {
		pool, code, log string
		status          int
	}{
		{"usual", "session_start();", "", 200},
		{"usual", "echo 'no session';", "", 200},
		{"usual", "(clone $holdfast)->register(); session_start();", "", 200},
		{"usual", "ini_set('session.save_handler', 'files'); session_start(); session_destroy();", notInForce, 200},
		{"usual", "session_set_save_handler(new class extends SessionHandler { }); session_start(); session_write_close();", notInForce, 200},
		{"automatic", "", notInForce, 200},
		{"fixed", "session_start();", "php_admin_value[session.save_handler]", 500},
	}
	for _, c := range cases {
		page := site.get(c.pool, c.code)
		if page.status != c.status || !strings.Contains(page.log, c.log) || c.log == "" && page.log != "" {
			t.Errorf("%s in the pool %s: %+v, want the status %d and the log %q", c.code, c.pool, page, c.status, c.log)
		}
	}
}

// Pages that queue for longer than a lock lasts all succeed.
func TestPHPHandlerQueue(t *testing.T) {
	store := suite.StartAgent(t, suite.Start(t), 1)
	site := startScripted(t, store.Addr, ", lockSeconds: 10", map[string]string{"usual": ""})
	var pages sync.WaitGroup
	for range fpmWorkers {
		pages.Go(func() {
			if page := site.get("usual", "session_start(); @$_SESSION['n']++; usleep(1500000);"); page.status != 200 || page.log != "" {
				t.Errorf("a page has failed: %+v", page)
			}
		})
	}
	pages.Wait()
	if got, want := suite.MustDo(t, store, "GET", knownKey), fmt.Sprintf("n|i:%d;", fpmWorkers); got != want {
		t.Errorf("the session is %v, want %s", got, want)
	}
}

// As with the file handler, a page that runs out of memory saves its session. Each page leaves other gaps in the heap.
func TestPHPHandlerOutOfMemory(t *testing.T) {
	store := suite.StartRedis(t)
	site := startScripted(t, store.Addr, "", map[string]string{"usual": "memory_limit = 8M\n"})
	for i := 1; i <= 100; i++ {
		suite.MustDo(t, store, "FLUSHALL")
		page := site.get("usual", fmt.Sprintf(`session_start(); $_SESSION['text'] = str_repeat('x', %[1]d * %[1]d * 20); mt_srand(%[1]d);
			for ($list = []; ; $list = [$list, str_repeat('x', mt_rand(1, 3000))]);`, i))
		if keys := fmt.Sprint(suite.MustDo(t, store, "KEYS", "*")); keys != "["+knownKey+"]" || suite.MustDo(t, store, "GET", knownKey) == "" {
			t.Fatalf("page %d has left the keys %s: %+v", i, keys, page)
		}
	}
}

// A page that outlasts its lock meets another page that holds it.
func TestPHPHandlerSlowPage(t *testing.T) {
	store := suite.StartRedis(t)
	dial := func() (net.Conn, error) { return net.Dial("tcp", store.Addr) }
	var attempts atomic.Int64
	addr := relay(t, dial, func(command []string) []string {
		if command[0] == "GET" {
			attempts.Add(1)
		}
		return command
	})
	site := startScripted(t, addr, "", map[string]string{"usual": ""})
	_, port, _ := strings.Cut(store.Addr, ":")
	overtake := fmt.Sprintf("session_start(); $r = new Redis(); $r->connect('127.0.0.1', %s); $r->setex('%s', 100, 'other'); ", port, knownLock)
	cases := []struct {
		name, code string
		other      []string // the last command of the other page
		status     int
	}{
		{"a logout is not undone", "session_destroy();", []string{"SET", knownKey, "n|i:7;"}, 200},
		{"a save after the other's logout fails", "$_SESSION['n']++;", []string{"DEL", knownKey}, 500},
	}
	for _, c := range cases {
		suite.MustDo(t, store, "SET", knownKey, "n|i:1;")
		done := make(chan scriptedPage)
		go func() { done <- site.get("usual", overtake+c.code) }()
		wait.Until(t, "the page to wait for the lock", func() bool { return attempts.Load() >= 3 })
		suite.MustDo(t, store, c.other...)
		suite.MustDo(t, store, "DEL", knownLock)
		if page := <-done; page.status != c.status || suite.MustDo(t, store, "DBSIZE") != int64(0) {
			t.Errorf("%s: %+v with the keys %v", c.name, page, suite.MustDo(t, store, "KEYS", "*"))
		}
		attempts.Store(0)
	}
}

// Wherever its connection breaks, a page either fails or has read and saved the session. phpredis reports a break in the middle of
// a large command only by returning false.
func TestPHPHandlerBrokenConnection(t *testing.T) {
	withEachPHPRedis(t, func(t *testing.T, store *harness.Node, pageAt func(string) phpPage) {
		const grow = count + "; $_SESSION['large'] = str_repeat('x', 20 << 20)"
		for _, sent := range []int64{0, 50, 200, 1 << 20, 10 << 20} {
			suite.MustDo(t, store, "FLUSHALL")
			suite.MustDo(t, store, "SET", knownKey, "n|i:1;")
			got := pageAt(breakAfter(t, store.Addr, sent))("", grow)
			if !strings.HasPrefix(got, "failed: ") && !strings.HasPrefix(got, "2failed: ") {
				t.Errorf("after %d bytes, the page shows %q", sent, got)
			}
		}
	})
}

// breakAfter returns the address of a proxy that resets each connection once the client has sent some bytes.
func breakAfter(t *testing.T, store string, bytes int64) string {
	return listen(t, func(client *net.TCPConn) {
		defer client.Close()
		client.SetLinger(0)
		server, err := net.Dial("tcp", store)
		if err != nil {
			return
		}
		defer server.Close()
		go io.Copy(client, server)
		io.CopyN(server, client, bytes)
	})
}
