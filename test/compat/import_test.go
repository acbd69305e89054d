//go:build long

package compat

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"holdfast/cmd/node/transfer"
	"holdfast/internal/keytext"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// login is a login in an application that stores.js has made.
type login struct {
	Source, User, ID, Cookie string
	Encrypted, Ends          bool
}

// fillStores runs applications that fill session-file-store and connect-mongo.
func fillStores(t *testing.T, dir string) (logins []login) {
	t.Helper()
	need.NodeModules(t, suite.ClientsDir())
	fill := exec.CommandContext(t.Context(), "node", "imports/stores.js", dir)
	fill.Dir = suite.ClientsDir()
	fill.Env = append(os.Environ(), "SESSION_SECRET="+exampleSecret)
	out, err := fill.Output()
	if err != nil {
		var exit *exec.ExitError
		errors.As(err, &exit)
		t.Fatalf("%v\n%s", err, exit.Stderr)
	}
	for lines := bufio.NewScanner(bytes.NewReader(out)); lines.Scan(); {
		var l login
		if err := json.Unmarshal(lines.Bytes(), &l); err != nil {
			t.Fatal(err)
		}
		logins = append(logins, l)
	}
	return logins
}

// holdfast runs the binary until it ends. It returns the output and the exit status.
func holdfast(t *testing.T, args ...string) (stdout, stderr string, status int) {
	t.Helper()
	command := exec.CommandContext(t.Context(), suite.Binary, args...)
	var out, errs bytes.Buffer
	command.Stdout, command.Stderr, command.Env = &out, &errs, harness.Environment()
	var exit *exec.ExitError
	if err := command.Run(); err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	suite.RefuseMarkedIDs(t, out.String()+errs.String(), args...)
	return out.String(), errs.String(), command.ProcessState.ExitCode()
}

// Sessions of session-file-store and of connect-mongo are imported. An application on
// connect-redis finds the same logins by the cookies that browsers have.
func TestImportSessions(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	begun := time.Now()
	logins := fillStores(t, dir)
	broken := filepath.Join(dir, "files", "broken.json")
	if err := os.WriteFile(broken, []byte(`{"cookie":{"orig`), 0o600); err != nil {
		t.Fatal(err)
	}
	c := suite.Start(t)
	var apps []string
	for _, n := range c.Nodes {
		apps = append(apps, startExample(t, "express-login", n))
	}
	time.Sleep(2 * time.Second) // until the short sessions have expired

	for _, test := range []struct {
		source string // of the sessions
		args   []string
		broken string // must be named, besides the encrypted sessions
	}{
		{"files", []string{"file-store", filepath.Join(dir, "files"), "--ttl", "30m"}, "broken.json"},
		{"strings", []string{"mongo-dump", filepath.Join(dir, "strings.bson")}, ""},
		{"strings", []string{"mongo-dump", filepath.Join(dir, "strings.json")}, ""},
		{"documents", []string{"mongo-dump", filepath.Join(dir, "documents.bson.gz")}, ""},
		{"documents", []string{"mongo-dump", filepath.Join(dir, "documents.array.json")}, ""},
	} {
		t.Run(strings.Join(test.args[:1], " ")+" "+filepath.Base(test.args[1]), func(t *testing.T) {
			conn, err := c.Nodes[0].Dial()
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			suite.Do(t, conn, "FLUSHALL")
			empty := suite.Do(t, conn, "DEBUG", "DIGEST")
			args := append([]string{"import"}, append(test.args, "--to", "redis://"+c.Nodes[1].Addr, "--prefix", "login:")...)

			importsAs(t, append(args, "--dry-run"), "2 would be taken", test.broken, logins, test.source)
			if digest := suite.Do(t, conn, "DEBUG", "DIGEST"); digest != empty {
				t.Error("a dry run wrote something")
			}
			importsAs(t, args, "2 taken", test.broken, logins, test.source)
			if keys := suite.Do(t, conn, "DBSIZE"); keys != int64(2) {
				t.Errorf("%v keys, want 2", keys)
			}
			sessionsLast(t, conn, logins, test.source, begun)
			visits := func(visit int) {
				for _, l := range logins {
					if l.Source == test.source && !l.Encrypted && !l.Ends {
						b := suite.NewBrowser(t)
						b.Has(apps[visit%3], &http.Cookie{Name: "login", Value: url.QueryEscape(l.Cookie)})
						b.Sees(apps[visit%3], "Hello "+l.User, fmt.Sprintf("<b>%d</b>", 41+visit))
					}
				}
			}
			for visit := 1; visit < 4; visit++ {
				visits(visit)
			}
			importsAs(t, args, "2 left out: there already", test.broken, logins, test.source)
			visits(4) // a second import must not replace what the application has written since
			importsAs(t, append(args, "--replace"), "2 taken", test.broken, logins, test.source)
			visits(1)
			suite.Agree(t, c)
		})
	}
}

