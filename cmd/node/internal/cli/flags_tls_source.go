package cli

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"holdfast/cmd/node/internal/migrate"
)

// SourceTLS are the flags for connections to the Redis that keys come from.
type SourceTLS struct {
	SourceTLSCA          string `name:"source-tls-ca" help:"Verify a rediss:// source with this CA bundle. Default: the system's." placeholder:"FILE"`
	SourceTLSFingerprint string `name:"source-tls-fingerprint" help:"Trust the source's certificate if it has this SHA-256, whatever its issuer, names and dates. Separate several by commas." placeholder:"HEX"`
	SourceTLSCert        string `name:"source-tls-cert" help:"Present this client certificate to the source." placeholder:"FILE"`
	SourceTLSKey         string `name:"source-tls-key" help:"Read the private key of --source-tls-cert from this file." placeholder:"FILE"`
}

// ParseSource returns the Redis at the URL of a flag.
func (s SourceTLS) ParseSource(flag, url string) (migrate.Source, error) {
	source, err := migrate.ParseSource(url)
	if err != nil {
		return source, fmt.Errorf("%s: %w", flag, err)
	}
	source.TLS, err = s.SourceConfig(source.URL.TLS)
	return source, err
}

// SourceConfig returns nil for a source without TLS.
func (s SourceTLS) SourceConfig(secure bool) (*tls.Config, error) {
	switch {
	case (s.SourceTLSCert == "") != (s.SourceTLSKey == ""):
		return nil, errors.New("--source-tls-cert and --source-tls-key belong together")
	case s.SourceTLSFingerprint != "" && s.SourceTLSCA != "":
		return nil, errors.New("give --source-tls-fingerprint or --source-tls-ca, not both")
	case s.SourceTLSFingerprint != "" && !secure:
		return nil, errors.New("--source-tls-fingerprint needs a source that begins with rediss://")
	case !secure:
		if s != (SourceTLS{}) {
			fmt.Fprintln(os.Stderr, "holdfast: ignoring source-tls-ca, source-tls-cert and source-tls-key, because the source does not begin with rediss://")
		}
		return nil, nil
	}
	config, err := ClientTLS{s.SourceTLSCA, s.SourceTLSCert, s.SourceTLSKey}.TLSConfig()
	if err != nil || s.SourceTLSFingerprint == "" {
		return config, err
	}
	pinned, err := parseFingerprints(s.SourceTLSFingerprint)
	if err != nil {
		return nil, err
	}
	config.InsecureSkipVerify = true // the handshake still proves that the server has the certificate's key
	config.VerifyConnection = func(state tls.ConnectionState) error {
		if shown := certificateSum(state.PeerCertificates[0]); !slices.Contains(pinned, shown) {
			return fmt.Errorf("the source's certificate has the fingerprint %s, which --source-tls-fingerprint does not name", shown)
		}
		return nil
	}
	return config, nil
}

// parseFingerprints also takes what openssl x509 -fingerprint -sha256 prints.
func parseFingerprints(list string) (all []string, err error) {
	for text := range strings.SplitSeq(strings.ToLower(list), ",") {
		text = strings.TrimPrefix(text[strings.LastIndex(text, "=")+1:], "sha256:")
		text = strings.Join(strings.Fields(strings.ReplaceAll(text, ":", " ")), "")
		if sum, err := hex.DecodeString(text); err != nil || len(sum) != sha256.Size {
			return nil, errors.New("--source-tls-fingerprint: want the 64 hexadecimal digits of a SHA-256")
		}
		all = append(all, text)
	}
	return all, nil
}

func certificateSum(certificate *x509.Certificate) string {
	return fmt.Sprintf("%x", sha256.Sum256(certificate.Raw))
}

// ExplainCertificate adds the cures to the error about a certificate that could not be verified.
func ExplainCertificate(err error) error {
	failure, ok := errors.AsType[*tls.CertificateVerificationError](err)
	if !ok || len(failure.UnverifiedCertificates) == 0 {
		return err
	}
	return fmt.Errorf("%w (--source-tls-ca verifies the source, --tls-ca the target. If the source has a self-signed certificate, "+
		"compare this fingerprint with one that you trust, and pass --source-tls-fingerprint %s)",
		err, certificateSum(failure.UnverifiedCertificates[0]))
}
