package e2e

import (
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// auditedRoutes has a sample query for each audited route of the API, in which MARK stands for auditMark.
var auditedRoutes = map[string]string{
	"POST slowlog/reveal": "", "POST keys/reveal": "ref=MARK", "POST sessions/revoke": "user=sess:MARK&handle=sess:MARK",
	"POST sessions/unfence": "user=sess:MARK", "POST policies": "prefix=sess:&kind=cap&value=9", "POST policies/delete": "prefix=sess:&kind=cap",
	"POST policies/preset": "name=express", "POST cluster/leader": "id=nobody", "POST cluster/forget": "id=nobody", "POST debug": "",
	"POST backup": "", "POST backups": "", "POST upgrade/finish": "", "POST upgrade/hold": "for=sess:MARK",
}

// unauditedRoutes change nothing in the cluster, and show neither a session's key nor its value. The logins have lines of
// their own.
var unauditedRoutes = strings.Split("POST login,POST logout,GET me,POST me,GET cluster,GET history,GET agents,GET load,GET memory,"+
	"GET sessions,GET sessions/list,GET sessions/detect,GET sessions/stats,GET sessions/dropped,GET policies,GET keys,GET slowlog,"+
	"POST keys/value,POST sessions/explain,GET backups", ",")

// callHTTP sends a request with a form, and returns the client's address and the response's outcome.
func callHTTP(t *testing.T, method, url, form, user, password string) (client, outcome string) {
	trace := &httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) { client = info.Conn.LocalAddr().String() }}
	request, err := http.NewRequestWithContext(httptrace.WithClientTrace(t.Context(), trace), method, url, strings.NewReader(form))
	must(t, err)
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if user != "" {
		request.SetBasicAuth(user, password)
	}
	response, err := http.DefaultClient.Do(request)
	must(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	must(t, err)
	if code := regexp.MustCompile(`^\{"code":"(\w+)"`).FindSubmatch(body); code != nil {
		return client, string(code[1])
	}
	return client, "OK"
}

// Every route of the API has a decision, and leaves exactly one line or none, with and without permission.
func TestEveryRouteIsAudited(t *testing.T) {
	t.Parallel()
	a := newAuditedCluster(t)
	source, err := os.ReadFile(filepath.Join(harness.Root(), "cmd", "node", "internal", "console", "console.go"))
	must(t, err)
	routes := regexp.MustCompile(`"(\w+) /api/v1/(.+?)"`).FindAllStringSubmatch(string(source), -1)
	if len(routes) != len(auditedRoutes)+len(unauditedRoutes) {
		t.Errorf("the console has %d routes, and this test knows %d", len(routes), len(auditedRoutes)+len(unauditedRoutes))
	}
	want := map[string]auditLine{}
	for _, user := range []string{a.addUser("~* &* +@all"), a.addUser("")} {
		for _, route := range routes {
			method, path := route[1], route[2]
			sample, isAudited := auditedRoutes[method+" "+path]
			if !isAudited && !slices.Contains(unauditedRoutes, method+" "+path) {
				t.Errorf("decide whether %s %s is audited, in auditedRoutes of package console and here", method, path)
			}
			form := strings.ReplaceAll(sample, "MARK", auditMark)
			client, outcome := callHTTP(t, method, "http://"+a.follower.HTTP+"/api/v1/"+path, form, user, auditMark)
			if isAudited {
				want[user+" "+path] = auditLine{Client: client, Outcome: outcome}
			}
		}
	}
	a.stop()

	for _, got := range a.lines(func(l auditLine) bool { return strings.HasPrefix(l.User, "user") }) {
		line, isWanted := want[got.User+" "+got.Action]
		delete(want, got.User+" "+got.Action)
		if !isWanted || got.Msg != "console action" || got.Client != line.Client || got.Outcome != line.Outcome {
			t.Errorf("got %+v, want %+v", got, line)
		}
	}
	for name, line := range want {
		t.Errorf("%s has no line; want %+v", name, line)
	}
}

// Calls of the API that differ each have a line, and one that finds nothing to change says so.
func TestAuditOfRepeatedRoutes(t *testing.T) {
	t.Parallel()
	a := newAuditedCluster(t)
	user := a.addUser("~* &* +@all")
	const calls = 30
	for i := range calls {
		callHTTP(t, "POST", "http://"+a.leader.HTTP+"/api/v1/policies", "prefix=sess:&kind=cap&value="+[]string{"8", "9"}[i%2], user, auditMark)
	}
	a.saveSession("ada")
	for range 2 {
		callHTTP(t, "POST", "http://"+a.leader.HTTP+"/api/v1/sessions/revoke", "user=ada&all=1", user, auditMark)
	}
	a.stop()
	if got := a.await(user, "policies"); len(got) != calls {
		t.Errorf("%d changes have %d lines", calls, len(got))
	}
	if got := a.await(user, "sessions/revoke"); len(got) != 2 || got[0].Changed != nil || got[1].Changed == nil {
		t.Errorf("a revoke and its repetition have the lines %+v", got)
	}
}

func TestFailedLoginsAreAudited(t *testing.T) {
	t.Parallel()
	a := newAuditedCluster(t)
	wrong := auditMark + "x"
	overRESP := func(at *harness.Node, line ...string) string {
		conn := suite.DialNode(t, at)
		if outcome := outcomeOf(conn.Do(line...)); outcome != "WRONGPASS" {
			t.Fatalf("%q at %s: %s", line, at, outcome)
		}
		return conn.LocalAddr().String()
	}
	overHTTP := func(method, address, path, form, user string) string {
		client, _ := callHTTP(t, method, "http://"+address+path, form, user, wrong)
		return client
	}
	ways := []func(user string) (client string){
		func(user string) string { return overRESP(a.leader, "AUTH", user, wrong) },
		func(user string) string { return overRESP(a.leader, "HELLO", "3", "AUTH", user, wrong) },
		func(user string) string { return overRESP(a.agent, "AUTH", user, wrong) },
		func(user string) string { return overHTTP("GET", a.follower.HTTP, "/metrics", "", user) },
		func(user string) string { return overHTTP("GET", suite.AgentHTTP(a.cluster), "/metrics", "", user) },
		func(user string) string { return overHTTP("POST", a.follower.HTTP, "/api/v1/backup", "", user) },
		func(user string) string {
			return overHTTP("POST", a.follower.HTTP, "/api/v1/login", "user="+user+"&password="+wrong, "")
		},
	}
	want := map[string]string{} // the client of each user
	for _, try := range ways {
		user := a.addUser("+@all")
		want[user] = try(user)
	}
	overRESP(a.leader, "AUTH", auditMark, "default") // swapped
	overRESP(a.leader, "AUTH", "leaver", wrong)
	a.stop()

	var strangers []any
	for _, got := range a.lines(auditLine.isByClient) {
		client := want[got.User]
		delete(want, got.User)
		if got.User == "(unknown)" {
			strangers = append(strangers, got.With["name"])
			client = got.Client
		}
		if _, _, err := net.SplitHostPort(client); err != nil || got.Msg != "login failed" || got.Client != client || got.Outcome != "WRONGPASS" {
			t.Errorf("got %+v, want a failed login of %q", got, client)
		}
	}
	if len(want) > 0 || !slices.Equal(strangers, []any{nil, "leaver"}) {
		t.Errorf("%v have no line, and the unknown users are named %v", want, strangers)
	}
}
