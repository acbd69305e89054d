package resp

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// tlsFiles has a server's certificate, and the authority that signs those of clients.
type tlsFiles struct {
	ca  *harness.CA
	dir string
}

func newTLSFiles(t *testing.T) tlsFiles {
	t.Helper()
	dir := t.TempDir()
	ca, err := harness.NewCA(dir, "ca")
	if err != nil {
		t.Fatal(err)
	}
	return tlsFiles{ca, dir}
}

// pair issues a certificate with a common name.
func (f tlsFiles) pair(t *testing.T, name string) tls.Certificate {
	t.Helper()
	cert, key, err := f.ca.Issue(filepath.Join(f.dir, name), name, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	pair, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	return pair
}

func (f tlsFiles) pool(t *testing.T) *x509.CertPool {
	t.Helper()
	text, err := os.ReadFile(f.ca.File)
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(text)
	return pool
}

func (f tlsFiles) serverConfig(t *testing.T) *tls.Config {
	t.Helper()
	return &tls.Config{Certificates: []tls.Certificate{f.pair(t, "server")}, ClientCAs: f.pool(t), ClientAuth: tls.VerifyClientCertIfGiven}
}

// serveTLS starts a server that takes only TLS. Certificates of clients are optional.
func (f tlsFiles) serveTLS(t *testing.T, cfg Config) (*Server, string) {
	t.Helper()
	s, _ := serve(t, cfg, newMemoryStore())
	l, err := tls.Listen("tcp", "127.0.0.1:0", f.serverConfig(t))
	if err != nil {
		t.Fatal(err)
	}
	go s.Serve(l)
	return s, l.Addr().String()
}

// serveTLSInMemory is serveTLS for use inside synctest.Test.
func (f tlsFiles) serveTLSInMemory(t *testing.T, cfg Config) (*Server, *memoryListener) {
	t.Helper()
	l := newMemoryListener()
	return serveOn(t, tls.NewListener(l, f.serverConfig(t)), cfg, newMemoryStore()), l
}

// dialTLS connects, with a client's certificate if a name is given.
func (f tlsFiles) dialTLS(t *testing.T, address, name string) *testClient {
	t.Helper()
	return f.handshake(t, dial(t, address), name)
}

// handshake begins TLS on a new connection.
func (f tlsFiles) handshake(t *testing.T, plain *testClient, name string) *testClient {
	t.Helper()
	config := &tls.Config{RootCAs: f.pool(t), ServerName: "127.0.0.1"}
	if name != "" {
		config.Certificates = []tls.Certificate{f.pair(t, name)}
	}
	nc := tls.Client(plain.Conn, config)
	if err := nc.Handshake(); err != nil {
		t.Fatal(err)
	}
	return newTestClient(t, nc)
}

// A client with a certificate is logged in as the user that it names. Others need a password.
func TestCertificateUsers(t *testing.T) {
	files := newTLSFiles(t)
	cfg := DefaultConfig()
	cfg.RequirePass, cfg.CertificateUsers = "secret", true
	_, address := files.serveTLS(t, cfg)
	admin := files.dialTLS(t, address, "default")
	admin.want("$7\r\ndefault\r\n", "ACL", "WHOAMI")
	admin.want("+OK\r\n", "ACL", "SETUSER", "app", "on", "~app:*", "+@all")
	admin.want("+OK\r\n", "ACL", "SETUSER", "retired", "off", "~*", "+@all")

	app := files.dialTLS(t, address, "app")
	app.want("$3\r\napp\r\n", "ACL", "WHOAMI")
	app.want("+OK\r\n", "SET", "app:1", "v")
	app.want("-NOPERM this user has no permissions to access one of the keys used as arguments\r\n", "GET", "other")
	app.want("+RESET\r\n", "RESET")
	app.want("$3\r\napp\r\n", "ACL", "WHOAMI")
	app.want("+OK\r\n", "AUTH", "secret") // another user is possible, too
	app.want("$7\r\ndefault\r\n", "ACL", "WHOAMI")

	for _, name := range []string{"", "nobody", "retired"} {
		c := files.dialTLS(t, address, name)
		c.want("-NOAUTH Authentication required.\r\n", "GET", "app:1")
		c.want("+OK\r\n", "AUTH", "secret")
	}
	app = files.dialTLS(t, address, "app")
	app.want("$3\r\napp\r\n", "ACL", "WHOAMI")
	admin.want(":1\r\n", "ACL", "DELUSER", "app")
	if rest := app.rest(); rest != "" {
		t.Errorf("a deleted user got %q", rest)
	}
}

// Without tls-auth-clients-user a certificate is no password.
func TestCertificateWithoutUser(t *testing.T) {
	files := newTLSFiles(t)
	cfg := DefaultConfig()
	cfg.RequirePass = "secret"
	_, address := files.serveTLS(t, cfg)
	files.dialTLS(t, address, "default").want("-NOAUTH Authentication required.\r\n", "GET", "k")
}

// A client that leaves TLS in order reads the end of the connection. So does one that is cut off.
func TestTLSEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files := newTLSFiles(t)
		cfg := DefaultConfig()
		cfg.IdleTimeout = time.Second
		s, l := files.serveTLSInMemory(t, cfg)
		connect := func() *testClient { return files.handshake(t, l.dial(t), "") }
		quitter, idle, last := connect(), connect(), connect()
		quitter.send(command("QUIT"))
		if rest := quitter.rest(); rest != "+OK\r\n" {
			t.Errorf("QUIT: %q", rest)
		}
		if rest := idle.rest(); rest != "" {
			t.Errorf("idle: %q", rest)
		}
		last.Close()
		wait.Until(t, "the connections to end", func() bool { return len(s.clients.all()) == 0 })
		last = connect()
		last.want("+PONG\r\n", "PING")
		if err := s.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
		if rest := last.rest(); rest != "" {
			t.Errorf("shutdown: %q", rest)
		}
	})
}

