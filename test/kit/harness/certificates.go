package harness

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"time"
)

// CA is a certificate authority for tests.
type CA struct {
	File string // its own certificate

	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// NewCA makes an authority, and writes its certificate to dir/name.crt.
func NewCA(dir, name string) (*CA, error) {
	ca := &CA{File: filepath.Join(dir, name+".crt")}
	template := certificate(name, time.Hour)
	template.IsCA, template.BasicConstraintsValid, template.KeyUsage = true, true, x509.KeyUsageCertSign
	var err error
	if ca.key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader); err != nil {
		return nil, err
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, ca.key.Public(), ca.key)
	if err != nil {
		return nil, err
	}
	if ca.cert, err = x509.ParseCertificate(der); err != nil {
		return nil, err
	}
	return ca, writePEM(ca.File, "CERTIFICATE", der)
}

// Issue makes a certificate for 127.0.0.1, localhost and the common name. It replaces the files
// path.crt and path.key, as an operator would: the new files get the old names. A negative time
// makes a certificate that has expired.
func (ca *CA) Issue(path, commonName string, valid time.Duration) (cert, key string, err error) {
	template := certificate(commonName, valid)
	template.KeyUsage = x509.KeyUsageDigitalSignature
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	template.DNSNames = []string{"localhost", commonName}
	template.IPAddresses = []net.IP{net.IPv4(127, 0, 0, 1)}
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return "", "", err
	}
	der, err := x509.CreateCertificate(rand.Reader, template, ca.cert, private.Public(), ca.key)
	if err != nil {
		return "", "", err
	}
	privateDER, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		return "", "", err
	}
	cert, key = path+".crt", path+".key"
	if err = writePEM(cert, "CERTIFICATE", der); err == nil {
		err = writePEM(key, "PRIVATE KEY", privateDER)
	}
	return cert, key, err
}

// TLSFlags returns the flags of nodes and of their agents, which then speak TLS as in the deployment guide. The nodes also accept
// the harness's plain clients.
func TLSFlags(dir string) (node, agent []string, err error) {
	ca, err := NewCA(dir, "ca")
	if err != nil {
		return nil, nil, err
	}
	cert, key, err := ca.Issue(filepath.Join(dir, "node"), "node", 30*24*time.Hour)
	node = []string{"--tls-cert", cert, "--tls-key", key}
	agent = []string{"--tls", "--tls-ca", cert} // a benchmark can outlast the CA
	return node, agent, err
}

func certificate(commonName string, valid time.Duration) *x509.Certificate {
	serial, _ := rand.Int(rand.Reader, big.NewInt(1<<62))
	end := time.Now().Add(valid)
	return &x509.Certificate{SerialNumber: serial, Subject: pkix.Name{CommonName: commonName},
		NotBefore: end.Add(-max(valid, 0) - time.Hour), NotAfter: end}
}

// writePEM replaces a file at once, so that nobody reads half of it.
func writePEM(path, kind string, der []byte) error {
	temp := path + ".new"
	if err := os.WriteFile(temp, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600); err != nil {
		return err
	}
	return os.Rename(temp, path)
}
