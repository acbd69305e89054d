package tools

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// serving returns the URL of a web server.
func serving(t *testing.T, handler http.HandlerFunc) string {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

// consoleWith returns the URL of a console that has one route beside that of the login.
func consoleWith(t *testing.T, route string, handler http.HandlerFunc) string {
	return serving(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/api/v1/me":
			fmt.Fprint(w, `{"user": "default", "anonymous": true, "may": []}`)
		case "/api/v1/" + route:
			handler(w, r)
		default:
			w.WriteHeader(http.StatusNotFound)
			fmt.Fprint(w, `{"code": "ERR", "error": "no such route, or not with this method"}`)
		}
	})
}

// Port 8080, the default of --http, is often the application's, and many applications answer every path with 200.
func TestForeignServerIsNoNode(t *testing.T) {
	for _, answer := range []string{"", "<!doctype html>", "null", "{}", `{"status": "ok", "user": "default", "request": 1, "revoked": 0, "unreadable": 0}`} {
		address := serving(t, func(w http.ResponseWriter, r *http.Request) {
			if r.Method != http.MethodGet {
				t.Errorf("%s %s has reached a foreign server", r.Method, r.URL.Path)
			}
			fmt.Fprint(w, answer)
		})
		for _, line := range []string{"status --http", "may-stop --http", "member list --http", "member remove a --http",
			"member handover a --http", "backups now --http", "sessions revoke 7 --http", "sessions list 7 --http", "health --timeout 1m"} {
			err := runCommand(t, append(strings.Fields(line), address)...)
			if !strings.Contains(fmt.Sprint(err), "not a Holdfast node's") {
				t.Errorf("%s, answered with %q: got %v", line, answer, err)
			}
		}
	}
}

func TestRouteOfALaterRelease(t *testing.T) {
	err := runCommand(t, "backups", "now", "--http", consoleWith(t, "cluster", nil))
	if !strings.Contains(fmt.Sprint(err), "earlier release") {
		t.Errorf("got %v", err)
	}
}

func TestRefusalOfPlainHTTPNamesTheFix(t *testing.T) {
	address := serving(t, func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "needs https", http.StatusForbidden) })
	if err := runCommand(t, "status", "--http", address); !strings.Contains(fmt.Sprint(err), "--http https://") {
		t.Errorf("got %v", err)
	}
}

// The subject of an OpenID login may be a URL. That of a store is a misplaced argument, and may hold a password.
func TestRevokeTakesAURLAsTheUser(t *testing.T) {
	const user = "https://id.example/7"
	address := consoleWith(t, "sessions/revoke", func(w http.ResponseWriter, r *http.Request) {
		if got := r.FormValue("user"); got != user {
			t.Errorf("revoked %q, want %q", got, user)
		}
		fmt.Fprint(w, `{"revoked": 1, "unreadable": 0}`)
	})
	if err := runCommand(t, "sessions", "revoke", user, "--http", address); err != nil {
		t.Error(err)
	}
	if err := runCommand(t, "sessions", "revoke", "redis://:hunter2@db1", "--http", address); err == nil {
		t.Error("the URL of a store was taken for a user")
	}
}
