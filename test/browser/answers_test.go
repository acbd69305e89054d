package browser

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os/exec"
	"reflect"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/wait"
)

// A name that JSON cannot carry comes with its bytes, which the routes take back.
func TestExactNames(t *testing.T) {
	t.Parallel()
	n := startCluster(t).Nodes[0]
	for _, prefix := range []string{"plain:", "a\xff b+:", "\u200c", "a\nb", "\x00", `"quoted"`, `back\slash`} {
		suite.MustDo(t, n, "POLICY", "SET", prefix, "EVICT", "first")
		var list struct {
			Policies []struct {
				Prefix string
				Exact  struct{ Prefix string }
			}
		}
		get(t, n, "default", "policies", &list)
		encoded := list.Policies[0].Exact.Prefix
		if encoded == "" {
			encoded = url.QueryEscape(list.Policies[0].Prefix)
		}
		if _, body := call(t, n, "default", "POST policies/delete?kind=evict&prefix="+encoded); !strings.Contains(body, `"deleted":1`) {
			t.Fatalf("%q is listed as %+v, and its deletion gives %s", prefix, list, body)
		}
	}
}

// An action that a browser sends twice runs once.
func TestRepeatedAction(t *testing.T) {
	t.Parallel()
	n := startCluster(t).Nodes[0]
	suite.MustDo(t, n, "POLICY", "SET", "s:", "USER", "@text")
	for i, want := range []int{http.StatusOK, http.StatusServiceUnavailable} {
		key := fmt.Sprint("s:", i)
		suite.MustDo(t, n, "SET", key, "ada")
		r, _ := http.NewRequest(http.MethodPost, "http://"+n.HTTP+"/api/v1/sessions/revoke?user=ada&all=1", nil)
		r.SetBasicAuth("default", "secret")
		r.Header.Set("Holdfast-Action", "1-2-3-4")
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		if left := suite.MustDo(t, n, "EXISTS", key); response.StatusCode != want || left != int64(i) {
			t.Errorf("request %d: got the status %d, and %v sessions are left", i+1, response.StatusCode, left)
		}
	}
}

// The page's button sets what holdfast sessions detect --apply sets, and nothing if the plan is no longer the one that was shown.
func TestPlannedPresetIsTheTools(t *testing.T) {
	t.Parallel()
	n := startCluster(t).Nodes[0]
	for i := range 5 {
		suite.MustDo(t, n, "SET", fmt.Sprintf("shop:sess:%032d", i), fmt.Sprintf(`{"cookie":{},"passport":{"user":"u%d"}}`, i))
	}
	var plan struct {
		Frameworks []struct{ Name, Prefix, Path, Guest, Shape string }
	}
	get(t, n, "default", "sessions/detect", &plan)
	f := plan.Frameworks[0]
	form := url.Values{"planned": {"1"}, "name": {f.Name}, "prefix": {f.Prefix}, "path": {f.Path}, "guest": {"0"}, "shape": {f.Shape}}
	if status, body := call(t, n, "default", "POST policies/preset?"+form.Encode()); status != http.StatusBadRequest {
		t.Errorf("another plan: %d %s", status, body)
	}
	form.Set("guest", f.Guest)
	if status, body := call(t, n, "default", "POST policies/preset?"+form.Encode()); status != http.StatusOK {
		t.Fatalf("%d %s", status, body)
	}
	byPage := suite.MustDo(t, n, "POLICY", "LIST")
	suite.MustDo(t, n, "POLICY", "DEL", f.Prefix)
	out, err := exec.Command(suite.Binary, "sessions", "detect", "--apply", "--nodes", n.Addr, "--password", "secret").CombinedOutput()
	if byTool := suite.MustDo(t, n, "POLICY", "LIST"); err != nil || !reflect.DeepEqual(byPage, byTool) {
		t.Errorf("the page sets %v, and the tool %v (%v):\n%s", byPage, byTool, err, out)
	}
}

// The last download is known after a restart of the node that has sent it.
func TestDownloadOutlastsItsNode(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	if status, body := call(t, c.Nodes[0], "default", "POST backup"); status != http.StatusOK {
		t.Fatal(status, body)
	}
	knows := func(i int) error {
		var view struct {
			Backups struct{ Download struct{ Node, User string } }
		}
		get(t, c.Nodes[i], "default", "cluster", &view)
		if d := view.Backups.Download; d.Node != "n1" || d.User != "default" {
			return fmt.Errorf("%s knows the download %+v", c.Nodes[i], d)
		}
		return nil
	}
	wait.For(t, func() error { return knows(1) })
	if err := errors.Join(c.Nodes[0].Kill(), c.Start()); err != nil {
		t.Fatal(err)
	}
	wait.For(t, func() error { return knows(0) })
}
