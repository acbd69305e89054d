package bus

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"holdfast/cluster/internal/epoch"
	"holdfast/cluster/peertls"
	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// Every connection on the bus begins with a preamble and a hello of the node that dials. The other
// node answers with its hello, unless the kind of connection says otherwise:
//
//	preamble: "HOLDFAST" | version u8 | kind u8
//	hello:    length u32 | fields of hello
const (
	preamble      = "HOLDFAST\x01"
	LinkConn byte = 'L'

	maxHelloBytes = 64 << 10
	HelloTimeout  = 2 * time.Second
)

// Hello is what two nodes tell each other first.
type Hello struct {
	NodeID    string
	ClusterID string // "" in a node that is not a member yet
	Boot      uint64 // random, of this process: tells a restart from a broken connection
	Bus       string // where the node can be dialled
	Client    string // where its clients connect
	Leader    string // bus address of the leader that it knows; "" without one
	To        string // id of the node that is dialled; "" while unknown
	Refusal   string // why the other node is refused; the connection then ends
	Version   uint64 // what the node understands: see Version
	Memory    Memory

	// Cluster versions. All are 0 in the hello of a release that has none.
	MaxSupported uint64 // the highest one that the node's program can run
	MaxAllowed   uint64 // the highest one that the node lets the cluster rise to: see Config.MaxClusterVersion
	Runs         uint64 // the one that the node knows its cluster to have reached

	// All are zero in the hello of a release before cluster version 3.
	ToBoot          uint64 // the process that is dialled; 0 for any
	Directory       string // the identity of the node's data directory
	Term, LastIndex uint64 // how far that directory has come: see member.Witness
	Expect          uint64 // Config.BootstrapExpect
	Rejoins         bool   // the node has superseded data of a cluster, and founds no other

	ClientTLS string // see status.Member

	// All are zero in the hello of a release before cluster version 4.
	AdmittedAt uint64 // see member.Claim
	History    string // of the node's log: an encoded epoch.History
	Committed  epoch.Position

	// Both are zero in the hello of release 0.2.0 and earlier.
	Seed  string // see SeedSettings
	Ports status.Ports
}

// Memory is the memory that a node can use, as in cluster.Memory.
type Memory struct {
	Bytes int64
	Host  string
	Keys  int64
}

// LogHistory returns nil if the node has sent none.
func (h Hello) LogHistory() *epoch.History {
	d := wire.Decoder{Buf: []byte(h.History)}
	history := epoch.Decode(&d)
	if d.Err != nil {
		return nil
	}
	return &history
}

// EncodeSeed returns a Hello.Seed, which is not empty even without settings.
func EncodeSeed(settings map[string]string) string {
	var e wire.Encoder
	e.Uint(uint64(len(settings)))
	for name, value := range settings {
		e.String(name)
		e.String(value)
	}
	return string(e.Buf)
}

// SeedSettings returns the node's Config.SeedSettings, or nil if its release does not send them.
func (h Hello) SeedSettings() map[string]string {
	d := wire.Decoder{Buf: []byte(h.Seed)}
	settings := map[string]string{}
	for range d.Count() {
		name := d.String()
		settings[name] = d.String()
	}
	if d.Err != nil {
		return nil
	}
	return settings
}

// Lacks reports whether the node's log is known not to contain a position.
func (h Hello) Lacks(p epoch.Position) bool {
	if history := h.LogHistory(); history != nil {
		return history.Lacks(p)
	}
	return h.Directory != "" && h.LastIndex < p.Index
}

// Leads reports whether the node leads, as far as it knows.
func (h Hello) Leads() bool { return h.Leader != "" && h.Leader == h.Bus }

// Encode returns the fields of the hello. New ones go last, where earlier releases ignore them.
func (h Hello) Encode() []byte {
	var e wire.Encoder
	e.String(h.NodeID)
	e.String(h.ClusterID)
	e.Uint(h.Boot)
	e.String(h.Bus)
	e.String(h.Client)
	e.String(h.Leader)
	e.String(h.To)
	e.String(h.Refusal)
	e.Uint(h.Version)
	e.Uint(uint64(h.Memory.Bytes))
	e.String(h.Memory.Host)
	e.Uint(uint64(h.Memory.Keys))
	e.Uint(h.MaxSupported)
	e.Uint(h.MaxAllowed)
	e.Uint(h.Runs)
	e.Uint(h.ToBoot)
	e.String(h.Directory)
	e.Uint(h.Term)
	e.Uint(h.LastIndex)
	e.Uint(h.Expect)
	e.Bool(h.Rejoins)
	e.String(h.ClientTLS)
	e.Uint(h.AdmittedAt)
	e.String(h.History)
	h.Committed.Encode(&e)
	e.String(h.Seed)
	e.String(h.Ports.Data.Plain)
	e.String(h.Ports.Data.TLS)
	e.String(h.Ports.Sentinel.Plain)
	e.String(h.Ports.Sentinel.TLS)
	e.String(h.Ports.Announce)
	e.String(h.Ports.Host)
	return e.Buf
}

