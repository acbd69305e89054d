package main

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strings"

	"holdfast/cmd/node/internal/certs"
	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/flagvalue"
	"holdfast/resp"
)

// protect sets the fields of r that control client access, apart from the password: protected mode and TLS.
func (s *settings) protect(r *resp.Config) error {
	local, err := s.publishedLocally()
	if err != nil {
		return err
	}
	r.ProtectedMode = s.ProtectedMode == "yes" || s.ProtectedMode == "" && !local
	r.CertificateUsers = s.TLSAuthClientsUser == "CN"
	files, err := s.serverTLS()
	if err != nil || files == nil {
		return err
	}
	_, port, err := cli.SplitPort("tls-listen", cmp.Or(s.TLSListen, s.Listen))
	if err != nil {
		return err
	}
	r.TLS = resp.TLSConfig{Port: port, CertFile: s.TLSCert, KeyFile: s.TLSKey, CAFile: s.TLSCA}
	r.TLS.AuthClients = redisAuthClients[files.Clients]
	if s.TLSListen == s.Listen {
		r.Port = 0 // Redis's way of showing that there is no plaintext port
	}
	return nil
}

var redisAuthClients = map[tls.ClientAuthType]string{
	tls.NoClientCert: "no", tls.VerifyClientCertIfGiven: "optional", tls.RequireAndVerifyClientCert: "yes"}

// publishedLocally reports whether the node runs in a container whose ports are published only on the host's loopback
// address. It relies on --published-ip, because a process in a container can see neither where its ports are published
// nor a client's real address. It fails if the ports are published elsewhere without a password, an ACL file or an
// explicit --protected-mode.
func (s *settings) publishedLocally() (bool, error) {
	if s.PublishedIP == "" {
		return false, nil
	}
	ip := net.ParseIP(strings.Trim(s.PublishedIP, "[]"))
	switch {
	case ip == nil:
		return false, errors.New("published-ip: want an IP address")
	case ip.IsLoopback():
		return true, nil
	case s.Requirepass == "" && s.ACLFile == "" && s.ProtectedMode == "":
		return false, fmt.Errorf("the ports are published at %s (published-ip), so others can reach them, but there is no password. "+
			"Set HOLDFAST_REQUIREPASS, or publish the ports at 127.0.0.1", s.PublishedIP)
	}
	return false, nil
}

// warnOfPassword warns of two likely mistakes: password has quotes or white space around it, or it is empty because the
// operator has set the wrong environment variable. variable names the variable that this subcommand reads, and mistaken
// the one that is easily confused with it.
func warnOfPassword(log *slog.Logger, password, variable, mistaken string) {
	if password == "" && os.Getenv(mistaken) != "" {
		log.Warn("this command ignores a variable and has no password", "ignored", mistaken, "use", variable)
	}
	if flagvalue.Clean(password) != password {
		log.Warn("the password has quotes or white space around it, which are part of it")
	}
}

// certificates loads the TLS files for client connections, and keeps reloading them when they change. It returns nil
// without TLS.
func (s *settings) certificates(log *slog.Logger) (certs.Source, error) {
	files, err := s.serverTLS()
	if err != nil || files == nil {
		return nil, err
	}
	if files.Clients == tls.RequireAndVerifyClientCert && s.TLSListen == "" {
		log.Warn("clients without TLS need no certificate: set tls-listen to the address of listen to refuse them")
	}
	return files.Open(log)
}

// serverTLS validates the TLS flags and returns the files that they name, or nil without TLS.
func (s *settings) serverTLS() (*certs.Files, error) {
	files := &certs.Files{Cert: s.TLSCert, Key: s.TLSKey, CA: s.TLSCA, ReloadErrors: s.ReloadErrors}
	switch s.TLSAuthClients {
	case "optional":
		files.Clients = tls.VerifyClientCertIfGiven
	case "required", "yes":
		files.Clients = tls.RequireAndVerifyClientCert
	case "":
		if s.TLSCA != "" {
			files.Clients = tls.RequireAndVerifyClientCert
		}
	}
	asked := files.Clients != tls.NoClientCert
	switch {
	case (s.TLSCert == "") != (s.TLSKey == ""):
		return nil, errors.New("tls-cert and tls-key belong together")
	case s.TLSCert == "" && (s.TLSCA != "" || s.TLSListen != "" || asked):
		return nil, errors.New("TLS needs tls-cert and tls-key")
	case s.TLSCA == "" && asked:
		return nil, errors.New("tls-auth-clients needs tls-ca")
	case s.TLSAuthClientsUser == "CN" && !asked:
		return nil, errors.New("tls-auth-clients-user needs certificates of clients: see tls-auth-clients")
	case s.TLSCert == "":
		return nil, nil
	}
	return files, nil
}
