package bus

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"holdfast/cluster/internal/loghistory"
	"holdfast/cluster/peertls"
	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// These constants define the start of every bus connection. The dialling node sends a preamble and its hello. The other
// node answers with its own hello, unless the kind of connection says otherwise:
//
//	preamble: "HOLDFAST" | version u8 | kind u8
//	hello:    length u32 | fields of hello
const (
	preamble      = "HOLDFAST\x01"
	LinkConn byte = 'L'

	maxHelloBytes = 64 << 10
	HelloTimeout  = 2 * time.Second
)

// Hello is the first message in each direction of a bus connection. It describes the sending node.
type Hello struct {
	NodeID    string
	ClusterID string // id of the sender's cluster; "" if the sender is not a member yet
	Boot      uint64 // random id of the sender's process; distinguishes a restart from a broken connection
	Bus       string // address at which other nodes can dial the sender
	Client    string // address at which clients connect to the sender
	Leader    string // bus address of the leader that the sender knows; "" if it knows none
	To        string // id of the node that is being dialled; "" if unknown
	Refusal   string // why the sender refuses the other node, after which the connection ends; "" if it does not
	Version   uint64 // protocol level, from which Supports derives the cluster version if MaxSupported is 0
	Memory    Memory

	// MaxSupported, MaxAllowed and Runs are cluster versions. All are 0 in the hello of a release that does not have
	// them.
	MaxSupported uint64 // highest cluster version that the sender's binary can run
	MaxAllowed   uint64 // highest version that the sender lets the cluster rise to: see cluster.Config.MaxClusterVersion
	Runs         uint64 // cluster version that the sender knows its cluster to have reached

	// The fields from ToBoot to Rejoins are zero in the hello of a release before cluster version 3.
	ToBoot          uint64 // Boot of the process that is being dialled; 0 if any process will do
	Directory       string // id of the sender's data directory
	Term, LastIndex uint64 // the sender's term and last log index, which expose old copies: see member.CopyDetector
	Expect          uint64 // the sender's cluster.Config.BootstrapExpect
	Rejoins         bool   // the sender has outdated data and waits to be readmitted, so it bootstraps no new cluster

	ClientTLS string // address of the sender's TLS port for clients: see status.Member

	// AdmittedAt, History and Committed are zero in the hello of a release before cluster version 4.
	AdmittedAt uint64 // the leader's last index before the sender's directory was admitted; 0 if unknown
	History    string // encoded loghistory.History of the sender's log: see LogHistory
	Committed  loghistory.Position

	// Seed and Ports are zero in the hello of release 0.2.0 and earlier.
	Seed  string // the sender's encoded cluster.Config.SeedSettings: see EncodeSeed
	Ports status.Ports

	// WindowStart and WindowEnd are the sender's rollback window: see version.Tracker.WindowEnd. They are zero in the
	// hello of a release before cluster version 8.
	WindowStart, WindowEnd fsm.Millis
}

// LogHistory decodes the history of the sender's log. It returns nil if the sender has sent none.
func (h Hello) LogHistory() *loghistory.History {
	d := wire.Decoder{Buf: []byte(h.History)}
	history := loghistory.Decode(&d)
	if d.Err != nil {
		return nil
	}
	return &history
}

// EncodeSeed encodes cluster.Config.SeedSettings for Hello.Seed. The result is never empty, even without settings, so
// an empty Hello.Seed identifies a release that does not send them.
func EncodeSeed(settings map[string]string) string {
	var e wire.Encoder
	e.Uint(uint64(len(settings)))
	for name, value := range settings {
		e.String(name)
		e.String(value)
	}
	return string(e.Buf)
}

// SeedSettings returns the sender's cluster.Config.SeedSettings, or nil if its release does not send them.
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

// Lacks reports whether the sender's log is known not to contain the entry at position p.
func (h Hello) Lacks(p loghistory.Position) bool {
	if history := h.LogHistory(); history != nil {
		return history.Lacks(p)
	}
	return h.Directory != "" && h.LastIndex < p.Index
}

// Leads reports whether the sender believed itself to be the leader.
func (h Hello) Leads() bool { return h.Leader != "" && h.Leader == h.Bus }

// Encode returns the hello's fields in wire format. New fields go last, where earlier releases ignore them.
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
	h.Memory.Encode(&e)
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
	e.Uint(uint64(h.WindowStart))
	e.Uint(uint64(h.WindowEnd))
	return e.Buf
}

// DecodeHello decodes the hello of any release. Fields that the release did not send are zero.
func DecodeHello(b []byte) (Hello, error) {
	d := wire.Decoder{Buf: b}
	h := Hello{
		NodeID: d.String(), ClusterID: d.String(), Boot: d.Uint(), Bus: d.String(),
		Client: d.String(), Leader: d.String(), To: d.String(), Refusal: d.String(),
	}
	if d.Left() > 0 { // the oldest releases send no Version, which then stays 0
		h.Version = d.Uint()
	}
	if d.Left() > 0 {
		h.Memory = DecodeMemory(&d)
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
		h.AdmittedAt, h.History, h.Committed = d.Uint(), d.String(), loghistory.DecodePosition(&d)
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
	if d.Left() > 0 {
		h.WindowStart, h.WindowEnd = fsm.Millis(d.Uint()), fsm.Millis(d.Uint())
	}
	return h, d.Err
}

// Refusal is an error with which another node has answered a hello or an RPC.
type Refusal struct {
	Text string
	By   Hello // hello of the refusing node; zero if the error answers an RPC
}

func (r *Refusal) Error() string { return r.Text }

// WriteHello sends the preamble for a kind of connection, followed by a hello. With kind 0 it sends only the hello, as
// the accepting node does.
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

// ReadHello reads one length-prefixed hello. The caller must already have consumed the preamble, if there is one.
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

// Version is the value of Hello.Version in every release that supports cluster version 2 or later. Releases without
// Hello.MaxSupported rely on it.
const Version = 7

// Supports returns the highest cluster version that the sender's binary can run. It also determines which RPCs may be
// sent on a link to that node.
func (h Hello) Supports() fsm.Version {
	switch {
	case h.MaxSupported != 0:
		return fsm.Version(h.MaxSupported)
	case h.Version >= Version:
		return fsm.Version2
	}
	return fsm.Version1
}

// Allows returns the highest cluster version that the sender both supports and lets the cluster rise to.
func (h Hello) Allows() fsm.Version {
	if h.MaxAllowed != 0 {
		return min(fsm.Version(h.MaxAllowed), h.Supports())
	}
	return h.Supports()
}
