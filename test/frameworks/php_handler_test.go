//go:build long

package frameworks

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// phpPage runs some code as a page of PHP in strict mode, after it has set up Holdfast's handler with further arguments. The
// code finds the store as $store, and the session "known" in its cookie. The result is its output, the message of any
// exception, and a status that is not 200.
type phpPage func(arguments, code string) string

// phpBuilds returns the command of each tested PHP with its version of the extension.
func phpBuilds(t *testing.T) map[string][]string {
	return map[string][]string{
		"phpredis 5":  {"php"},
		"phpredis 6":  {"php", "-n", "-d", "extension=" + phpredisVersions(t)["6"]},
		"current PHP": {filepath.Join(suite.Installed(t, "php"), "bin", "php"), "-d", "extension=redis", "-d", "error_reporting=-1"},
	}
}

// phpredisVersions returns the file of each version of the extension, which is empty for the one that Debian's PHP loads itself.
func phpredisVersions(t *testing.T) map[string]string {
	return map[string]string{"5": "", "6": filepath.Join(suite.Installed(t, "phpredis"), "redis.so")}
}

// withEachPHPRedis runs a test with each build of PHP, on a cluster and on redis-server.
func withEachPHPRedis(t *testing.T, test func(t *testing.T, store *harness.Node, pageAt func(addr string) phpPage)) {
	need.Success(t, "php", "--ri", "redis")
	stores := map[string]*harness.Node{"Holdfast": suite.StartAgent(t, suite.Start(t), 1), "Redis": suite.StartRedis(t)}
	for build, program := range phpBuilds(t) {
		for name, store := range stores {
			t.Run(build+" on "+name, func(t *testing.T) {
				test(t, store, func(addr string) phpPage { return pageOf(t, addr, program...) })
			})
		}
	}
}

// pageOf runs pages with the store at an address. program is a command and its flags.
func pageOf(t *testing.T, addr string, program ...string) phpPage {
	_, port, _ := strings.Cut(addr, ":")
	log := filepath.Join(t.TempDir(), "log")
	flags := append([]string{"-d", "session.use_strict_mode=1", "-d", "error_log=" + log}, program[1:]...)
	return func(arguments, code string) string {
		script := fmt.Sprintf(`require %q;
			ob_start();
			$port = %[2]s;
			$store = fn (...$command) => (function () use ($command) { $r = new Redis(); $r->connect('127.0.0.1', %[2]s); return $r->rawCommand(...$command); })();
			$handler = new Holdfast\SessionHandler(...[%[3]s] + ['port' => %[2]s]);
			$handler->register();
			$_COOKIE['PHPSESSID'] = 'known';
			try { %[4]s; session_write_close(); } catch (RedisException $e) { echo 'failed: ', $e->getMessage(); }
			if (http_response_code()) { echo ' status ', http_response_code(); }`,
			filepath.Join(harness.Root(), "examples", "php", "SessionHandler.php"), port, arguments, code)
		command := exec.CommandContext(t.Context(), program[0], slices.Concat(flags, []string{"-r", script})...)
		out, err := command.CombinedOutput()
		if err != nil {
			logged, _ := os.ReadFile(log) // There is no file if nothing was logged.
			t.Errorf("%s: %v\n%s", code, err, logged)
		}
		return string(out)
	}
}

const (
	knownKey  = "PHPREDIS_SESSION:known"
	knownLock = knownKey + "_LOCK"
	count     = "session_start(); echo ++$_SESSION['n']"

	expireLock = "$store('DEL', '" + knownLock + "')"
	overtaken  = "failed: The session was not saved, because the page has lost its lock, and the session was changed or deleted meanwhile. status 500"
)

