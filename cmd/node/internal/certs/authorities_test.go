package certs

import (
	"crypto/x509"
	"errors"
	"slices"
	"testing"
	"time"
)

func TestAuthorityExpiry(t *testing.T) {
	year := func(y int) time.Time { return time.Date(y, 1, 1, 0, 0, 0, 0, time.UTC) }
	ca := func(name string, y int) *x509.Certificate {
		return &x509.Certificate{RawSubject: []byte(name), NotAfter: year(y)}
	}
	for _, test := range []struct {
		name         string
		bundle       []*x509.Certificate
		signsClients bool
		want         time.Time
	}{
		{"any CA may have signed a client's certificate", []*x509.Certificate{ca("own", 2040), ca("other", 2030)}, true, year(2030)},
		{"without those, only the node's issuer matters", []*x509.Certificate{ca("own", 2040), ca("other", 2030)}, false, year(2040)},
		{"or none", []*x509.Certificate{ca("other", 2030)}, false, time.Time{}},
		{"a renewal supersedes its predecessor", []*x509.Certificate{ca("own", 2040), ca("own", 2030)}, true, year(2040)},
	} {
		if got := authorityExpiry(test.bundle, []byte("own"), test.signsClients); !got.Equal(test.want) {
			t.Errorf("%s: got %v, want %v", test.name, got, test.want)
		}
	}
}

func TestReloadErrors(t *testing.T) {
	var refusals ReloadErrors
	broken := errors.New("no key")
	fixed := Watched(&refusals, func() (int, error) { return 0, broken })
	other := Watched(&refusals, func() (int, error) { return 0, errors.New("no CA") })
	fixed()
	other()
	if got, want := refusals.All(), []string{"no CA", "no key"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	broken = nil
	fixed()
	if got, want := refusals.All(), []string{"no CA"}; !slices.Equal(got, want) {
		t.Errorf("after fixing one: got %q, want %q", got, want)
	}
}
