//go:build long

package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// Every secret contains a marker, which no log, reply, page or tool may show, whether the secret is right or wrong.
// TestNoPasswordInAnyMessage does the same for settings that are refused before anything runs.
func TestNoSecretInAnyOutput(t *testing.T) {
	const marker = "hunter2"
	search := func(where string, output ...any) {
		t.Helper()
		text := fmt.Sprint(output...)
		if strings.Contains(text, marker) {
			t.Errorf("%s shows a secret:\n%s", where, text)
		}
	}
	t.Setenv("AWS_ACCESS_KEY_ID", "id")
	t.Setenv("AWS_SECRET_ACCESS_KEY", marker+"-s3")
	t.Setenv("AWS_SESSION_TOKEN", marker+"-token")
	s3 := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }))
	defer s3.Close()
	dir := t.TempDir()
	file := writeText(t, dir+"/node.conf", fmt.Sprintf("requirepass %s\nacl-file %s\nbackup-to s3://bucket/a\nbackup-key-file none\nbackup-s3-endpoint %s\n",
		marker, writeText(t, dir+"/users.acl", "user app on >"+marker+"-app ~* &* +@all\n"), s3.URL))
	c := unstarted(t, 1, "--config", file, "--requirepass", marker, "--log-level", "debug", "--pprof",
		"--secret-file", writeText(t, dir+"/secret", marker+"-0123456789abcdefghijklmnopqrstuvwxyz"))
	n := c.Nodes[0]
	must(t, n.Start())
	suite.WaitLog(t, n, "backup-to cannot be read")
	n.Flags = append(n.Flags, "--backup-to=") // no new cluster forms beside that bucket
	must(t, n.Stop())
	must(t, c.Start())
	n.Flags = n.Flags[:len(n.Flags)-1]
	must(t, n.Stop())
	must(t, c.Start())
	source := suite.StartRedis(t)
	suite.MustDo(t, source, "CONFIG", "SET", "requirepass", marker)
	agent := suite.StartAgent(t, c, 1, "--user", "app", "--password", marker+"-app", "--log-level", "debug",
		"--http", suite.AgentHTTP(c), "--migrate-from", "redis://:"+marker+"@"+source.Addr)

	for _, at := range []*harness.Node{n, agent} {
		conn := suite.DialNode(t, at)
		suite.Do(t, conn, "AUTH", "app", marker+"-app")
		for _, command := range []string{
			"CONFIG SET slowlog-log-slower-than 0", "AUTH app %-wrong", "HELLO 2 AUTH app %-wrong", "ACL SETUSER other on >%",
			"CONFIG SET masterauth %", "CONFIG SET requirepass %", "INFO everything", "CONFIG GET *", "CLIENT LIST", "ACL LIST", "ACL LOG", "SLOWLOG GET 100",
		} {
			reply, err := conn.Do(strings.Fields(strings.ReplaceAll(command, "%", marker))...)
			search(at.Name+" "+command, reply, err)
		}
	}
	for _, password := range []string{marker, marker + "-wrong"} {
		url := " redis://:" + password + "@" + source.Addr
		for _, tool := range []string{
			"status", "status --json", "member list", "may-stop n1", "health", "backup dump", "backups now", "drill --for 1s",
			"sessions detect", "import redis" + url, "migrate check --from" + url, "migrate status",
		} {
			out, _ := printed(t, strings.Fields(tool+" --nodes "+n.Addr+" --password "+password)...)
			search(tool, out)
		}
	}
	badUsers := writeText(t, dir+"/bad.acl", "user app on "+marker+"\n")
	for _, tool := range []string{
		"check --config " + file, "backups list --config " + file, "check --config " + writeText(t, dir+"/bad.conf", "acl-file "+badUsers),
	} {
		out, _ := printed(t, strings.Fields(tool)...)
		search(tool, out)
	}
	for route, status := range map[string]int{
		"status": http.StatusOK, "metrics": http.StatusOK, "api/v1/me": http.StatusOK, "api/v1/cluster": http.StatusOK,
		"api/v1/backups": http.StatusOK, "api/v1/slowlog": http.StatusOK, "debug/pprof/cmdline": http.StatusNotFound,
	} {
		page, err := suite.Fetch("http://default:"+marker+"@"+n.HTTP+"/"+route, status)
		must(t, err)
		search(route, page)
	}
	search("the logs", n.Log(), agent.Log())
}
