package main

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"holdfast/cluster"
	"holdfast/resp"
)

// settings are the flags of a node; settings_file.go reads them from elsewhere. A new one needs
// a field here, its default value in defaults, and a line in configs.
type settings struct {
	Config kong.ConfigFlag `help:"File with settings, one on each line." placeholder:"FILE"`

	ID        string `group:"Node" help:"Name of the node. It never changes. Default: the name in the data directory, or a new one." placeholder:"NAME"`
	Dir       string `group:"Node" help:"Directory for the node's data. Default: ${default}." default:"holdfast-data" placeholder:"DIR"`
	Listen    string `group:"Node" help:"Address for clients. Default: ${default}." default:"127.0.0.1:6379" placeholder:"HOST:PORT"`
	Announce  string `group:"Node" help:"Address that clients dial to reach this node, if it is not --listen: behind NAT, or in a container. Default: --listen, with the host of --advertise if --listen has none." placeholder:"HOST:PORT"`
	HTTP      string `group:"Node" name:"http" help:"Address for /healthz, /readyz, /status and /metrics. Default: none." placeholder:"HOST:PORT"`
	Maxmemory size   `group:"Node" help:"Memory for the keys on this node. The node with the least decides for all. Default: a part of what its container or machine has." placeholder:"SIZE"`
	Pprof     bool   `group:"Node" hidden:"" help:"Serve /debug/pprof at --http, too."`
	LogLevel  string `group:"Node" help:"Lowest level that is logged: debug, info, warn or error." default:"info" enum:"debug,info,warn,error"`
	LogFormat string `group:"Node" help:"Format of the log: text, json, or auto (text on a terminal, else json)." default:"auto" enum:"auto,text,json"`

	Bus             string        `group:"Cluster" help:"Address for the other nodes. Default: the port of --listen + 10000." placeholder:"HOST:PORT"`
	Advertise       string        `group:"Cluster" help:"Address that the other nodes dial to reach --bus. Default: the entry of --join that is this node, else --bus." placeholder:"HOST:PORT"`
	Join            []string      `group:"Cluster" help:"Nodes of the cluster. This node can be among them. The default port is that of --bus." placeholder:"HOST[:PORT]"`
	BootstrapExpect int           `group:"Cluster" help:"How many new nodes form a cluster. Default: 3 with --join, else 1." placeholder:"N"`
	CommitTimeout   time.Duration `group:"Cluster" help:"How long a command waits for its outcome." default:"${commitTimeout}"`
	ElectionTimeout time.Duration `group:"Cluster" help:"How long followers hear nothing from the leader before they elect another." default:"${electionTimeout}"`
	MaxClockSkew    time.Duration `group:"Cluster" help:"How early or late a key can expire because clocks are wrong. A leader whose clock is off by more than half of this hands over." default:"${maxClockSkew}"`
	SnapshotBytes   size          `group:"Cluster" help:"Take a snapshot after this many bytes of log, or more if snapshots are large." default:"${snapshotBytes}"`
	SnapshotRetain  int           `group:"Cluster" help:"How many snapshots to keep on disk." default:"${snapshotRetain}"`
	TrailingLogs    uint64        `group:"Cluster" help:"How many log entries to keep at most that a snapshot includes already." default:"${trailingLogs}"`
	DigestInterval  time.Duration `group:"Cluster" help:"How often the nodes compare their states. 0 means never." default:"${digestInterval}"`
	MaxEntryBytes   size          `group:"Cluster" help:"Maximum bytes of requests in one log entry." default:"${maxEntryBytes}"`
	MaxPendingBytes size          `group:"Cluster" help:"Maximum bytes of requests that wait on this node. At this limit it stops reading from clients." default:"${maxPendingBytes}"`

	SecretFile string `group:"Between nodes" help:"File with the secret of the cluster, the same on all nodes. It is made if it is not there." placeholder:"FILE"`
	Secret     string `group:"Between nodes" help:"The secret itself. It is safer in the environment or the file than in a flag." placeholder:"SECRET"`
	PeerCert   string `group:"Between nodes" help:"In place of a secret: this node's certificate (PEM)." placeholder:"FILE"`
	PeerKey    string `group:"Between nodes" help:"Its key." placeholder:"FILE"`
	PeerCA     string `group:"Between nodes" name:"peer-ca" help:"The CA of all nodes' certificates." placeholder:"FILE"`
	PeerName   string `group:"Between nodes" help:"DNS name that every node's certificate must have. Needed if the CA also signs for others." placeholder:"NAME"`

	UnsafeLocalReads bool `group:"Cluster" hidden:"" help:"For tests only: answer reads without checking that this node still leads."`

	UnsafeClock string `group:"Cluster" hidden:"" help:"For tests only: file with the error of the node's clock in milliseconds." placeholder:"FILE"`

	Requirepass   string        `group:"Clients" help:"Password for clients (AUTH). It is safer in the environment or the file than in a flag." placeholder:"PASSWORD"`
	ProtectedMode string        `group:"Clients" help:"While there is no password, refuse clients from other machines: yes or no. Default: yes, but no if --publish is a loopback address." enum:",yes,no" default:"" placeholder:"yes|no"`
	Publish       string        `group:"Clients" help:"For containers: the address of the host at which its ports are published. The node does not start without a password if others can reach that address." placeholder:"IP"`
	AuthTimeout   time.Duration `group:"Clients" help:"Close a connection that needs a password and has sent none for this long." default:"${authTimeout}"`
	ACLFile       string        `group:"Clients" name:"acl-file" help:"File for ACL LOAD and ACL SAVE. The cluster keeps its users without one, too." placeholder:"FILE"`

	MaxClients       int           `group:"Clients" help:"Maximum clients at the same time." default:"${maxClients}"`
	IdleTimeout      time.Duration `group:"Clients" help:"Close a connection that has sent nothing for this long. 0 means never." default:"${idleTimeout}"`
	KeepAlive        time.Duration `group:"Clients" help:"How often TCP checks that a silent client is still there. 0 means never." default:"${keepAlive}"`
	MaxBulkBytes     size          `group:"Clients" help:"Maximum bytes in one argument of a command." default:"${maxBulkBytes}"`
	MaxArguments     int           `group:"Clients" help:"Maximum arguments of one command." default:"${maxArguments}"`
	MaxInlineBytes   size          `group:"Clients" help:"Maximum bytes in an inline command." default:"${maxInlineBytes}"`
	QueryBufferBytes size          `group:"Clients" help:"Maximum bytes in one command with all its arguments." default:"${queryBufferBytes}"`
	InflightBytes    size          `group:"Clients" help:"Maximum memory for long commands, of all connections together." default:"${inflightBytes}"`
	StallTimeout     time.Duration `group:"Clients" help:"Close a connection that holds or awaits such memory without progress for this long." default:"${stallTimeout}"`
	OutputTimeout    time.Duration `group:"Clients" help:"Close a connection that has read nothing for this long." default:"${outputTimeout}"`
	PubsubHardBytes  size          `group:"Clients" help:"Close a subscriber that has more than this many bytes unread." default:"${pubsubHardBytes}"`
	PubsubSoftBytes  size          `group:"Clients" help:"Close a subscriber that has more than this many bytes unread for --pubsub-soft-time." default:"${pubsubSoftBytes}"`
	PubsubSoftTime   time.Duration `group:"Clients" help:"See --pubsub-soft-bytes." default:"${pubsubSoftTime}"`
	GroupCommands    int           `group:"Clients" help:"Maximum commands of a pipeline that are handled together." default:"${groupCommands}"`
	GroupBytes       size          `group:"Clients" help:"Maximum bytes of a pipeline that are handled together." default:"${groupBytes}"`

	TLSCert            string `group:"TLS for clients" name:"tls-cert" help:"Certificate of the node, with its chain. It turns TLS on, for clients and for --http. This file and the next two are read again when they change." placeholder:"FILE"`
	TLSKey             string `group:"TLS for clients" name:"tls-key" help:"Private key of --tls-cert." placeholder:"FILE"`
	TLSCA              string `group:"TLS for clients" name:"tls-ca" help:"Certificates that sign those of clients." placeholder:"FILE"`
	TLSListen          string `group:"TLS for clients" name:"tls-listen" help:"Address for clients with TLS. Default: --listen takes clients with and without TLS. If both are the same address, it takes only TLS." placeholder:"HOST:PORT"`
	TLSAuthClients     string `group:"TLS for clients" name:"tls-auth-clients" help:"Whether clients with TLS need a certificate: no, optional or required. Default: required with --tls-ca, else no." enum:",no,optional,required,yes" default:"" placeholder:"no|optional|required"`
	TLSAuthClientsUser string `group:"TLS for clients" name:"tls-auth-clients-user" help:"CN: a client with a certificate is logged in as the user with its common name." enum:"off,CN" default:"off"`
}

