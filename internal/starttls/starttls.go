// Package starttls encrypts the links from agents and tools to a node's plaintext ports, without any setting.
//
// The client cannot begin with a TLS handshake, because Redis would wait forever for the end of that line, and release
// 0.6.0 would log protocol errors. It therefore asks first, with a request that needs no login, contains no secret and
// gets a prompt answer from every server:
//
//	RESP  ECHO holdfast starttls               +STARTTLS CLIENT-ADDRESS
//	HTTP  OPTIONS * with Upgrade (RFC 2817)    101 Switching Protocols
//
// A node that has answered so takes a TLS handshake with a certificate that it has made for itself. The rules are:
//
//  1. The client does not verify that certificate, so the link withstands eavesdroppers but not impostors. The node in
//     turn treats the connection as a plaintext one in every respect.
//  2. The client stays with plaintext only if the server has answered the request in another way. A timeout, a closed
//     connection or a refusal of the connection is an error.
//  3. The client remembers nothing, so its next connection after a node's upgrade is encrypted.
//  4. RESP stays in plaintext if the node sees the client's own loopback address and port, because then the bytes never
//     leave the kernel. That the client has dialed a loopback address is not enough: it may belong to a proxy.
package starttls

import (
	"crypto/tls"
	"net"
)

// Protocol is the exchange that precedes TLS at one kind of port.
type Protocol struct {
	Request string                       // the first bytes that the client sends
	Answer  func(client net.Addr) string // returns a node's answer to the client at that address
}

// RESP returns the Protocol of client ports. The surplus argument of its request makes other servers refuse it before they
// check the login, and even while they are paused or run a script.
func RESP() Protocol {
	return Protocol{
		Request: "*3\r\n$4\r\nECHO\r\n$8\r\nholdfast\r\n$8\r\nstarttls\r\n",
		Answer:  func(client net.Addr) string { return respAgreed + client.String() + "\r\n" },
	}
}

// HTTP returns the Protocol of HTTP ports.
func HTTP() Protocol {
	return Protocol{
		Request: "OPTIONS * HTTP/1.1\r\nHost: holdfast\r\n" + httpUpgrade,
		Answer:  func(net.Addr) string { return httpAgreed },
	}
}

const (
	respAgreed  = "+STARTTLS "
	httpUpgrade = "Upgrade: TLS/1.3\r\nConnection: Upgrade\r\n\r\n"
	httpAgreed  = "HTTP/1.1 101 Switching Protocols\r\n" + httpUpgrade
)

// unverified returns the client's side of a TLS connection that accepts any certificate.
func unverified(conn net.Conn) *tls.Conn {
	return tls.Client(conn, &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS13})
}