// A client that is one too many reads so after the handshake. One that never begins it holds up nobody.
func TestTLSMaxClients(t *testing.T) {
	files := newTLSFiles(t)
	cfg := DefaultConfig()
	cfg.MaxClients = 1
	_, address := files.serveTLS(t, cfg)
	dial(t, address)
	files.dialTLS(t, address, "").want("+PONG\r\n", "PING")
	if rest := files.dialTLS(t, address, "").rest(); rest != "-ERR max number of clients reached\r\n" {
		t.Errorf("got %q", rest)
	}
}

// farConn says that its client is on another machine.
type farConn struct{ halfCloser }

type halfCloser interface {
	net.Conn
	CloseWrite() error
}

func (farConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 1} }

type farListener struct{ net.Listener }

func (l farListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return farConn{nc.(halfCloser)}, nil
}

// serveFar serves clients on the returned address as if they were on another machine.
func serveFar(t *testing.T, s *Server) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go s.Serve(farListener{l})
	return l.Addr().String()
}

// Without a password only clients of this machine get in, unless protected mode is off.
func TestProtectedMode(t *testing.T) {
	s, near := serve(t, DefaultConfig(), newMemoryStore())
	far := serveFar(t, s)
	admin := dial(t, near)
	admin.want("*2\r\n$14\r\nprotected-mode\r\n$3\r\nyes\r\n", "CONFIG", "GET", "protected-mode")
	denied := func() {
		t.Helper()
		if rest := dial(t, far).rest(); !strings.HasPrefix(rest, "-DENIED Redis is running in protected mode because ") || strings.Count(rest, "\r\n") != 1 {
			t.Errorf("got %q", rest)
		}
	}
	denied()
	admin.want("+OK\r\n", "CONFIG", "SET", "protected-mode", "no")
	open := dial(t, far)
	open.want("+PONG\r\n", "PING")
	admin.want("+OK\r\n", "CONFIG", "SET", "protected-mode", "yes")
	denied()
	open.want("+PONG\r\n", "PING") // as in Redis, connections that are open stay so
	admin.want("+OK\r\n", "CONFIG", "SET", "requirepass", "secret")
	c := dial(t, far)
	c.want("-NOAUTH Authentication required.\r\n", "PING")
	c.want("+OK\r\n", "AUTH", "secret")
	c.want("+PONG\r\n", "PING")
	if n := s.stats.rejected.Load(); n != 2 {
		t.Errorf("%d rejected connections, want 2", n)
	}
}

// The error begins as Redis's does.
func TestProtectedModeText(t *testing.T) {
	redis := startRedis(t, "--bind", "0.0.0.0")
	_, port, _ := strings.Cut(redis, ":")
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		t.Fatal(err)
	}
	for _, addr := range addrs {
		ip, _, _ := net.ParseCIDR(addr.String())
		if ip.IsLoopback() || ip.To4() == nil {
			continue
		}
		theirs := dial(t, net.JoinHostPort(ip.String(), port)).rest()
		first := func(text string) []string { return strings.SplitAfterN(text, ". ", 4)[:2] }
		ours := string(errorReply(errProtected))
		if got, want := fmt.Sprint(first(ours)), fmt.Sprint(first(theirs)); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
		return
	}
	t.Skip("this machine has only a loopback interface")
}
