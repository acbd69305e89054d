package certs

import (
	"bytes"
	"crypto/x509"
	"maps"
	"slices"
	"time"
)

// authorityExpiry returns the earliest expiry among the CAs in bundle that clients depend on, or the zero time if they
// depend on none. Clients depend on the CA that has signed the node's own chain; issuer is its raw subject. If
// signsClients is set, they depend on every CA, since any of them may have signed a client certificate. A CA that was
// renewed under the same name counts with its later date.
func authorityExpiry(bundle []*x509.Certificate, issuer []byte, signsClients bool) time.Time {
	byName := map[string]time.Time{}
	for _, ca := range bundle {
		name := string(ca.RawSubject)
		isNeeded := signsClients || bytes.Equal(ca.RawSubject, issuer)
		if isNeeded && ca.NotAfter.After(byName[name]) {
			byName[name] = ca.NotAfter
		}
	}
	if len(byName) == 0 {
		return time.Time{}
	}
	return slices.MinFunc(slices.Collect(maps.Values(byName)), time.Time.Compare)
}
