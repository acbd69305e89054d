package cli

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"

	"holdfast/cluster/peertls"
	"holdfast/cmd/node/internal/certs"
	"holdfast/cmd/node/internal/pemfile"
	"holdfast/resp/text"
)

// BusCredentials holds the flags that authenticate a process on the bus, the connections between nodes. Subcommands
// embed it.
type BusCredentials struct {
	SecretFile string `group:"Between nodes" help:"Read the cluster's secret, which all nodes share, from this file. A node generates the file if it is missing." placeholder:"FILE"`
	Secret     string `group:"Between nodes" help:"Use this as the cluster's secret. Prefer the variable or a file, because flags are visible in the process list." placeholder:"SECRET"`
	PeerCert   string `group:"Between nodes" help:"Authenticate to the other nodes with this certificate (PEM), instead of a secret." placeholder:"FILE"`
	PeerKey    string `group:"Between nodes" help:"Read the private key of --peer-cert from this file." placeholder:"FILE"`
	PeerCA     string `group:"Between nodes" name:"peer-ca" help:"Verify the certificates of the other nodes with this CA bundle." placeholder:"FILE"`
	PeerName   string `group:"Between nodes" help:"Require this DNS name in the certificate of every node. Set it if the CA also signs for others." placeholder:"NAME"`

	Upgrade      Upgrade             `kong:"-"` // says whether the secret must also be parsed as earlier releases did
	ReloadErrors *certs.ReloadErrors `kong:"-"` // records the files that could not be reloaded; may be nil
}

// Load returns a function that yields the current credentials for the connections between nodes, reloading their files
// when they change. It returns nil if no flag names credentials. It never creates a file.
func (s *BusCredentials) Load(log *slog.Logger) (func() *peertls.Credentials, error) {
	files := peertls.Files{Certificate: s.PeerCert, Key: s.PeerKey, CA: s.PeerCA, Name: s.PeerName}
	switch {
	case s.Secret != "" && s.SecretFile != "":
		return nil, errors.New("give --secret or --secret-file, not both")
	case files != (peertls.Files{}) && s.Secret+s.SecretFile != "":
		return nil, errors.New("give a secret or certificates for the connections between nodes, not both")
	case files != (peertls.Files{}):
		if files.Certificate == "" || files.Key == "" || files.CA == "" {
			return nil, errors.New("certificates between nodes need --peer-cert, --peer-key and --peer-ca")
		}
		read := func() (*peertls.Credentials, error) { return readCertificates(files) }
		return certs.Reloaded(log, []string{files.Certificate, files.Key, files.CA}, certs.Watched(s.ReloadErrors, read))
	case s.Secret != "":
		c, err := s.Upgrade.fromSecrets([]byte(s.Secret), []byte(cmp.Or(s.Upgrade.secret, s.Secret)))
		if err != nil {
			return nil, fmt.Errorf("secret: %w", err)
		}
		warnOfQuotes(log, []byte(s.Secret))
		return func() *peertls.Credentials { return c }, nil
	case s.SecretFile != "":
		data, _ := text.ReadFile(s.SecretFile) // if this read fails, readSecret reports the error
		warnOfQuotes(log, data)
		return certs.Reloaded(log, []string{s.SecretFile}, certs.Watched(s.ReloadErrors, s.readSecret))
	}
	return nil, nil
}

func readCertificates(files peertls.Files) (*peertls.Credentials, error) {
	pair, err := pemfile.KeyPair(files.Certificate, files.Key)
	if err != nil {
		return nil, err
	}
	roots, err := pemfile.Pool(files.CA)
	if err != nil {
		return nil, err
	}
	return files.Credentials(pair, roots)
}

func (s *BusCredentials) readSecret() (*peertls.Credentials, error) {
	data, err := text.ReadFile(s.SecretFile)
	if err != nil {
		return nil, fmt.Errorf("secret-file: %w", WithoutPath(err))
	}
	c, err := s.Upgrade.fromSecrets(data, data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.SecretFile, err)
	}
	return c, nil
}
