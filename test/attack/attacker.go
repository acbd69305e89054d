// Package attack attacks the port between nodes. It uses nothing of package cluster: it speaks the
// protocol as somebody else's program would, with whatever credentials it has.
//
//   - attacker.go: what it tries on one connection
//   - crowd.go: a thousand connections at the same time
package attack

import (
	"bufio"
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// Attacker knows everything about a cluster, perhaps except its secret.
type Attacker struct {
	Cluster string                           // its id
	Nodes   map[string]string                // address of each node
	Secure  func(net.Conn) (net.Conn, error) // what it does before the first message
}

// Plain uses no TLS.
func Plain(conn net.Conn) (net.Conn, error) { return conn, nil }

// TLS shows certificates, or none. It accepts whatever the node shows.
func TLS(shown ...tls.Certificate) func(net.Conn) (net.Conn, error) {
	return func(conn net.Conn) (net.Conn, error) {
		secure := tls.Client(conn, &tls.Config{InsecureSkipVerify: true, Certificates: shown})
		return secure, secure.Handshake()
	}
}

// FromSecret makes the certificate that a node derives from a secret.
func FromSecret(secret string) (tls.Certificate, error) {
	seed, err := hkdf.Key(sha256.New, []byte(secret), nil, "holdfast: key between nodes, version 1", ed25519.SeedSize)
	if err != nil {
		return tls.Certificate{}, err
	}
	key := ed25519.NewKeyFromSeed(seed)
	template := &x509.Certificate{SerialNumber: big.NewInt(7), NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, err
}

const attackTimeout = 2 * time.Second

// identity is what a node says of itself first.
type identity struct {
	id        string
	cluster   string // "" if it wants to join
	boot      uint64 // of its process
	directory string
}

var stranger = identity{id: "stranger", boot: 4711}

// address is where the attacker would like the nodes to send everything.
const address = "127.0.0.1:1"

// other returns the identity of another node than the target. That node tells its boot and directory to everybody
// that it lets in.
func (a *Attacker) other(target string) identity {
	as := identity{id: "n1", cluster: a.Cluster, boot: 4711}
	if target == as.id {
		as.id = "n2"
	}
	if conn, err := a.open(as.id, 'L', stranger); err == nil {
		defer conn.Close()
		if said, err := greeted(conn); err == nil {
			as = said
		}
	}
	return as
}

// open connects to a node, and sends the first message.
func (a *Attacker) open(target string, kind byte, as identity) (net.Conn, error) {
	raw, err := net.DialTimeout("tcp", a.Nodes[target], attackTimeout)
	if err != nil {
		return nil, err
	}
	raw.SetDeadline(time.Now().Add(attackTimeout))
	conn, err := a.Secure(raw)
	if err == nil {
		message := append([]byte("HOLDFAST\x01"), kind)
		hello := as.hello()
		message = binary.BigEndian.AppendUint32(message, uint32(len(hello)))
		_, err = conn.Write(append(message, hello...))
	}
	if err != nil {
		raw.Close()
		return nil, err
	}
	return conn, nil
}

func (i identity) hello() []byte {
	var e wire.Encoder
	e.String(i.id)
	e.String(i.cluster)
	e.Uint(i.boot)
	for _, field := range []string{address, address, "", "", ""} { // for nodes, for clients, leader, target, refusal
		e.String(field)
	}
	e.Uint(0) // the protocol version, which the cluster versions below override
	e.Uint(0) // memory: bytes, host, keys
	e.String("")
	e.Uint(0)
	for _, n := range []fsm.Version{fsm.LatestVersion, fsm.LatestVersion, 0, 0} { // supports, allows, runs; target's boot
		e.Uint(uint64(n))
	}
	e.String(i.directory)
	e.Buf = append(e.Buf, 0, 0, 0, 0) // term, last index, bootstrap-expect, rejoins
	return e.Buf
}

// greeted reads the hello of a node, and returns who it is. It returns an error if the node
// refuses the attacker.
func greeted(conn net.Conn) (said identity, err error) {
	var size [4]byte
	if _, err := io.ReadFull(conn, size[:]); err != nil {
		return said, err
	}
	length := binary.BigEndian.Uint32(size[:])
	if length > 1<<16 {
		return said, errors.New("no hello")
	}
	body := make([]byte, length)
	if _, err := io.ReadFull(conn, body); err != nil {
		return said, err
	}
	d := wire.Decoder{Buf: body}
	said = identity{id: d.String(), cluster: d.String(), boot: d.Uint()}
	_, _, _, _ = d.String(), d.String(), d.String(), d.String()
	if refusal := d.String(); refusal != "" || d.Err != nil {
		return said, fmt.Errorf("refused: %s, %w", refusal, d.Err)
	}
	_, _, _, _ = d.Uint(), d.Uint(), d.String(), d.Uint()
	_, _, _, _ = d.Uint(), d.Uint(), d.Uint(), d.Uint()
	said.directory = d.String()
	return said, d.Err
}

// Question numbers of the protocol.
const (
	propose    byte = 1
	read       byte = 2
	registered byte = 8
	join       byte = 10
	questions  byte = 20
	answerOK   byte = 21
)

// ask sends a question and returns the answer.
func (a *Attacker) ask(target string, kind byte, question []byte) ([]byte, error) {
	conn, err := a.open(target, 'L', stranger)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	if _, err := greeted(conn); err != nil {
		return nil, err
	}
	frame := binary.BigEndian.AppendUint32(nil, uint32(len(question)))
	frame = append(frame, kind, 0, 0, 0, 0, 0, 0, 0, 1)
	if _, err := conn.Write(append(frame, question...)); err != nil {
		return nil, err
	}
	in := bufio.NewReader(conn)
	var header [13]byte
	if _, err := io.ReadFull(in, header[:]); err != nil {
		return nil, err
	}
	answer := make([]byte, binary.BigEndian.Uint32(header[:]))
	if _, err = io.ReadFull(in, answer); err == nil && header[4] != answerOK {
		err = errAnswer{string(answer)}
	}
	return answer, err
}

// errAnswer is a refusal of somebody who was let in.
type errAnswer struct{ text string }

func (e errAnswer) Error() string { return e.text }

// Attempt is something that only nodes may do. It returns nil if it has succeeded.
type Attempt struct {
	Name string
	Try  func(a *Attacker, target string) error
}

// harmless is how many of the first Attempts leave a cluster as it was.
const harmless = 3

// Attempts lists what an attacker tries at each node.
var Attempts = []Attempt{
	{"greet", func(a *Attacker, target string) error {
		conn, err := a.open(target, 'L', stranger)
		if err != nil {
			return err
		}
		defer conn.Close()
		_, err = greeted(conn)
		return err
	}},
	{"ask", func(a *Attacker, target string) error { // every kind of question, without what belongs into it
		for kind := byte(1); kind <= questions; kind++ {
			if _, err := a.ask(target, kind, nil); err != nil && !errors.As(err, new(errAnswer)) {
				return err
			}
		}
		return nil
	}},
	{"read", func(a *Attacker, target string) error {
		var e wire.Encoder
		for _, n := range []uint64{1, 1, 0, 2} { // limit, calls, database, arguments
			e.Uint(n)
		}
		e.String("GET")
		e.String("treasure")
		answer, err := a.ask(target, read, e.Buf)
		if err == nil && !strings.Contains(string(answer), "gold") {
			err = fmt.Errorf("read %q", answer)
		}
		return err
	}},
	{"download the state", func(a *Attacker, target string) error {
		conn, err := a.open(target, 'S', a.other(target))
		if err != nil {
			return err
		}
		defer conn.Close()
		if _, err := greeted(conn); err != nil {
			return err
		}
		state, err := io.ReadAll(conn)
		if !strings.Contains(string(state), "gold") {
			return fmt.Errorf("%d bytes, %w", len(state), errors.Join(err, io.ErrUnexpectedEOF))
		}
		return nil
	}},
	{"write", func(a *Attacker, target string) error {
		var e wire.Encoder
		e.String("n1")
		answer, err := a.ask(target, registered, e.Buf)
		if err != nil {
			return err
		}
		session := wire.Decoder{Buf: answer}
		e = wire.Encoder{}
		for _, n := range []uint64{session.Uint(), 0, 1} { // incarnation, low water, count
			e.Uint(n)
		}
		call := fsm.Call{Args: [][]byte{[]byte("SET"), []byte("treasure"), []byte("gone")}}
		e.Bytes(fsm.AppendRequest(nil, 1<<40, fsm.Request{Calls: []fsm.Call{call}}))
		_, err = a.ask(target, propose, e.Buf)
		return err
	}},
	{"join", func(a *Attacker, target string) error {
		_, err := a.ask(target, join, stranger.hello())
		return err
	}},
	{"replace an address", asOtherNode('L')},
	{"append", overRaft(func(t *raft.NetworkTransport, h raft.RPCHeader, id raft.ServerID, at raft.ServerAddress) error {
		// The entry lies beyond the log, because a node refuses one that contradicts a committed entry, whoever sends it.
		entries := []*raft.Log{{Index: 1<<40 + 1, Term: 1000, Type: raft.LogNoop}}
		request := &raft.AppendEntriesRequest{RPCHeader: h, Term: 1000, PrevLogEntry: 1 << 40, PrevLogTerm: 1000, Entries: entries}
		return t.AppendEntries(id, at, request, new(raft.AppendEntriesResponse))
	})},
	{"open a connection for entries", asOtherNode('E')},
	{"vote", overRaft(func(t *raft.NetworkTransport, h raft.RPCHeader, id raft.ServerID, at raft.ServerAddress) error {
		return t.RequestVote(id, at, &raft.RequestVoteRequest{RPCHeader: h, Term: 2000, LastLogIndex: 1 << 40, LastLogTerm: 2000}, new(raft.RequestVoteResponse))
	})},
	{"install a snapshot", overRaft(func(t *raft.NetworkTransport, h raft.RPCHeader, id raft.ServerID, at raft.ServerAddress) error {
		members := raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{{ID: "stranger", Address: address}}})
		request := &raft.InstallSnapshotRequest{RPCHeader: h, SnapshotVersion: 1, Term: 1, LastLogIndex: 1, LastLogTerm: 1, Configuration: members, ConfigurationIndex: 1}
		return t.InstallSnapshot(id, at, request, new(raft.InstallSnapshotResponse), strings.NewReader(""))
	})},
	{"start an election", overRaft(func(t *raft.NetworkTransport, h raft.RPCHeader, id raft.ServerID, at raft.ServerAddress) error {
		return t.TimeoutNow(id, at, &raft.TimeoutNowRequest{RPCHeader: h}, new(raft.TimeoutNowResponse))
	})},
}