// DecodeHello reads the hello of any release.
func DecodeHello(b []byte) (Hello, error) {
	d := wire.Decoder{Buf: b}
	h := Hello{
		NodeID: d.String(), ClusterID: d.String(), Boot: d.Uint(), Bus: d.String(),
		Client: d.String(), Leader: d.String(), To: d.String(), Refusal: d.String(),
	}
	if d.Left() > 0 { // otherwise the version is 0
		h.Version = d.Uint()
	}
	if d.Left() > 0 {
		h.Memory = Memory{Bytes: int64(d.Uint()), Host: d.String(), Keys: int64(d.Uint())}
	}
	if d.Left() > 0 {
		h.MaxSupported, h.MaxAllowed, h.Runs = d.Uint(), d.Uint(), d.Uint()
		h.ToBoot, h.Directory, h.Term, h.LastIndex = d.Uint(), d.String(), d.Uint(), d.Uint()
		h.Expect, h.Rejoins = d.Uint(), d.Bool()
	}
	if d.Left() > 0 {
		h.ClientTLS = d.String()
	}
	if d.Left() > 0 {
		h.AdmittedAt, h.History, h.Committed = d.Uint(), d.String(), epoch.DecodePosition(&d)
	}
	if d.Left() > 0 {
		h.Seed = d.String()
	}
	if d.Left() > 0 {
		h.Ports.Data = status.Listeners{Plain: d.String(), TLS: d.String()}
		h.Ports.Sentinel = status.Listeners{Plain: d.String(), TLS: d.String()}
		h.Ports.Announce = d.String()
		h.Ports.Host = d.String()
	}
	return h, d.Err
}

// Refusal is an error that another node has answered with.
type Refusal struct {
	Text string
	By   Hello // of that node; zero in the answer to an RPC
}

func (r *Refusal) Error() string { return r.Text }

// WriteHello sends a preamble, unless kind is 0, and a hello.
func WriteHello(conn net.Conn, kind byte, h Hello) error {
	var buf []byte
	if kind != 0 {
		buf = append(append(buf, preamble...), kind)
	}
	body := h.Encode()
	buf = binary.BigEndian.AppendUint32(buf, uint32(len(body)))
	_, err := conn.Write(append(buf, body...))
	return err
}

// ReadHello reads a hello that has no preamble before it.
func ReadHello(conn net.Conn) (Hello, error) {
	var size [4]byte
	if _, err := io.ReadFull(conn, size[:]); err != nil {
		return Hello{}, err
	}
	n := binary.BigEndian.Uint32(size[:])
	if size[0] == peertls.Alert {
		return Hello{}, peertls.ErrPlain
	}
	if n > maxHelloBytes {
		return Hello{}, fmt.Errorf("hello of %d bytes", n)
	}
	body := make([]byte, n)
	if _, err := io.ReadFull(conn, body); err != nil {
		return Hello{}, err
	}
	return DecodeHello(body)
}

func readPreamble(conn net.Conn) (kind byte, err error) {
	var buf [len(preamble) + 1]byte
	if _, err := io.ReadFull(conn, buf[:]); err != nil {
		return 0, err
	}
	if buf[0] == peertls.Hello {
		return 0, peertls.ErrPlain
	}
	if string(buf[:len(preamble)]) != preamble {
		return 0, errors.New("not a Holdfast node of this version")
	}
	return buf[len(preamble)], nil
}

// Version is what Hello.Version has from cluster version 2 on. Releases without Hello.MaxSupported go by it.
const Version = 7

// Supports returns the highest cluster version that a node's program can run. It also selects the dialect of a link.
func (h Hello) Supports() fsm.Version {
	switch {
	case h.MaxSupported != 0:
		return fsm.Version(h.MaxSupported)
	case h.Version >= Version:
		return fsm.Version2
	}
	return fsm.Version1
}

// Allows returns the highest version that a node lets the cluster rise to.
func (h Hello) Allows() fsm.Version {
	if h.MaxAllowed != 0 {
		return min(fsm.Version(h.MaxAllowed), h.Supports())
	}
	return h.Supports()
}
