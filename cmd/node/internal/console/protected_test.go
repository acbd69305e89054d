package console

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"holdfast/cluster"
	"holdfast/resp"
	"holdfast/test/kit/wait"
)

// Without a password the console serves this machine only, whatever user another one names.
func TestProtectedMode(t *testing.T) {
	config, log := cluster.DefaultConfig(), slog.New(slog.DiscardHandler)
	config.ID, config.Dir, config.Bus, config.Logger = "n1", t.TempDir(), "127.0.0.1:0", log
	node, err := cluster.Open(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	server := resp.New(resp.DefaultConfig(), node, log)
	defer server.Close()
	c := New(Config{Node: node, Server: server, Log: log, Authorized: func(*http.Request) {}})
	defer c.Close()
	wait.For(t, node.Ready)
	for client, want := range map[string]int{"127.0.0.1:1": http.StatusOK, "192.0.2.1:1": http.StatusForbidden} {
		for _, request := range []string{"GET cluster", "GET keys", "POST login", "POST backup"} {
			for _, named := range []bool{false, true} {
				method, route, _ := strings.Cut(request, " ")
				r, w := httptest.NewRequest(method, "http://localhost/api/v1/"+route, nil), httptest.NewRecorder()
				if r.RemoteAddr = client; named {
					r.SetBasicAuth("default", "any")
				}
				if c.ServeHTTP(w, r); w.Code != want || w.Header().Get("Content-Security-Policy") == "" {
					t.Errorf("%s from %s, named %v: %d %s, want %d with a CSP", request, client, named, w.Code, w.Body, want)
				}
			}
		}
	}
}