// defaults returns the default values of packages cluster and resp, for the tags above.
func defaults() kong.Vars {
	c, r := cluster.DefaultConfig(), resp.DefaultConfig()
	return kong.Vars{
		"commitTimeout": c.CommitTimeout.String(), "electionTimeout": c.ElectionTimeout.String(),
		"maxClockSkew":  c.MaxClockSkew.String(),
		"snapshotBytes": size(c.SnapshotBytes).String(), "snapshotRetain": strconv.Itoa(c.SnapshotRetain),
		"trailingLogs": strconv.FormatUint(c.TrailingLogs, 10), "digestInterval": c.DigestInterval.String(), "maxEntryBytes": size(c.MaxEntryBytes).String(),
		"maxPendingBytes": size(c.MaxPendingBytes).String(),
		"maxClients":      strconv.Itoa(r.MaxClients), "authTimeout": r.AuthTimeout.String(), "idleTimeout": r.IdleTimeout.String(), "keepAlive": r.KeepAlive.String(),
		"maxBulkBytes": size(r.MaxBulkBytes).String(), "maxArguments": strconv.Itoa(r.MaxArguments),
		"maxInlineBytes": size(r.MaxInlineBytes).String(), "queryBufferBytes": size(r.QueryBufferBytes).String(),
		"inflightBytes": size(r.InflightBytes).String(), "stallTimeout": r.StallTimeout.String(),
		"outputTimeout": r.OutputTimeout.String(), "groupCommands": strconv.Itoa(r.GroupCommands),
		"pubsubHardBytes": size(r.PubSubHardBytes).String(), "pubsubSoftBytes": size(r.PubSubSoftBytes).String(),
		"pubsubSoftTime": r.PubSubSoftTime.String(),
		"groupBytes":     size(r.GroupBytes).String(),
	}
}

