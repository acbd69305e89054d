package e2e

import (
	"crypto/rand"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"filippo.io/age"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// marks are texts that must not appear in an archive, by where they were planted.
type marks map[string]string

// of returns the mark for a place, which is random and so cannot appear by chance.
func (m marks) of(place string) string {
	if m[place] == "" {
		m[place] = rand.Text() + rand.Text()[:6]
	}
	return m[place]
}

// foundIn returns the places whose marks a text has, whole or in part, in any case, encoded or hashed.
func (m marks) foundIn(text string) (places []string) {
	text = strings.ToLower(text)
	for place, mark := range m {
		short, long := sha1.Sum([]byte(mark)), sha256.Sum256([]byte(mark))
		for _, whole := range []string{mark, string(short[:]), string(long[:])} {
			for _, part := range []string{whole[:12], whole[1:13], whole[2:14], whole[len(whole)-12:]} { // base64 has three alignments
				raw := []byte(part)
				for _, form := range []string{part, hex.EncodeToString(raw), base64.StdEncoding.EncodeToString(raw), base64.URLEncoding.EncodeToString(raw)} {
					if strings.Contains(text, strings.ToLower(form)) {
						places = append(places, place)
					}
				}
			}
		}
	}
	return places
}

func TestMarksAreFound(t *testing.T) {
	m := marks{}
	mark := m.of("here")
	for _, text := range []string{
		mark[:12], fmt.Sprintf("%X", mark), fmt.Sprintf("%x", sha256.Sum256([]byte(mark))),
		base64.StdEncoding.EncodeToString([]byte("a" + mark)), base64.StdEncoding.EncodeToString([]byte("ab" + mark)),
	} {
		if m.foundIn(text) == nil {
			t.Errorf("%s is not found in %s", mark, text)
		}
	}
}

// markedCluster is a cluster with TLS and backups to S3, all of whose secrets are marks.
type markedCluster struct {
	*harness.Cluster
	marks
	t   *testing.T
	tls []string // a tool's flags
}

func startMarkedCluster(t *testing.T) *markedCluster {
	dir, m := t.TempDir(), marks{}
	file := func(name, content string) string {
		must(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
		return filepath.Join(dir, name)
	}
	keyID := m.of("S3 key id")
	var hasFormed atomic.Bool // a new cluster waits while it cannot list its destination
	s3 := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !hasFormed.Load() && r.URL.Query().Has("list-type") {
			fmt.Fprint(w, "<ListBucketResult></ListBucketResult>")
			return
		}
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", keyID, r.Header.Get("Authorization"))
	}))
	t.Cleanup(s3.Close)
	m["error of a backup"] = "S3 answers 403" // unlike the key id, it is outside quotation marks, which would hide it anyway
	backupKey, err := age.GenerateHybridIdentity()
	must(t, err)
	m["backup key"] = strings.TrimPrefix(backupKey.String(), "AGE-SECRET-KEY-")
	flags, tls, err := harness.TLSFlags(dir)
	must(t, err)
	tlsKey, err := os.ReadFile(flags[3])
	must(t, err)
	m["TLS key"] = strings.Split(string(tlsKey), "\n")[1]
	flags = append(flags, "--requirepass", m.of("requirepass"), "--secret-file", file("secret", m.of("cluster secret")),
		"--acl-file", file("acl", "user operator on >"+m.of("operator's password")+" ~* &* +@all\nuser default on >"+m.of("requirepass")+" ~* &* +@all\n"),
		"--backup-to", "s3://bucket/prefix", "--backup-s3-endpoint", s3.URL, "--backup-s3-region", "here", "--backup-key-file", file("age", backupKey.String()),
		"--backup-s3-keys-file", file("s3", "AWS_ACCESS_KEY_ID="+keyID+"\nAWS_SECRET_ACCESS_KEY="+m.of("S3 secret")+"\n"),
		"--log-level", "debug")
	c, err := harness.New(harness.Config{Binary: suite.Binary, Dir: dir, Flags: flags})
	must(t, err)
	suite.EndsWith(t, c)
	for _, n := range c.Nodes {
		n.Password = m.of("requirepass")
	}
	must(t, c.Start())
	hasFormed.Store(true)
	return &markedCluster{c, m, t, tls}
}

