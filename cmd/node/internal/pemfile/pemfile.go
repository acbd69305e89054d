// Package pemfile reads certificates and keys from PEM files. It tolerates any encoding that package text supports,
// indentation, and concatenated files.
package pemfile

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"

	"holdfast/resp/text"
)

var errPassphrase = errors.New("the key has a passphrase: remove it with openssl pkey")

// KeyPair is like tls.LoadX509KeyPair, but the key file may hold several keys, so that the two files can be replaced
// one at a time.
func KeyPair(certFile, keyFile string) (tls.Certificate, error) {
	pair, err := keyPair(certFile, keyFile)
	if err != nil {
		return pair, fmt.Errorf("certificate %s with key %s: %w", certFile, keyFile, err)
	}
	return pair, nil
}

func keyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := read(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := read(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	for block, rest := pem.Decode(key); err != nil && block != nil; block, rest = pem.Decode(rest) {
		if other, err := tls.X509KeyPair(cert, rest); err == nil {
			return other, nil
		}
	}
	if err != nil && bytes.Contains(key, []byte("ENCRYPTED")) {
		return pair, errPassphrase
	}
	return pair, err
}

// Pool reads a bundle of CA certificates.
func Pool(file string) (*x509.CertPool, error) {
	bundle, err := Bundle(file)
	if err != nil {
		return nil, err
	}
	return PoolOf(bundle), nil
}

// PoolOf returns a pool with these certificates.
func PoolOf(bundle []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range bundle {
		pool.AddCert(c)
	}
	return pool
}

// Bundle returns the certificates in a PEM file, and fails if there are none. Like x509.CertPool.AppendCertsFromPEM, it
// skips blocks that it cannot parse.
func Bundle(file string) (bundle []*x509.Certificate, err error) {
	data, err := read(file)
	if err != nil {
		return nil, err
	}
	for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil && block.Type == "CERTIFICATE" && len(block.Headers) == 0 {
			bundle = append(bundle, c)
		}
	}
	if bundle == nil {
		return nil, fmt.Errorf("%s has no certificate", file)
	}
	return bundle, nil
}

// boundaries puts each PEM BEGIN and END marker on its own line, which repairs files whose line ends were lost or
// escaped.
var boundaries = strings.NewReplacer("-----BEGIN ", "\n-----BEGIN ", "-----END ", "\n-----END ", "-----", "-----\n", `\r`, "", `\n`, "\n")

// read returns a PEM file's contents, cleaned up for encoding/pem. It fails, with advice, unless they have at least one
// PEM block.
func read(file string) ([]byte, error) {
	data, err := text.ReadFile(file)
	if err != nil {
		return nil, err
	}
	lines, notText := text.Lines(data)
	var clean strings.Builder
	begin := 0
	for _, line := range lines {
		if line.IsComment() {
			continue
		}
		if begin == 0 && strings.Contains(line.Text, "BEGIN ") {
			begin = line.Number
		}
		clean.WriteString(boundaries.Replace(line.Text) + "\n")
	}
	if notText == nil {
		data = []byte(clean.String())
	}
	block, _ := pem.Decode(data)
	switch {
	case block != nil:
		return data, nil
	case bytes.Contains(data, []byte("4,ENCRYPTED")):
		// The header "Proc-Type: 4,ENCRYPTED" marks a traditional encrypted key. pem.Decode fails on such a key here,
		// because the replacer named boundaries has separated the header from its BEGIN line.
		return nil, fmt.Errorf("%s: %w", file, errPassphrase)
	case bytes.HasPrefix(data, []byte{0x30}): // DER and PKCS #12 files begin with an ASN.1 SEQUENCE
		return nil, fmt.Errorf("%s is not PEM: convert DER with openssl x509 or pkey, and PKCS #12 with openssl pkcs12", file)
	case notText != nil:
		return nil, fmt.Errorf("%s: %w", file, notText)
	case begin > 0:
		return nil, fmt.Errorf("%s: the PEM block that begins in line %d is damaged or has no END line", file, begin)
	}
	return nil, fmt.Errorf("%s is not PEM: it has no BEGIN line", file)
}