// configs returns valid configurations for packages cluster and resp.
func (s *settings) configs() (cluster.Config, resp.Config, error) {
	host, port, err := splitPort("listen", s.Listen)
	if err != nil {
		return cluster.Config{}, resp.Config{}, err
	}
	bus := s.Bus
	if bus == "" {
		if port+10000 > 65535 {
			return cluster.Config{}, resp.Config{}, fmt.Errorf("listen %s leaves no port 10000 above it for the bus: give --bus", s.Listen)
		}
		busHost := host
		if len(s.Join) == 0 {
			busHost = "127.0.0.1" // there are no other nodes
		}
		bus = net.JoinHostPort(busHost, strconv.Itoa(port+10000))
	}
	_, busPort, err := splitPort("bus", bus)
	if err != nil {
		return cluster.Config{}, resp.Config{}, err
	}

	c := cluster.DefaultConfig()
	c.ID, c.Dir, c.Bus, c.Advertise = s.ID, s.Dir, bus, s.Advertise
	for _, node := range s.Join {
		if _, _, err := net.SplitHostPort(node); err != nil {
			node = net.JoinHostPort(strings.Trim(node, "[]"), strconv.Itoa(busPort))
		}
		if _, _, err := splitPort("join", node); err != nil {
			return c, resp.Config{}, err
		}
		c.Join = append(c.Join, node)
	}
	c.BootstrapExpect = s.BootstrapExpect
	c.CommitTimeout, c.ElectionTimeout, c.MaxClockSkew = s.CommitTimeout, s.ElectionTimeout, s.MaxClockSkew
	c.SnapshotBytes, c.SnapshotRetain, c.TrailingLogs = int64(s.SnapshotBytes), s.SnapshotRetain, s.TrailingLogs
	c.DigestInterval = s.DigestInterval
	c.MaxEntryBytes, c.MaxPendingBytes = int(s.MaxEntryBytes), int64(s.MaxPendingBytes)
	c.Memory = hostMemory("/")
	c.Memory.Keys = int64(s.Maxmemory)
	c.UnsafeLocalReads = s.UnsafeLocalReads
	if s.UnsafeClock != "" {
		c.Clock = wrongClock(s.UnsafeClock)
	}
	c.Client, c.Announce = s.Listen, s.Announce
	if err := c.Validate(); err != nil {
		return c, resp.Config{}, err
	}

	r := resp.DefaultConfig()
	r.ACLFile = s.ACLFile
	r.RequirePass, r.MaxClients, r.AuthTimeout, r.IdleTimeout, r.KeepAlive = s.Requirepass, s.MaxClients, s.AuthTimeout, s.IdleTimeout, s.KeepAlive
	r.MaxBulkBytes, r.MaxArguments, r.MaxInlineBytes = int64(s.MaxBulkBytes), s.MaxArguments, int(s.MaxInlineBytes)
	r.QueryBufferBytes, r.InflightBytes = int64(s.QueryBufferBytes), int64(s.InflightBytes)
	r.StallTimeout, r.OutputTimeout = s.StallTimeout, s.OutputTimeout
	r.PubSubHardBytes, r.PubSubSoftBytes, r.PubSubSoftTime = int64(s.PubsubHardBytes), int64(s.PubsubSoftBytes), s.PubsubSoftTime
	r.GroupCommands, r.GroupBytes = s.GroupCommands, int(s.GroupBytes)
	r.Port, r.Bind, r.Announce, r.Dir, r.Build = port, host, s.Announce, s.Dir, version
	fitMemory(&r, c.Memory.Bytes)
	if err := s.protect(&r); err != nil {
		return c, r, err
	}
	return c, r, r.Validate()
}