func TestPHPHandler(t *testing.T) {
	cases := []struct {
		name, before    string // a command, whose words are separated by spaces
		arguments, code string
		want            string // the beginning of the output
		session         any    // the value of knownKey afterwards
		locked          bool   // it is left locked
	}{
		{name: "a change is saved", code: count, want: "2", session: "n|i:2;"},
		{name: "an unchanged session is extended", session: "n|i:1;", want: "7200",
			code: "ini_set('session.gc_maxlifetime', 7200); session_start(); session_write_close(); echo 100 * ceil($store('TTL', '" + knownKey + "') / 100)"},
		{name: "an invalid lifetime is the default", session: "n|i:2;", want: "2", code: "ini_set('session.gc_maxlifetime', 0); " + count},
		{name: "an unchanged session stays deleted", code: "session_start(); echo $store('DEL', '" + knownKey + "')", want: "1"},
		{name: "a changed session stays deleted", code: count + "; $store('DEL', '" + knownKey + "')", want: "2"},
		{name: "a session that may have expired during its page is saved", before: "EXPIRE " + knownKey + " 60", arguments: "'timeout' => 58",
			code: count + "; sleep(2); $store('DEL', '" + knownKey + "')", want: "2", session: "n|i:2;"},
		{name: "an unknown id is replaced", before: "DEL " + knownKey, want: "new",
			code: "session_start(); echo session_id() === 'known' ? 'same' : 'new'"},
		{name: "a new empty session keeps its id", before: "DEL " + knownKey, want: "same",
			code: "session_start(); $id = session_id(); session_write_close(); session_start(); echo session_id() === $id ? 'same' : 'new'"},
		{name: "reading and closing unlocks", code: "session_start(['read_and_close' => true]); echo $_SESSION['n']", want: "1", session: "n|i:1;"},
		{name: "an abort saves nothing", code: count + "; session_abort()", want: "2", session: "n|i:1;"},
		{name: "a reset does not wait for its own lock", arguments: "'lockSeconds' => 3600",
			code: count + "; session_reset(); echo $_SESSION['n']", want: "21", session: "n|i:1;"},
		{name: "a second start sees the first", code: count + "; session_write_close(); " + count, want: "23", session: "n|i:3;"},
		{name: "a second start reconnects", arguments: "'lockSeconds' => 2", want: "23", session: "n|i:3;",
			code: count + "; session_write_close(); $store('CLIENT', 'KILL', 'SKIPME', 'YES'); usleep(200000); " + count},
		{name: "creating an id keeps the lock", code: count + "; session_create_id()", want: "2", session: "n|i:2;"},
		{name: "a new id keeps the old session", code: count + "; session_regenerate_id(); echo ++$_SESSION['n']", want: "23", session: "n|i:2;"},
		{name: "a logout outlasts its lock", code: "session_start(); $store('DEL', '" + knownLock + "'); echo session_destroy()", want: "1"},
		{name: "an unknown script is sent", before: "SCRIPT FLUSH", code: count, want: "2", session: "n|i:2;"},
		{name: "the wait for a lock without an expiry ends", before: "SET " + knownLock + " other", arguments: "'lockSeconds' => 1", code: count,
			want: "failed: Another handler has locked the session without an expiry.", session: "n|i:1;", locked: true},
		{name: "a page waits for longer than its own lock would last", before: "SET " + knownLock + " other PX 2500", arguments: "'lockSeconds' => 1",
			code: count, want: "2", session: "n|i:2;"},
		{name: "a page that has outlasted its lock saves an untouched session", code: count + "; " + expireLock, want: "2", session: "n|i:2;"},
		{name: "a page that has outlasted its lock keeps another's change", session: "n|i:7;", want: "2" + overtaken,
			code: count + "; " + expireLock + "; $store('SET', '" + knownKey + "', 'n|i:7;')"},
		{name: "a page that has outlasted its lock undoes no logout", want: "2" + overtaken,
			code: count + "; " + expireLock + "; $store('DEL', '" + knownKey + "')"},
		{name: "a value that cannot be encoded leaves the session and no lock", session: "n|i:1;", want: "2caught",
			code: count + "; $_SESSION['f'] = fn () => 1; try { session_write_close(); } catch (Exception) { echo 'caught'; }"},
		{name: "a look at another session keeps the lock", code: count + "; $handler->validateId('other'); $handler->read('third')", want: "2", session: "n|i:2;"},
		{name: "a look without a session deletes nothing", code: "echo $handler->read('known')", want: "n|i:1;", session: "n|i:1;"},
		{name: "the call of earlier recipes works", code: "session_set_save_handler(new Holdfast\\SessionHandler(port: $port)); " + count,
			want: "2", session: "n|i:2;"},
		{name: "a page without changes needs no lock", code: "session_start(); echo $store('DEL', '" + knownLock + "')", want: "1", session: "n|i:1;"},
		{name: "a lock is no session", before: "SET " + knownLock + " other", want: "new", session: "n|i:1;", locked: true,
			code: "$_COOKIE['PHPSESSID'] = 'known_LOCK'; session_start(); echo session_id() === 'known_LOCK' ? 'same' : 'new'"},
		{name: "a lock is no session without strict mode either", before: "SET " + knownLock + " other", want: "refused", session: "n|i:1;", locked: true,
			code: "ini_set('session.use_strict_mode', 0); $_COOKIE['PHPSESSID'] = 'known_LOCK'; echo @session_start() ? 'started' : 'refused'"},
		{name: "a wrong password fails the page", arguments: "'auth' => ['nobody', 'wrong']", code: count, want: "failed: WRONGPASS", session: "n|i:1;"},
		{name: "a wrong database fails the page", arguments: "'database' => 99", code: count, want: "failed: ERR DB index", session: "n|i:1;"},
		{name: "another database and prefix have other sessions", arguments: "'database' => 1, 'prefix' => 'shop:'", session: "n|i:1;", want: "1",
			code: "session_start(); echo (int) empty($_SESSION)"},
		{name: "a refused save fails the page and unlocks", arguments: "'auth' => ['reader', 'secret']", code: count, want: "2failed: ", session: "n|i:1;",
			before: "ACL SETUSER reader on >secret ~* +@all -set (+set ~*_LOCK)"},
	}
	withEachPHPRedis(t, func(t *testing.T, store *harness.Node, pageAt func(string) phpPage) {
		for _, c := range cases {
			suite.MustDo(t, store, "FLUSHALL")
			suite.MustDo(t, store, "SETEX", knownKey, "1000", "n|i:1;")
			if c.before != "" {
				suite.MustDo(t, store, strings.Fields(c.before)...)
			}
			got := pageAt(store.Addr)(c.arguments, c.code)
			if !strings.HasPrefix(got, c.want) || !strings.Contains(c.want, "failed") && got != c.want {
				t.Errorf("%s: the page shows %q, want %q", c.name, got, c.want)
			}
			session, locks := suite.MustDo(t, store, "GET", knownKey), suite.MustDo(t, store, "KEYS", "*_LOCK").([]any)
			if session != c.session || len(locks) > 0 != c.locked {
				t.Errorf("%s: the session is %v with the locks %v, want %v", c.name, session, locks, c.session)
			}
		}
	})
}

