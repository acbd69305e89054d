package harness

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"path/filepath"
	"time"
)

// Below makes an authority whose certificate is from this one. Whoever shows a certificate of the new
// authority has to show the one in its File as well.
func (ca *CA) Below(dir, name string) (*CA, error) {
	below := &CA{File: filepath.Join(dir, name+".crt")}
	template := certificate(name, time.Hour)
	template.IsCA, template.BasicConstraintsValid, template.KeyUsage = true, true, x509.KeyUsageCertSign
	var err error
	if below.key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader); err != nil {
		return nil, err
	}
	der, err := x509.CreateCertificate(rand.Reader, template, ca.cert, below.key.Public(), ca.key)
	if err != nil {
		return nil, err
	}
	if below.cert, err = x509.ParseCertificate(der); err != nil {
		return nil, err
	}
	return below, writePEM(below.File, "CERTIFICATE", der)
}