// importsAs runs an import. It must print says, and name the sessions that it cannot import.
func importsAs(t *testing.T, args []string, says, broken string, logins []login, source string) {
	t.Helper()
	out, errs, status := holdfast(t, args...)
	named := []string{"of 4 keys failed"}
	if broken != "" {
		named = []string{"of 5 keys failed", "left out: " + keytext.Of(broken) + ": unreadable: unexpected EOF\n"}
	}
	for _, l := range logins {
		if strings.Contains(out+errs, l.ID) {
			t.Errorf("%v: prints the session id %s", args, l.ID)
		}
		name := l.ID
		if source == "files" {
			name += ".json"
		}
		if l.Source == source && l.Encrypted {
			named = append(named, keytext.Of(name))
		}
	}
	for _, want := range named {
		if !strings.Contains(errs, want) {
			t.Errorf("%v: does not say %q:\n%s", args, want, errs)
		}
	}
	for _, want := range []string{says, "1 left out: expired", "1 left out: encrypted"} {
		if !strings.Contains(out, want) {
			t.Errorf("%v: does not say %q:\n%s", args, want, out)
		}
	}
	if status != 1 { // it reports that some sessions were not imported
		t.Errorf("%v: status %d", args, status)
	}
}

// sessionsLast checks deadlines. If the cookie has one, that is it, to the millisecond. Otherwise
// it is 30 minutes after the last use, because both stores have this setting. No use was before begun.
func sessionsLast(t *testing.T, conn *harness.Conn, logins []login, source string, begun time.Time) {
	t.Helper()
	for _, l := range logins {
		if l.Source != source || l.Encrypted || l.Ends {
			continue
		}
		var session struct {
			Cookie struct {
				Expires *time.Time
			}
			LastAccess *int64 `json:"__lastAccess"`
		}
		text := suite.Do(t, conn, "GET", "login:"+l.ID).(string)
		if err := json.Unmarshal([]byte(text), &session); err != nil || session.LastAccess != nil {
			t.Fatalf("%s: %v", text, err)
		}
		deadline := suite.Do(t, conn, "PEXPIRETIME", "login:"+l.ID).(int64)
		if at := session.Cookie.Expires; at != nil {
			if l.User != "ada" || deadline != at.UnixMilli() {
				t.Errorf("%s ends at %d, its cookie at %d", text, deadline, at.UnixMilli())
			}
		} else if left := time.Until(time.UnixMilli(deadline)); l.User != "grace" || left > 30*time.Minute || left < 30*time.Minute-time.Since(begun) {
			t.Errorf("%s ends in %v, want 30 minutes after its last use", text, left)
		}
	}
}