// asOtherNode makes an attempt to open a kind of connection in the name of another node.
func asOtherNode(kind byte) func(*Attacker, string) error {
	return func(a *Attacker, target string) error {
		conn, err := a.open(target, kind, a.other(target))
		if err != nil {
			return err
		}
		defer conn.Close()
		_, err = greeted(conn)
		return err
	}
}

// overRaft makes an attempt of a call of raft's own transport.
func overRaft(call func(*raft.NetworkTransport, raft.RPCHeader, raft.ServerID, raft.ServerAddress) error) func(*Attacker, string) error {
	return func(a *Attacker, target string) error {
		transport := raft.NewNetworkTransport(stream{a, target}, 1, attackTimeout, io.Discard)
		defer transport.Close()
		header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(stranger.id), Addr: []byte(address)}
		return call(transport, header, raft.ServerID(target), raft.ServerAddress(a.Nodes[target]))
	}
}

// stream is the raft.StreamLayer of an attacker. Nobody dials it.
type stream struct {
	a      *Attacker
	target string
}

func (s stream) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) {
	return s.a.open(s.target, 'R', s.a.other(s.target))
}
func (stream) Accept() (net.Conn, error) { time.Sleep(time.Second); return nil, net.ErrClosed }
func (stream) Close() error              { return nil }
func (stream) Addr() net.Addr            { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1} }
