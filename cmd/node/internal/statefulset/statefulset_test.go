package statefulset

import (
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"
)

func TestSet(t *testing.T) {
	answers := map[string]string{
		"three":  `{"kind":"Scale","spec":{"replicas":3}}`,
		"five":   `{"kind":"Scale","spec":{"replicas":5},"status":{"replicas":3}}`,
		"paused": `{"kind":"Scale","spec":{},"status":{"replicas":3}}`,
		"other":  `{"kind":"Pod"}`,
		"cut":    `{"kind":"Scale","spec":{"replicas":5`,
	}
	pods := map[string]string{
		"three-0": `{"kind":"Pod","metadata":{"deletionTimestamp":null},"status":{"conditions":[{"type":"Ready","status":"True"}]}}`,
		"three-2": `{"kind":"Pod","metadata":{"deletionTimestamp":"2026-01-02T03:04:05Z","deletionGracePeriodSeconds":240}}`,
		"three-3": `{"kind":"Pod"}`,
	}
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if pod, ok := strings.CutPrefix(r.URL.Path, "/api/v1/namespaces/shop/pods/"); ok {
			if pods[pod] == "" {
				w.WriteHeader(http.StatusNotFound)
			}
			fmt.Fprint(w, pods[pod])
			return
		}
		name := path.Base(path.Dir(r.URL.Path))
		if status := map[string]int{"gone": http.StatusNotFound, "uninstalled": http.StatusUnauthorized}[name]; status != 0 {
			w.WriteHeader(status)
			return
		}
		if answers[name] == "" || r.URL.Path != "/apis/apps/v1/namespaces/shop/statefulsets/"+name+"/scale" || r.Header.Get("Authorization") != "Bearer t0ken" {
			http.Error(w, `{"kind":"Status","status":"Failure","message":"no such right"}`, http.StatusForbidden)
			return
		}
		fmt.Fprint(w, answers[name])
	}))
	defer server.Close()
	host, port, _ := net.SplitHostPort(server.Listener.Addr().String())
	t.Setenv("KUBERNETES_SERVICE_HOST", host)
	t.Setenv("KUBERNETES_SERVICE_PORT", port)
	account := t.TempDir()
	if _, err := Open("five", account); err == nil {
		t.Error("opened without a service account")
	}
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	for file, text := range map[string]string{"namespace": "shop", "token": "t0ken\n", "ca.crt": string(ca)} {
		if err := os.WriteFile(filepath.Join(account, file), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for name, want := range map[string]string{
		"five": "5 <nil>", "paused": "0 <nil>", "other": "no Scale object", "cut": "no Scale object", "foreign": "403 Forbidden: no such right",
	} {
		set, err := Open(name, account)
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(set.Replicas(t.Context())); !strings.HasSuffix(got, want) {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
	for name, want := range map[string]string{
		"three": "[{three-0 0001-01-01 00:00:00 +0000 UTC 0s true false} {three-1 0001-01-01 00:00:00 +0000 UTC 0s false true} " +
			"{three-2 2026-01-02 03:04:05 +0000 UTC 4m0s false false}] <nil>",
		"paused": "[] <nil>", "gone": "[] <nil>", "cut": "no Scale object",
		"foreign": "403 Forbidden: no such right", "uninstalled": errNoAccount.Error(),
	} {
		set, _ := Open(name, account)
		if got := fmt.Sprint(set.Pods(t.Context())); !strings.HasSuffix(got, want) {
			t.Errorf("pods of %s: got %q, want %q", name, got, want)
		}
	}
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	if _, err := Open("five", account); err == nil {
		t.Error("opened outside a pod")
	}
}
