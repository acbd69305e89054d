package tools

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

func TestHealthSaysWhy(t *testing.T) {
	for _, test := range []struct {
		status     int
		body, want string
	}{
		{http.StatusOK, "ok\n", "<nil>"},
		{http.StatusServiceUnavailable, "catching up\n", "not ready: catching up"},
		{http.StatusServiceUnavailable, "", "HTTP 503"},
		{http.StatusNotFound, "<html>\x1b[2J", "not a Holdfast node's"},
	} {
		address := serving(t, func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(test.status)
			fmt.Fprint(w, test.body)
		})
		if err := runCommand(t, "health", "--timeout", "1m", address); !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%d %q: got %v, want %q", test.status, test.body, err, test.want)
		}
	}
}

func TestReadyURL(t *testing.T) {
	for address, want := range map[string]string{":8080\n": "http://:8080/readyz", "HTTPS://a/readyz": "https://a:443/readyz", "a:1/n1/": "http://a:1/n1/readyz"} {
		if got, err := readyURL(address); err != nil || got.String() != want {
			t.Errorf("%q: got %v, %v, want %s", address, &got, err, want)
		}
	}
	for _, address := range []string{"redis://:hunter2@h", "u:hunter2", "http://u:1#hunter2@h"} {
		if u, err := readyURL(address); strings.Contains(fmt.Sprint(u.Host, err), "hunter") {
			t.Errorf("health %s: %s, %v", address, u.Host, err)
		}
	}
}
