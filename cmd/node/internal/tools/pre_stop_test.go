package tools

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"
	"time"

	"holdfast/cmd/node/internal/statefulset"
)

// A node that refuses the hook's login still runs, so pre-stop must not take it for one without a majority.
func TestPreStopNoticesRefusedLogin(t *testing.T) {
	for status, want := range map[int]bool{http.StatusUnauthorized: true, http.StatusForbidden: true, http.StatusServiceUnavailable: false} {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		defer node.Close()
		at := &endpoint{base: url.URL{Scheme: "http", Host: node.Listener.Addr().String()}}
		c := preStopCommand{nodeAPI: nodeAPI{at: at, Timeout: time.Hour}}
		if _, err := c.ask(); errors.Is(err, statefulset.ErrLoginRefused) != want {
			t.Errorf("status %d: got %v", status, err)
		}
	}
}
