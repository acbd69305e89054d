package tools

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

// answering returns the address of a node that lists these members in turn, and the last ones from then on.
func answering(t *testing.T, members ...string) string {
	var asked atomic.Int64
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"health": {"level": "ok"}, "members": [%s]}`, members[min(int(asked.Add(1)), len(members))-1])
	}))
	t.Cleanup(node.Close)
	return node.URL
}

func TestMayStop(t *testing.T) {
	const (
		yes = `{"id": "a", "self": true, "mayStop": {"yes": true, "reason": "Enough."}}`
		no  = `{"id": "b", "mayStop": {"reason": "Too few."}}`
		old = `{"id": "a", "self": true, "up": true}`
	)
	for _, test := range []struct {
		name, args string
		answers    []string
		want       string
	}{
		{"the node that is asked is the default", "", []string{no + "," + yes}, "<nil>"},
		{"another node is named", "b", []string{yes + "," + no}, "b must not stop. Too few."},
		{"an unknown id is no yes", "c", []string{yes}, "knows no member c"},
		{"nor is a node that has not joined", "", []string{""}, "not a member yet"},
		{"nor an earlier release", "", []string{old}, "earlier release"},
		{"nor an answer that is no node's", "", []string{"}"}, "cannot tell"},
		{"it asks once by default", "", []string{old, yes}, "earlier release"},
		{"waiting outlasts an error", "--wait 1h", []string{"}", yes}, "<nil>"},
		{"waiting ends with the last reason", "b --wait 1ms", []string{no}, "Too few."},
	} {
		err := runCommand(t, append([]string{"may-stop", "--http", answering(t, test.answers...)}, strings.Fields(test.args)...)...)
		if !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%s: got %v, want %q", test.name, err, test.want)
		}
	}
}
