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
		{"a page that closes its session first", "unbuffered", "session_write_close(); echo 'saved';", true},
		{"a page that catches the failure", "unbuffered", "try { session_write_close(); } catch (Exception) { } echo 'saved';", true},
		{"a slow page", "unbuffered", "usleep(110000); echo 'saved';", true},
		{"a quick page", "unbuffered", "echo 'saved';", false},
	}
	for _, c := range cases {
		for failure, replacement := range failures {
			suite.MustDo(t, store, "FLUSHALL")
			suite.MustDo(t, store, "SET", knownKey, "n|i:1;")
			o.begin(replacement, 2, 10)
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

// Pages that queue for longer than a lock lasts all succeed, also if each runs out of memory after its change.
func TestPHPHandlerQueue(t *testing.T) {
	store := suite.StartAgent(t, suite.Start(t), 1)
	site := startScripted(t, store.Addr, ", lockSeconds: 2", map[string]string{"usual": "memory_limit = 8M\n"})
	for _, end := range []string{"usleep(400000);", "mt_srand($_SESSION['n']); for ($l = []; ; $l = [$l, str_repeat('x', mt_rand(1, 3000))]);"} {
		suite.MustDo(t, store, "SET", knownKey, "n|i:0;")
		var pages sync.WaitGroup
		for range fpmWorkers {
			pages.Go(func() {
				page := site.get("usual", "session_start(); $_SESSION['n']++; "+end)
				if strings.Contains(page.log, "Holdfast") {
					t.Errorf("%s: %+v", end, page)
				}
			})
		}
		pages.Wait()
		if got, want := suite.MustDo(t, store, "GET", knownKey), fmt.Sprintf("n|i:%d;", fpmWorkers); got != want {
			t.Errorf("%s: the session is %v, want %s", end, got, want)
		}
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
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", store)
			if err == nil {
				go io.Copy(client, server)
				io.CopyN(server, client, bytes)
				server.Close()
			}
			client.(*net.TCPConn).SetLinger(0)
			client.Close()
		}
	}()
	return listener.Addr().String()
}
