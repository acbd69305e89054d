package tools

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestStatusTable(t *testing.T) {
	var view clusterView
	if err := json.Unmarshal([]byte(`{"health": {"level": "warning", "summary": "b is down.", "remedy": "Restart it.", "findings": [
		{"summary": "b is down."}, {"level": "warning", "summary": "Memory is 85% full.", "remedy": "Add some."}]},
		"failuresTolerated": 1, "hints": ["\u001b[2J"], "members": [
		{"id": "a", "address": "a:6379", "up": true, "leader": true, "voter": true, "report": {"version": "1", "memory": 3145728, "memoryLimit": 8388608, "agents": [
			{"name": "app1", "user": "shop", "state": "up", "release": "1"}, {"name": "app1", "user": "blog", "state": "up", "release": "1"},
			{"name": "app2", "state": "full", "release": "1"}, {"name": "app3", "state": "silent", "release": "1"},
			{"name": "app4", "state": "up"}, {"name": "app5", "state": "not-ready", "release": "1"}]}},
		{"id": "b", "voter": true, "report": {"version": "1"}},
		{"id": "c", "address": "c:6379", "up": true, "voter": true, "lag": 7, "report": {"agents": [{}], "version": "\u001b[2J"}},
		{"id": "d", "address": "d:6379", "up": true, "diverged": true},
		{"id": "e", "voter": true, "state": "silent"}]}`), &view); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	view.print(&out)
	const want = `b is down.
Restart it.
Also (warning): Memory is 85% full. Add some.
Voters that can still fail: 1.
Hint: "\x1b[2J"

ID  ADDRESS  ROLE       STATE        LAG  MEMORY   AGENTS  VERSION
a   a:6379   leader     up           0    3/8 MiB  3       1
b   -        voter      down         -    -        -       -
c   c:6379   voter      up           7    0 MiB    1       "\x1b[2J"
d   d:6379   non-voter  quarantined  -    -        -       -
e   -        voter      silent       -    -        -       -

Agents: 2 of release 1; 1 of release 0.5.0 or earlier; 1 of unknown release, at nodes that do not report it. ` +
		`Besides: 1 not-ready, 1 silent. Unknown for lack of an answer: those at b, d, e.
`
	if out.String() != want {
		t.Errorf("got\n%swant\n%s", &out, want)
	}
	if id, err := successor(view.Members); id != "c" {
		t.Errorf("successor: got %q, %v, want c", id, err)
	}
	if id, err := successor(view.Members[:2]); err == nil {
		t.Errorf("successor without a follower: got %q", id)
	}
}

func TestStatusAddressesAndRefusals(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch user, password, _ := r.BasicAuth(); {
		case r.URL.Path == "/moved/api/v1/cluster":
			http.Redirect(w, r, "/api/v1/cluster", http.StatusFound)
		case r.URL.Path == "/other/api/v1/cluster":
			fmt.Fprint(w, "{}")
		case r.URL.Path != "/api/v1/cluster":
			http.NotFound(w, r)
		case user+":"+password == "default:hush":
			fmt.Fprint(w, `{"health": {"level": "ok"}}`)
		default:
			w.WriteHeader(http.StatusUnauthorized)
			fmt.Fprintf(w, `{"code": "WRONGPASS", "error": "%s:%s"}`, user, password)
		}
	}))
	defer node.Close()
	port := node.URL[strings.LastIndexByte(node.URL, ':'):]
	file := filepath.Join(t.TempDir(), "holdfast.conf")
	if err := os.WriteFile(file, []byte("id a\nhttp "+port+"\nrequirepass hush\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for args, want := range map[string]string{
		"":                                "<nil>",
		"--http 0.0.0.0" + port:           "<nil>",
		"--password other":                "WRONGPASS default:other (set HOLDFAST_PASSWORD",
		"--user ops":                      "WRONGPASS ops: (",
		"--http " + node.URL + "/moved":   "HTTP 302",
		"--http " + node.URL + "/other":   "not a Holdfast node's",
		"--http " + node.URL + "/agent":   "not an agent",
		"--http a:b@127.0.0.1" + port:     "takes no user or password",
		"--http redis://127.0.0.1" + port: "want the node's --http address",
	} {
		c, _, err := parse(t, append([]string{"status", "--config", file}, strings.Fields(args)...)...)
		if err == nil {
			_, err = c.Status.cluster(t.Context())
		}
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %q", args, err, want)
		}
	}
}