func splitPort(name, address string) (host string, port int, err error) {
	host, text, err := net.SplitHostPort(address)
	if err == nil {
		port, err = strconv.Atoi(text)
	}
	if err != nil || port < 0 || port > 65535 || strings.Contains(host, " ") {
		return "", 0, fmt.Errorf("%s %q: want host:port", name, address)
	}
	return host, port, nil
}

// size is a number of bytes. It is written as "64mb" if it is a multiple of a unit.
type size int64

var units = []struct {
	suffix string
	bytes  int64
}{{"gb", 1 << 30}, {"mb", 1 << 20}, {"kb", 1 << 10}, {"b", 1}}

func (s size) String() string {
	for _, unit := range units[:3] {
		if s != 0 && int64(s)%unit.bytes == 0 {
			return strconv.FormatInt(int64(s)/unit.bytes, 10) + unit.suffix
		}
	}
	return strconv.FormatInt(int64(s), 10)
}

// UnmarshalText reads "1048576", "1024kb" or "1mb", in any case.
func (s *size) UnmarshalText(text []byte) error {
	number, bytes := strings.ToLower(string(text)), int64(1)
	for _, unit := range units {
		if before, ok := strings.CutSuffix(number, unit.suffix); ok {
			number, bytes = before, unit.bytes
			break
		}
	}
	n, err := strconv.ParseInt(number, 10, 64)
	if err != nil || n < 0 || n > (1<<62)/bytes {
		return fmt.Errorf("%q is no size: want a number of bytes, or one with kb, mb or gb", text)
	}
	*s = size(n * bytes)
	return nil
}