// plantSessions stores marked sessions, and ends some of them.
func (c *markedCluster) plantSessions(conn *harness.Conn) {
	suite.Do(c.t, conn, "CONFIG", "SET", "slowlog-log-slower-than", "0")
	suite.Do(c.t, conn, "POLICY", "PRESET", "express")
	suite.Do(c.t, conn, "POLICY", "SET", c.of("prefix of a policy"), "USER", "@json."+c.of("path of a policy"))
	for i := range 40 {
		session := fmt.Sprintf(`{"cookie":{},"passport":{"user":%q},"cart":%q}`, c.of(fmt.Sprint("user id ", i%2)), c.of("value"))
		suite.Do(c.t, conn, "SET", "sess:"+c.of(fmt.Sprint("session id ", i)), session, "EX", "3600")
		suite.Do(c.t, conn, "SET", c.of("prefix without a policy")+":"+c.of(fmt.Sprint("session id ", i)), session, "EX", "3600")
	}
	suite.Do(c.t, conn, "DEL", "sess:"+c.of("session id 0"))
	conn.Do("SET", "sess:"+c.of("session id 0"), `{"cookie":{},"passport":{"user":"`+c.of("user id 0")+`"}}`) // a late write
}

// plantMistakes sends a node what a client can get wrong or name freely. The replies do not matter.
func (c *markedCluster) plantMistakes(n *harness.Node) {
	conn := suite.DialNode(c.t, n)
	for _, command := range [][]string{
		{"CLIENT", "SETNAME", c.of("client name")},
		{"CLIENT", "SETINFO", "LIB-NAME", c.of("library name")},
		{"CONFIG", "SET", "masterauth", c.of("refused parameter")},
		{"CONFIG", "SET", "tls-key-file-pass", c.of("unused parameter")},
		{"HSET", c.of("key"), c.of("field"), c.of("value")},
		{"PUBLISH", c.of("channel"), c.of("message")},
		{c.of("unknown command"), c.of("its argument")},
		{"EVAL", "redis.log(redis.LOG_WARNING, ARGV[1]) error('" + c.of("script") + "')", "0", c.of("redis.log")},
		{"EVAL", "return redis.error_reply(ARGV[1] .. ' x')", "0", c.of("error code")},
		{"AUTH", c.of("unknown user"), c.of("wrong password")},
		{"ACL", "SETUSER", "shop", "on", ">" + c.of("shop's password"), "~" + c.of("key pattern") + "*", "+get"},
		{"AUTH", "shop", c.of("shop's password")},
		{"GET", c.of("refused key")}, {"GET", c.of("refused key")}, {"GET", c.of("refused key")},
	} {
		conn.Do(command...)
	}
	for _, address := range []string{n.Addr, n.Bus, n.HTTP} {
		raw, err := net.Dial("tcp", address)
		must(c.t, err)
		raw.SetDeadline(time.Now().Add(wait.Timeout))
		fmt.Fprintf(raw, "*1\r\n%s\r\n\r\n", c.of("malformed input"))
		raw.(*net.TCPConn).CloseWrite()
		io.Copy(io.Discard, raw)
		raw.Close()
	}
	for route, form := range map[string]url.Values{
		"sessions/revoke": {"user": {c.of("user id 1")}, "all": {"1"}},
		"policies":        {"prefix": {c.of("prefix in the console")}, "kind": {c.of("unknown kind")}, "value": {"1"}},
		"login":           {"user": {c.of("unknown user")}, "password": {c.of("wrong password")}},
	} {
		response, err := http.PostForm("http://default:"+n.Password+"@"+n.HTTP+"/api/v1/"+route, form)
		must(c.t, err)
		response.Body.Close()
	}
}

func TestDebugArchiveHasNoSecrets(t *testing.T) {
	t.Parallel()
	c := startMarkedCluster(t)
	leader, err := c.Leader()
	must(t, err)
	c.plantSessions(suite.DialNode(t, leader))
	for _, n := range c.Nodes {
		c.plantMistakes(n)
	}
	wait.Until(t, "the nodes' own logs to have marks", func() bool {
		logs := c.Nodes[0].Log() + c.Nodes[1].Log() + c.Nodes[2].Log()
		return strings.Contains(logs, c.of("user id 1")) && strings.Contains(logs, c.of("S3 key id")) &&
			strings.Contains(logs, c.of("error of a backup"))
	})

	files := debugArchive(t, append(c.tls, "--nodes", leader.Addr, "--user", "operator", "--password", c.of("operator's password"))...)
	wantReports(t, files, c.Nodes...)
	must(t, lacks(files["nodes/n1/log.jsonl"], []string{`"action":"sessions/revoke"`, `"msg":"protocol error"`}))
	must(t, lacks(files["nodes/n1/status.json"], []string{`"commands_refused"`}))
	for name, content := range files {
		if places := c.foundIn(name + content); places != nil {
			t.Errorf("%s has the marks of %q", name, places)
		}
	}
}
