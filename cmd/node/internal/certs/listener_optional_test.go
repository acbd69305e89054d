package certs

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"testing"

	"holdfast/internal/starttls"
)

// optionalPipe returns both ends of a connection to a port without the operator's certificate.
func optionalPipe(t *testing.T) (net.Conn, *optionalTLSConn, *redirectConn) {
	selfMade, err := starttls.NewServerConfig()
	if err != nil {
		t.Fatal(err)
	}
	client, server := net.Pipe()
	t.Cleanup(func() { client.Close() })
	below := &redirectConn{Conn: server, reader: server, writer: server}
	port := &Port{SelfMade: selfMade, Protocol: starttls.RESP()}
	return client, &optionalTLSConn{rereadConn: rereadConn{Conn: below}, port: port}, below
}

// However the network splits them, bytes that only resemble the request of package starttls arrive unchanged.
func TestOpeningIsPassedOn(t *testing.T) {
	request := starttls.RESP().Request
	for length := range len(request) {
		for _, chunk := range []int{1, 5, 100} {
			client, server, _ := optionalPipe(t)
			sent := []byte(request[:length] + "!")
			go func() {
				for rest := bytes.NewBuffer(sent); rest.Len() > 0; {
					client.Write(rest.Next(chunk))
				}
				client.Close()
			}()
			if got, err := io.ReadAll(server); !bytes.Equal(got, sent) {
				t.Errorf("in chunks of %d: got %q, %v, want %q", chunk, got, err, sent)
			}
		}
	}
}

// The limiter of handshakes sees only the reads that follow BeginsTLS.
func TestClientHelloIsLeftToTheLimiter(t *testing.T) {
	client, server, below := optionalPipe(t)
	go tls.Client(client, &tls.Config{InsecureSkipVerify: true}).Handshake()
	if isTLS, err := server.BeginsTLS(); !isTLS {
		t.Fatalf("got plaintext, %v", err)
	}
	var limited bytes.Buffer
	below.RedirectReads(io.TeeReader(below.Conn, &limited))
	if err := server.Handshake(); err != nil {
		t.Fatal(err)
	}
	if !bytes.Contains(limited.Bytes(), []byte{0x13, 0x01}) { // one of the hello's cipher suites
		t.Error("the ClientHello was read before the limiter could hold it back")
	}
	if server.ConnectionState().HandshakeComplete {
		t.Error("a self-made certificate counts as the operator's")
	}
}
