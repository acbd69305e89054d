package web

import (
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"holdfast/cmd/node/internal/certs"
	"holdfast/test/kit/harness"
)

// The console reaches the data, so it needs a client certificate where the Redis port does. Probes never need one.
func TestConsoleNeedsMandatoryClientCertificate(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir, log := t.TempDir(), slog.New(slog.DiscardHandler)
	var files certs.Files
	pairs := map[string]*tls.Certificate{"plain": {}, "none": {}}
	for _, name := range []string{"foreign", "trusted"} {
		ca, err := harness.NewCA(dir, name+"-ca")
		must(err)
		files.Cert, files.Key, err = ca.Issue(filepath.Join(dir, name), name, time.Hour)
		must(err)
		pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
		must(err)
		files.CA, pairs[name] = ca.File, &pair
	}
	for _, files.Clients = range []tls.ClientAuthType{tls.VerifyClientCertIfGiven, tls.RequireAndVerifyClientCert} {
		source, err := files.Open(log)
		must(err)
		l, err := net.Listen("tcp", "127.0.0.1:0")
		must(err)
		ok := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
		server := NewServer(WithConsole(ok, ok, source), log, 8)
		server.ReadHeaderTimeout, server.ReadTimeout = 0, 0
		go server.Serve(certs.Port{TLS: source.Select(certs.Configs.ForHTTP), SelfMade: new(tls.Config)}.Wrap(l))
		defer server.Close()
		for name, pair := range pairs {
			client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true,
				GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return pair, nil }}}}
			for _, path := range []string{"/healthz", "/api/v1/keys"} {
				scheme, want := "https://", http.StatusOK
				if name == "plain" {
					scheme = "http://"
				}
				if files.Clients == tls.RequireAndVerifyClientCert && name != "trusted" && path != "/healthz" {
					want = http.StatusForbidden
				}
				response, err := client.Get(scheme + l.Addr().String() + path)
				must(err)
				if response.Body.Close(); response.StatusCode != want {
					t.Errorf("%v, certificate %s, %s: %d, want %d", files.Clients, name, path, response.StatusCode, want)
				}
			}
		}
	}
}
