package browser

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// call sends "METHOD route?parameters" as a user whose password is "secret", or as nobody.
func call(t *testing.T, n *harness.Node, user, request string) (status int, body string) {
	t.Helper()
	method, route, _ := strings.Cut(request, " ")
	r, _ := http.NewRequest(method, "http://"+n.HTTP+"/api/v1/"+route, nil)
	if user != "" {
		r.SetBasicAuth(user, "secret")
	}
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(text)
}

type keyPage struct {
	Keys   []struct{ Name, Ref string }
	Cursor string
}

func search(t *testing.T, n *harness.Node, pattern, cursor string) (page keyPage) {
	t.Helper()
	status, body := call(t, n, "default", "GET keys?"+url.Values{"pattern": {pattern}, "cursor": {cursor}}.Encode())
	if err := json.Unmarshal([]byte(body), &page); err != nil || status != http.StatusOK {
		t.Fatal(status, body)
	}
	return page
}

func TestAPI(t *testing.T) {
	t.Parallel()
	n := startCluster(t).Nodes[0]
	suite.WaitLog(t, n, `"url":"http://`+n.HTTP+`"`)
	for _, value := range []struct{ command, want string }{
		{"SET text héllo", `"kind":"text","text":"héllo"`},
		{"SET \xff \x00\xfe", `"kind":"binary","text":"00000000  00 fe`},
		{"HSET hash f [1]", `"name":"f","kind":"array"`},
		{"SADD set m", `"text":"m"`},
		{"ZADD zset 1.5 m", `"name":"1.5","kind":"text","text":"m"`},
		{"XADD stream 1-1 f v", `"name":"1-1","kind":"object","children":[{"name":"f"`},
		{"RPUSH list" + strings.Repeat(" x", 101), `"partial":true`},
	} {
		args := strings.Fields(value.command)
		suite.MustDo(t, n, args...)
		if _, body := call(t, n, "default", "POST keys/value?ref="+search(t, n, args[1], "0").Keys[0].Ref); !strings.Contains(body, value.want) {
			t.Errorf("after %q: %s, want %s", value.command, body, value.want)
		}
	}

	suite.MustDo(t, n, "ACL", "SETUSER", "nobody", "on", ">secret")
	ref := search(t, n, "text", "0").Keys[0].Ref
	for _, request := range []string{"GET cluster", "GET sessions", "GET sessions/list?user=u", "GET sessions/detect", "GET policies", "GET keys",
		"GET slowlog", "POST slowlog/reveal", "POST keys/value?ref=" + ref, "POST keys/reveal?ref=" + ref, "POST sessions/revoke?user=u&all=1",
		"POST policies?prefix=p&kind=cap&value=1", "POST policies/preset?name=express", "POST cluster/leader?id=n2", "POST cluster/forget?id=n2", "POST backup",
		"GET backups", "POST backups", "POST policies/delete?prefix=p&kind=cap",
		"GET history", "GET load", "GET memory", "GET agents",
		"GET sessions/stats", "GET sessions/dropped", "POST sessions/explain?key=k", "POST sessions/unfence?user=u",
	} {
		for user, want := range map[string]int{"": http.StatusUnauthorized, "nobody": http.StatusForbidden} {
			if status, body := call(t, n, user, request); status != want {
				t.Errorf("%s as %q: %d %s, want %d", request, user, status, body, want)
			}
		}
	}
	for _, request := range []string{"GET keys?db=99", "GET keys?cursor=x", "GET keys?pattern=%zz", "GET sessions/list", "POST keys/value?ref=AAAA",
		"POST sessions/revoke?user=u&handle=", "POST policies?kind=cap&value=1", "POST policies/preset?name=x", "POST cluster/leader?id=n9", "POST cluster/forget?id=n9",
		"GET history?since=x", "POST sessions/explain", "POST sessions/unfence", "POST sessions/unfence?handle=x", "POST sessions/revoke?user=u&all=1&block=x",
	} {
		if status, body := call(t, n, "default", request); status != http.StatusBadRequest {
			t.Errorf("%s: %d %s, want 400", request, status, body)
		}
	}

	// The names are long, so that a page's pipeline exceeds every buffer.
	many, seen := []string{"MSET"}, map[string]bool{}
	for i := range 300 {
		many = append(many, fmt.Sprintf("many:%0900d", i), "v")
	}
	suite.MustDo(t, n, many...)
	for page := (keyPage{}); page.Cursor != "0"; {
		if page = search(t, n, "many:*", page.Cursor); len(page.Keys) > 200 {
			t.Errorf("a page has %d keys", len(page.Keys))
		}
		for _, key := range page.Keys {
			seen[key.Name] = true
		}
	}
	if len(seen) != 300 {
		t.Errorf("the pages have %d of 300 keys", len(seen))
	}
}

// The console lists the latest sessions of a user who has very many, and its revoke names an application that has only
// an old one.
func TestAPIWithHeavyUser(t *testing.T) {
	t.Parallel()
	n := startCluster(t).Nodes[0]
	suite.MustDo(t, n, "POLICY", "SET", "old:", "USER", "@text")
	suite.MustDo(t, n, "POLICY", "SET", "new:", "USER", "@text")
	suite.MustDo(t, n, "SET", "old:1", "bot")
	suite.MustDo(t, n, "EVAL", "for i=1,6000 do redis.call('set','new:'..i,'bot') end", "0")
	_, body := call(t, n, "default", "GET sessions/list?user=bot")
	if listed := strings.Count(body, `"handle"`); listed != 1000 || !strings.Contains(body, `"total":6001`) {
		t.Errorf("%d sessions are listed: %.200s", listed, body[max(0, len(body)-200):])
	}
	_, body = call(t, n, "default", "POST sessions/revoke?user=bot&all=1")
	if !strings.Contains(body, `"revoked":6001`) || !strings.Contains(body, `\"old:\" in database 0`) {
		t.Errorf("got %s", body)
	}
}

// A user's ended sessions are listed with their cause, also after the policies have been deleted.
func TestEndedSessions(t *testing.T) {
	t.Parallel()
	n := startCluster(t).Nodes[0]
	suite.MustDo(t, n, "POLICY", "SET", "s:", "USER", "@text")
	suite.MustDo(t, n, "SET", "s:1", "ada")
	suite.MustDo(t, n, "SESSION", "REVOKE", "USER", "ada")
	suite.MustDo(t, n, "SET", "s:2", "ada")
	type ending struct{ Cause, By string }
	wantLive := func(want int) {
		t.Helper()
		var list struct {
			Total, Since int64
			Ended        []ending
			Truncated    bool
		}
		get(t, n, "default", "sessions/list?user=ada", &list)
		if int(list.Total) != want || list.Since == 0 || list.Truncated || !slices.Equal(list.Ended, []ending{{"revoke", "default"}}) {
			t.Errorf("got %+v, want %d live sessions and a revoked one", list, want)
		}
	}
	wantLive(1)
	if _, body := call(t, n, "default", "POST sessions/explain?key=s:1"); !strings.Contains(body, `"cause":"revoke"`) {
		t.Errorf("the old key is explained as %s", body)
	}
	addUsers(t, n, "support ~* +session|list")
	if _, body := call(t, n, "support", "GET sessions/list?user=ada"); !strings.Contains(body, `"noHistory"`) || strings.Contains(body, `"ended"`) {
		t.Errorf("without the permission: %s", body)
	}
	suite.MustDo(t, n, "POLICY", "DEL", "s:")
	wantLive(0)
}
