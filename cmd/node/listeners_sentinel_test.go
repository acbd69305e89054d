package main

import (
	"testing"

	"holdfast/cluster/status"
)

func TestSentinelPortOffersNoMorePlaintext(t *testing.T) {
	for _, test := range []struct {
		cert, listen, tlsListen string
		want                    status.Listeners
	}{
		{"", "127.0.0.1:1", "", status.Listeners{Plain: ":3"}},
		{"cert", ":1", "", status.Listeners{Plain: ":3", TLS: ":3"}},
		{"cert", ":1", ":1", status.Listeners{TLS: ":3"}},
		{"cert", ":1", ":2", status.Listeners{Plain: ":3", TLS: ":3"}},
		{"cert", "127.0.0.1:1", ":2", status.Listeners{TLS: ":3"}},
	} {
		s := settings{TLSCert: test.cert, Listen: test.listen, TLSListen: test.tlsListen, SentinelListen: ":3"}
		if got := s.sentinelListeners(); got != test.want {
			t.Errorf("%+v: got %+v", test, got)
		}
	}
}
