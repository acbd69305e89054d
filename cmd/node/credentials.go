package main

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"

	"holdfast/cluster/peertls"
	"holdfast/cmd/node/internal/cli"
)

// credentials returns a function that yields the node's current credentials for the bus (the connections between
// nodes), or nil if the bus is unencrypted. Unlike cli.BusCredentials.Load, it generates a missing secret file. It
// fails without credentials unless bus, the listen address, is a loopback address, where plainPeerCheck guards it.
func (s *settings) credentials(log *slog.Logger, bus string) (func() *peertls.Credentials, error) {
	if s.generatesSecret() {
		if err := cli.MakeSecret(log, s.SecretFile); err != nil {
			return nil, fmt.Errorf("secret-file: make a secret: %w", cli.WithoutPath(err))
		}
	}
	credentials, err := s.Load(log)
	if err != nil || credentials != nil {
		return credentials, err
	}
	if cli.IsLoopback(bus) {
		return nil, nil
	}
	return nil, fmt.Errorf(`the port for other nodes (%s) can be reached from outside, and whoever reaches it could read all keys.
Give all nodes the same secret. The first node makes it:

    holdfast --secret-file FILE ...

Copy FILE to the other nodes, and start them with --secret-file as well`, bus)
}

// generatesSecret reports whether the start would generate a cluster secret: --secret-file names a missing file, and
// neither --secret nor a --peer-* flag is set. (BusCredentials.Load refuses those flags beside --secret-file.)
func (s *settings) generatesSecret() bool {
	_, err := os.Stat(s.SecretFile)
	return s.SecretFile != "" && s.Secret+s.PeerCert+s.PeerKey+s.PeerCA+s.PeerName == "" && errors.Is(err, fs.ErrNotExist)
}
