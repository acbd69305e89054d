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

// SourceTLS holds the TLS flags for connections to the source Redis of an import or a migration.
type SourceTLS struct {
	SourceTLSCA          string `name:"source-tls-ca" help:"Verify a rediss:// source with this CA bundle. Default: the system's." placeholder:"FILE"`
	SourceTLSFingerprint string `name:"source-tls-fingerprint" help:"Trust the source's certificate if it has this SHA-256, whatever its issuer, names and dates. Separate several by commas." placeholder:"HEX"`
	SourceTLSCert        string `name:"source-tls-cert" help:"Present this client certificate to the source." placeholder:"FILE"`
	SourceTLSKey         string `name:"source-tls-key" help:"Read the private key of --source-tls-cert from this file." placeholder:"FILE"`
}

// ParseSource parses the URL of a migration's source Redis, and adds the TLS configuration. flag names the URL's flag
// in error messages.
func (s SourceTLS) ParseSource(flag, url string) (migrate.Source, error) {
	source, err := migrate.ParseSource(url)
	if err != nil {
		return source, fmt.Errorf("%s: %w", flag, err)
	}
	source.TLS, err = s.SourceConfig(source.URL.TLS)
	return source, err
}

// SourceConfig validates the flags and returns the TLS configuration for the source Redis. secure says whether the
// source's URL asks for TLS; if not, the configuration is nil.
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
	// InsecureSkipVerify is safe with a pinned fingerprint: the handshake still proves that the server holds the
	// certificate's key.
	config.InsecureSkipVerify = true
	config.VerifyConnection = func(state tls.ConnectionState) error {
		if shown := certificateSum(state.PeerCertificates[0]); !slices.Contains(pinned, shown) {
			return fmt.Errorf("the source's certificate has the fingerprint %s, which --source-tls-fingerprint does not name", shown)
		}
		return nil
	}
	return config, nil
}

// parseFingerprints parses comma-separated SHA-256 certificate fingerprints into lower-case hex. It also accepts the
// output of openssl x509 -fingerprint -sha256.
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

// ExplainCertificate adds the possible fixes, and the certificate's fingerprint, to an error from certificate
// verification. It returns other errors unchanged.
func ExplainCertificate(err error) error {
	failure, ok := errors.AsType[*tls.CertificateVerificationError](err)
	if !ok || len(failure.UnverifiedCertificates) == 0 {
		return err
	}
	return fmt.Errorf("%w (--source-tls-ca verifies the source, --tls-ca the target. If the source has a self-signed certificate, "+
		"compare this fingerprint with one that you trust, and pass --source-tls-fingerprint %s)",
		err, certificateSum(failure.UnverifiedCertificates[0]))
}
