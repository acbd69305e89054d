package starttls

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// from is a connection with a chosen local address.
type from struct {
	net.Conn
	address string
}

func (c from) LocalAddr() net.Addr {
	address, _ := net.ResolveTCPAddr("tcp", c.address)
	return address
}

const silence = "(silence)"

// answering returns a connection to a server that answers the request of p, takes a handshake if one follows, and hangs up.
func answering(t *testing.T, p Protocol, answer string) net.Conn {
	config, err := NewServerConfig()
	if err != nil {
		t.Fatal(err)
	}
	client, server := net.Pipe()
	t.Cleanup(func() { client.Close() })
	client.SetDeadline(time.Now().Add(time.Minute))
	go func() {
		defer server.Close()
		io.ReadFull(server, make([]byte, len(p.Request)))
		switch answer {
		case "":
		case silence:
			io.Copy(io.Discard, server)
		default:
			io.WriteString(server, answer)
			tls.Server(server, config).Handshake()
		}
	}()
	return client
}

func TestOfferRESP(t *testing.T) {
	const full, denied = "ERR max number of clients reached", "DENIED protected mode"
	for _, test := range []struct {
		name, client, answer string
		encrypts             bool
		err                  error
	}{
		{"a node on another host", "192.0.2.1:5", "+STARTTLS 192.0.2.1:5\r\n", true, nil},
		{"a node behind a local proxy", "127.0.0.1:5", "+STARTTLS 127.0.0.1:6\r\n", true, nil},
		{"a node on loopback", "127.0.0.1:5", "+STARTTLS 127.0.0.1:5\r\n", false, nil},
		{"a node on IPv6 loopback", "[::1]:5", "+STARTTLS [::1]:5\r\n", false, nil},
		{"Redis", "192.0.2.1:5", "-ERR wrong number of arguments for 'echo' command\r\n", false, nil},
		{"a full node", "192.0.2.1:5", "-" + full + "\r\n", false, Refusal(full)},
		{"a protected server", "192.0.2.1:5", "-" + denied + "\r\n", false, Refusal(denied)},
		{"a web server", "192.0.2.1:5", "HTTP/1.1 400 Bad Request\r\n", false, ErrForeign},
		{"a server that hangs up", "192.0.2.1:5", "", false, io.EOF},
		{"a server that hangs", "192.0.2.1:5", silence, false, os.ErrDeadlineExceeded},
		{"a server that hangs in its answer", "192.0.2.1:5", "+START", false, os.ErrDeadlineExceeded},
	} {
		synctest.Test(t, func(t *testing.T) {
			conn, err := OfferRESP(from{answering(t, RESP(), test.answer), test.client})
			if _, encrypts := conn.(*tls.Conn); encrypts != test.encrypts || !errors.Is(err, test.err) || err != nil && conn != nil {
				t.Errorf("%s: got a %T and %v, want TLS %v and %v", test.name, conn, err, test.encrypts, test.err)
			}
		})
	}
}

func TestDialHTTP(t *testing.T) {
	for _, test := range []struct {
		name, answer    string
		dials           int
		encrypts, fails bool
	}{
		{"a node", httpAgreed, 1, true, false},
		{"an agent", "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n", 2, false, false},
		{"a reverse proxy", "HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n", 2, false, false},
		{"a client port", "-ERR unknown command\r\n", 1, false, true},
		{"a server that hangs up", "", 1, false, true},
		{"a server that hangs", silence, 1, false, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			dials := 0
			conn, err := DialHTTP(func() (net.Conn, error) {
				dials++
				return answering(t, HTTP(), test.answer), nil
			})
			if _, encrypts := conn.(*tls.Conn); encrypts != test.encrypts || (err != nil) != test.fails || dials != test.dials {
				t.Errorf("%s: got a %T and %v after %d dials, want %+v", test.name, conn, err, dials, test)
			}
		})
	}
}