// A page takes two round trips. A store that never answers fails it.
func TestPHPHandlerRoundTrips(t *testing.T) {
	withEachPHPRedis(t, func(t *testing.T, store *harness.Node, pageAt func(string) phpPage) {
		suite.MustDo(t, store, "SET", knownKey, "n|i:1;")
		pageAt(store.Addr)("", count) // loads the script
		dial := func() (net.Conn, error) { return net.Dial("tcp", store.Addr) }

		trips := make(chan string, 100)
		recorder := listen(t, func(client *net.TCPConn) {
			defer client.Close()
			server, err := dial()
			if err != nil {
				return
			}
			defer server.Close()
			go io.Copy(client, server)
			readPipelines(client, func(pipeline [][]string) bool {
				var names []string
				var request []byte
				for _, command := range pipeline {
					names = append(names, command[0])
					request = harness.AppendCommand(request, command...)
				}
				trips <- strings.Join(names, " ")
				server.Write(request)
				return true
			})
		})
		got := pageAt(recorder)("", count)
		for len(trips) > 0 {
			got += ", " + <-trips
		}
		if want := "3, HOLDLOCKS SET GET PTTL, HOLDLOCKS EVALSHA"; got != want {
			t.Errorf("the page and its round trips are %q, want %q", got, want)
		}

		silent := relay(t, dial, func([]string) []string { return []string{"CLIENT", "REPLY", "OFF"} })
		if got := pageAt(silent)("'timeout' => 0.2", count); !strings.HasPrefix(got, "failed: ") {
			t.Errorf("without replies, the page shows %q", got)
		}
	})
}

// A page that waits for a lock asks less and less often. At its first pace, it would ask 150 times in 3 s.
func TestPHPHandlerBacksOff(t *testing.T) {
	store := suite.StartRedis(t)
	var attempts atomic.Int64
	counter := relay(t, func() (net.Conn, error) { return net.Dial("tcp", store.Addr) }, func(command []string) []string {
		if command[0] == "SET" {
			attempts.Add(1)
		}
		return command
	})
	suite.MustDo(t, store, "SET", knownKey, "n|i:1;")
	suite.MustDo(t, store, "SET", knownLock, "other", "EX", "3")
	if got := pageOf(t, counter, "php")("", count); got != "2" || attempts.Load() > 50 {
		t.Errorf("the page shows %q after %d attempts", got, attempts.Load())
	}
}

// Hosts can switch one at a time: pages with either handler count in one session, and lose nothing.
func TestPHPHandlersShareSessions(t *testing.T) {
	const workers, pages = 4, 25
	withEachPHPRedis(t, func(t *testing.T, store *harness.Node, pageAt func(string) phpPage) {
		suite.MustDo(t, store, "SET", knownKey, "n|i:0;")
		phpredis := `ini_set('session.save_handler', 'redis'); ini_set('session.save_path', 'tcp://` + store.Addr + `');
			ini_set('redis.session.locking_enabled', 1); ini_set('redis.session.lock_retries', -1); ini_set('redis.session.lock_expire', 20);`
		loop := fmt.Sprintf("for ($i = 0; $i < %d; $i++) { session_start(); $_SESSION['n']++; usleep(1000); session_write_close(); }", pages)
		failures := make([]error, workers)
		var running sync.WaitGroup
		for i := range workers {
			running.Go(func() {
				if out := pageAt(store.Addr)("", []string{"", phpredis}[i%2]+loop); out != "" {
					failures[i] = errors.New(out)
				}
			})
		}
		running.Wait()
		must(t, errors.Join(failures...))
		if got, want := suite.MustDo(t, store, "GET", knownKey), fmt.Sprintf("n|i:%d;", workers*pages); got != want {
			t.Errorf("the session is %v, want %s", got, want)
		}
	})
}