// Connect-mongo can store a session as a document. The import converts it to the same JSON as
// Node.
func TestImportDocumentsAsNode(t *testing.T) {
	need.NodeModules(t, suite.ClientsDir())
	file, seed := filepath.Join(t.TempDir(), "random.bson"), strconv.FormatUint(need.Seed(t)%(1<<31), 10)
	t.Logf("seed %s", seed)
	write := exec.CommandContext(t.Context(), "node", "imports/documents.js", file, seed)
	write.Dir, write.Stderr = suite.ClientsDir(), os.Stderr
	out, err := write.Output()
	if err != nil {
		t.Fatal(err)
	}
	source, err := transfer.OpenMongoDump(file, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	defer source.Close()
	documents := 0
	for want := range bytes.Lines(out) {
		item, err := source.Next()
		if err != nil {
			t.Fatal(err)
		}
		if got, want := decoded(t, item.Value), decoded(t, want); !reflect.DeepEqual(got, want) {
			t.Fatalf("%s became %v, want %v", item.Key, got, want)
		}
		documents++
	}
	if _, err := source.Next(); err != io.EOF || documents != 500 {
		t.Errorf("%d documents, then %v", documents, err)
	}
}

// decoded decodes JSON, but leaves numbers as they are written.
func decoded(t *testing.T, text []byte) (value any) {
	t.Helper()
	in := json.NewDecoder(bytes.NewReader(text))
	in.UseNumber()
	if err := in.Decode(&value); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return value
}

// dumpOf writes a dump with so many valid sessions: id-0, id-1 and so on.
func dumpOf(t *testing.T, sessions int) (file string) {
	t.Helper()
	var dump bytes.Buffer
	for i := range sessions {
		document, err := bson.Marshal(bson.D{
			{Key: "_id", Value: fmt.Sprintf("id-%d", i)},
			{Key: "session", Value: fmt.Sprintf(`{"cookie":{"originalMaxAge":null,"expires":null},"number":%d}`, i)},
			{Key: "expires", Value: bson.NewDateTimeFromTime(time.Now().Add(time.Hour))},
		})
		if err != nil {
			t.Fatal(err)
		}
		dump.Write(document)
	}
	file = filepath.Join(t.TempDir(), "sessions.bson")
	if err := os.WriteFile(file, dump.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// An import waits while there is no majority, and gives up after --patience.
func TestImportWaits(t *testing.T) {
	t.Parallel()
	file := dumpOf(t, 1000)
	c := suite.Start(t, "--commit-timeout", "1s")
	there := c.Nodes[0]
	for _, n := range c.Others(there) {
		if err := n.Kill(); err != nil {
			t.Fatal(err)
		}
	}
	out, errs, status := holdfast(t, "import", "mongo-dump", file, "--to", "redis://"+there.Addr, "--patience", "2s")
	if status != 1 || out != "" || !strings.Contains(errs, "CLUSTERDOWN") && !strings.Contains(errs, "UNCERTAIN") {
		t.Errorf("status %d\n%s%s", status, out, errs)
	}
	time.Sleep(5 * time.Second) // from now on the node refuses even the first commands of a connection
	started := make(chan error, 1)
	go func() {
		time.Sleep(3 * time.Second) // some attempts fail first
		started <- c.Start()
	}()
	out, errs, status = holdfast(t, "import", "mongo-dump", file, "--to", "redis://"+there.Addr)
	if err := <-started; err != nil {
		t.Fatal(err)
	}
	var keys any
	wait.For(t, func() (err error) { // any stall outlasts this commit timeout
		keys, err = there.Do("DBSIZE")
		return err
	})
	if status != 0 || keys != int64(1000) {
		t.Errorf("status %d, %v keys\n%s%s", status, keys, out, errs)
	}
	suite.Agree(t, c)
}

// If the node that an import uses dies, the import continues at another address.
func TestImportNodeDies(t *testing.T) {
	t.Parallel()
	const sessions = 12000
	file := dumpOf(t, sessions)
	c := suite.Start(t)
	dying, err := c.Leader()
	if err != nil {
		t.Fatal(err)
	}
	survivor := c.Others(dying)[0]
	conn, err := survivor.Dial()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	killed := make(chan int64, 1)
	var ended atomic.Bool
	go func() {
		defer close(killed)
		for !ended.Load() {
			keys, err := conn.Do("DBSIZE")
			if err != nil {
				return
			}
			if keys := keys.(int64); keys > sessions/20 {
				dying.Kill()
				killed <- keys
				return
			}
		}
	}()
	out, errs, status := holdfast(t, "import", "mongo-dump", file, "--batch", "32",
		"--to", "redis://"+dying.Addr, "--to", "redis://"+survivor.Addr)
	ended.Store(true)
	before, ok := <-killed
	if !ok || before == sessions {
		t.Fatalf("the node was not killed during the import: %d keys", before)
	}
	if status != 0 || errs != "" || !strings.Contains(out, fmt.Sprintf("%d taken", sessions)) {
		t.Errorf("status %d\n%s%s", status, out, errs)
	}
	if keys := suite.Do(t, conn, "DBSIZE"); keys != int64(sessions) {
		t.Errorf("%v keys, want %d", keys, sessions)
	}
	for _, i := range []int{0, sessions / 2, sessions - 1} {
		if text := suite.Do(t, conn, "GET", fmt.Sprintf("sess:id-%d", i)); !strings.Contains(fmt.Sprint(text), fmt.Sprintf(`"number":%d}`, i)) {
			t.Errorf("session %d is %v", i, text)
		}
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	suite.Agree(t, c)
	t.Logf("killed at %d keys\n%s", before, out)
}

// Redis rewrites its AOF in both formats while random commands arrive. The import has what Redis loads from it.
func TestImportAOF(t *testing.T) {
	t.Parallel()
	suite.CheckAOFImport(t, 1, 1500)
}

// Addresses, durations and standard input work as people write them, and no message has the password.
func TestImportTypedValues(t *testing.T) {
	t.Parallel()
	const password = "21149#p/ss"
	c := suite.Start(t, "--requirepass", password)
	node := c.Nodes[0]
	node.Password = password
	conn := suite.DialNode(t, node)
	for _, test := range []struct {
		to, ttl, db string
		want        time.Duration
	}{
		{password + "@" + node.Addr, "86400", "0", 24 * time.Hour},
		{"redis://:" + password + "@" + node.Addr + "?db=2", "14d", "2", 14 * 24 * time.Hour},
	} {
		command := exec.CommandContext(t.Context(), suite.Binary, "import", "mongo-dump", "-", "--to", test.to, "--ttl", test.ttl)
		command.Stdin = strings.NewReader(`{"_id":"a","session":{"cookie":{}}}`)
		if out, err := command.CombinedOutput(); err != nil || !strings.Contains(string(out), "note: sessions without an expiry date") {
			t.Fatalf("--to %s: %v\n%s", test.to, err, out)
		}
		suite.Do(t, conn, "SELECT", test.db)
		if left := time.Duration(suite.Do(t, conn, "TTL", "sess:a").(int64)) * time.Second; left > test.want+time.Second || left < test.want-time.Hour {
			t.Errorf("--ttl %s: %v are left", test.ttl, left)
		}
	}
	file := filepath.Join(t.TempDir(), "backup.rdb")
	mustRun(t, "backup", file, "--from", "redis://"+password+"@"+node.Addr)
	for _, url := range []string{"redis://hunter2@" + node.Addr, "redis://hunter2:x@" + node.Addr, "redis://:hunter2#@127.0.0.1:1", "redis://:hunter2@h:x"} {
		for _, args := range [][]string{{"backup", file, "--from", url}, {"import", "rdb", file, "--to", url}} {
			if out, ok := try(t, args...); ok || strings.Contains(out, "hunter2") {
				t.Errorf("%v: %s", args, out)
			}
		}
	}
}

// An import that is impossible fails at once, and writes nothing.
func TestImportRefused(t *testing.T) {
	t.Parallel()
	c := suite.Start(t, "--requirepass", "secret")
	for _, n := range c.Nodes {
		n.Password = "secret"
	}
	dir := t.TempDir()
	to := func(user string) string { return "redis://" + user + c.Nodes[0].Addr }
	for _, test := range []struct {
		args []string
		says string
	}{
		{[]string{"file-store", dir, "--to", to("")}, "NOAUTH"},
		{[]string{"file-store", dir, "--to", to("default:wrong@")}, "WRONGPASS"},
		{[]string{"file-store", filepath.Join(dir, "none"), "--to", to("default:secret@")}, "no such file"},
		{[]string{"file-store", dir, "--to", "http://nowhere"}, "is no URL"},
		{[]string{"file-store", dir, "--to", "redis://default:wrong@%zz"}, "is no URL"},
		{[]string{"file-store", dir, "--to", "redis://127.0.0.1:1"}, "connection refused"},
		{[]string{"file-store", dir, "--to", to("default:secret@"), "--db", "99"}, "database 99"},
		{[]string{"mongo-dump", filepath.Join(dir, "none"), "--to", to("default:secret@")}, "no such file"},
	} {
		begun := time.Now()
		_, errs, status := holdfast(t, append([]string{"import"}, test.args...)...)
		if status != 1 || !strings.Contains(errs, test.says) || strings.Contains(errs, "wrong@") || time.Since(begun) > 10*time.Second {
			t.Errorf("%v: status %d after %v, want %q:\n%s", test.args, status, time.Since(begun), test.says, errs)
		}
	}
	if out, errs, status := holdfast(t, "import", "file-store", dir, "--to", to("default:secret@")); status != 0 || !strings.Contains(out, "0 taken") {
		t.Errorf("an empty folder: status %d\n%s%s", status, out, errs)
	}
}
