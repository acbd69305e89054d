package main

import (
	"strings"
	"testing"

	"holdfast/resp"
)

// What decides who gets in follows from few settings, and settings that contradict each other are
// refused.
func TestProtection(t *testing.T) {
	pair := "--tls-cert=cert --tls-key=key"
	files := resp.TLSConfig{Port: 6379, CertFile: "cert", KeyFile: "key"}
	withCA := func(port int, auth string) resp.TLSConfig {
		return resp.TLSConfig{Port: port, CertFile: "cert", KeyFile: "key", CAFile: "ca", AuthClients: auth}
	}
	none := resp.TLSConfig{AuthClients: "no"}
	files.AuthClients = "no"
	for _, test := range []struct {
		flags     string
		protected bool
		port      int
		tls       resp.TLSConfig
		err       string
	}{
		{"", true, 6379, none, ""},
		{"--listen=:6379", true, 6379, none, ""},
		{"--protected-mode=no", false, 6379, none, ""},
		{"--publish=127.0.0.1", false, 6379, none, ""},
		{"--publish=[::1]", false, 6379, none, ""},
		{"--publish=127.0.0.1 --protected-mode=yes", true, 6379, none, ""},
		{"--publish=0.0.0.0", false, 0, none, "no password"},
		{"--publish=192.0.2.1", false, 0, none, "no password"},
		{"--publish=::", false, 0, none, "no password"},
		{"--publish=0.0.0.0 --requirepass=x", true, 6379, none, ""},
		{"--publish=0.0.0.0 --protected-mode=yes", true, 6379, none, ""},
		{"--publish=0.0.0.0 --protected-mode=no", false, 6379, none, ""},
		{"--publish=somewhere", false, 0, none, "want an IP address"},

		{pair, true, 6379, files, ""},
		{pair + " --tls-ca=ca", true, 6379, withCA(6379, "yes"), ""},
		{pair + " --tls-ca=ca --tls-auth-clients=no", true, 6379, withCA(6379, "no"), ""},
		{pair + " --tls-ca=ca --tls-auth-clients=optional --tls-auth-clients-user=CN", true, 6379, withCA(6379, "optional"), ""},
		{pair + " --tls-ca=ca --tls-auth-clients=yes --tls-listen=:6380", true, 6379, withCA(6380, "yes"), ""},
		{pair + " --tls-ca=ca --tls-listen=127.0.0.1:6379", true, 0, withCA(6379, "yes"), ""},
		{"--tls-cert=cert", false, 0, none, "belong together"},
		{"--tls-listen=:6380", false, 0, none, "TLS needs tls-cert"},
		{"--tls-ca=ca", false, 0, none, "TLS needs tls-cert"},
		{pair + " --tls-auth-clients=optional", false, 0, none, "needs tls-ca"},
		{pair + " --tls-auth-clients-user=CN", false, 0, none, "needs certificates of clients"},
		{pair + " --tls-listen=6380", false, 0, none, "want host:port"},
	} {
		s, err := parse(t, strings.Fields(test.flags)...)
		var r resp.Config
		if err == nil {
			_, r, err = s.configs()
		}
		switch {
		case test.err != "" && (err == nil || !strings.Contains(err.Error(), test.err)):
			t.Errorf("%s: got %v, want %s", test.flags, err, test.err)
		case test.err == "" && (err != nil || r.ProtectedMode != test.protected || r.Port != test.port || r.TLS != test.tls):
			t.Errorf("%s: got protected mode %v, port %d, %+v, %v", test.flags, r.ProtectedMode, r.Port, r.TLS, err)
		}
	}
}
