package starttls

import (
	"bufio"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
)

// ErrForeign means that the server has answered in another protocol than the client's.
var ErrForeign = errors.New("the server speaks another protocol")

// Refusal is the error reply, without its "-", with which a server has turned the connection away.
type Refusal string

func (r Refusal) Error() string { return string(r) }

// OfferRESP asks the server at the other end of a new connection for TLS, and returns the connection to use from then
// on: an encrypted one, or conn itself. The caller limits the time with conn's deadlines, and closes conn after an error.
func OfferRESP(conn net.Conn) (net.Conn, error) {
	answer, err := ask(conn, RESP())
	if err != nil {
		return nil, err
	}
	kind, err := answer.Peek(1)
	if err != nil {
		return nil, err
	}
	if kind[0] != '+' && kind[0] != '-' {
		return nil, ErrForeign
	}
	raw, err := answer.ReadSlice('\n')
	if err != nil {
		return nil, err
	}
	line := strings.TrimSpace(string(raw))
	seenAs, agreed := strings.CutPrefix(line, respAgreed)
	switch {
	case strings.HasPrefix(line, "-ERR max number of clients"), strings.HasPrefix(line, "-DENIED"):
		return nil, Refusal(line[1:]) // sent without a look at the request, so it does not show that the server lacks TLS
	case !agreed, isOwnLoopback(conn, seenAs):
		return conn, nil
	}
	secure := unverified(conn)
	return secure, secure.Handshake()
}

// isOwnLoopback reports whether address is the local address of conn, and a loopback one.
func isOwnLoopback(conn net.Conn, address string) bool {
	parsed, err := netip.ParseAddrPort(address)
	return err == nil && parsed.Addr().IsLoopback() && address == conn.LocalAddr().String()
}

// DialHTTP returns a connection for HTTP requests, which is encrypted if the server agrees. Otherwise it dials again,
// because web servers may close a connection after an OPTIONS request that they dislike. dial limits the time with the
// deadlines of its connections.
func DialHTTP(dial func() (net.Conn, error)) (net.Conn, error) {
	conn, err := dial()
	if err != nil {
		return nil, err
	}
	secure, err := offerHTTP(conn)
	if secure != nil && err == nil {
		return secure, nil
	}
	conn.Close()
	if err != nil {
		return nil, err
	}
	return dial()
}

// offerHTTP returns an encrypted connection over conn, or nil if the server has answered with anything but consent.
func offerHTTP(conn net.Conn) (net.Conn, error) {
	answer, err := ask(conn, HTTP())
	if err != nil {
		return nil, err
	}
	response, err := http.ReadResponse(answer, nil)
	if err != nil || response.StatusCode != http.StatusSwitchingProtocols {
		return nil, err
	}
	secure := unverified(conn)
	return secure, secure.Handshake()
}

// maxAnswerBytes bounds the answer to a Protocol's request.
const maxAnswerBytes = 64 << 10

// ask sends the request of p, and returns a reader for the answer. The reader can be dropped afterwards, because a server
// sends nothing more until the client does.
func ask(conn net.Conn, p Protocol) (*bufio.Reader, error) {
	_, err := io.WriteString(conn, p.Request)
	return bufio.NewReader(io.LimitReader(conn, maxAnswerBytes)), err
}
