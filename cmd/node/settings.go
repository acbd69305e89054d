package main

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"holdfast/cluster"
	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/flagvalue"
	"holdfast/cmd/node/internal/proc"
	"holdfast/resp"
)

// settings holds a node's flags, which package cli also reads from the environment and the settings file. A new flag
// needs a field here, its default value in the function defaults, and a line in clusterConfig or respConfig. A flag's
// placeholder tag decides how its value is parsed: see normalize in package cli.
type settings struct {
	Config string `help:"Read settings from this file, which has one NAME VALUE per line, quoted as in redis.conf." placeholder:"FILE"`

	ID         string   `group:"Node" help:"Give the node this id, which is permanent. Default: the id in the data directory, or a generated one." placeholder:"NAME"`
	Dir        string   `group:"Node" help:"Keep the log and the snapshots in this directory. Default: ${default}." default:"holdfast-data" placeholder:"DIR"`
	Listen     string   `group:"Node" help:"Listen for Redis clients at this address; 127.0.0.1 includes ::1. Default: ${default}." default:"127.0.0.1:6379" placeholder:"HOST:PORT"`
	Announce   string   `group:"Node" help:"Announce this address to clients and agents. Set it if they cannot reach --listen, as behind NAT or in a container. Default: --listen, with the host of --advertise if --listen has none." placeholder:"HOST:PORT"`
	HTTP       string   `group:"Node" name:"http" help:"Serve the console, /healthz, /readyz, /status and /metrics at this address. Default: none." placeholder:"HOST:PORT"`
	ConsoleURL string   `group:"Node" name:"console-url" help:"Expect browsers to reach the console at this URL, which may have a path. Set it if it differs from --http, as in a container, under a DNS name or behind a proxy." placeholder:"URL"`
	Maxmemory  cli.Size `group:"Node" help:"Limit the dataset on this node to this size. The lowest value in the cluster applies. Default: derived from the machine, the cgroup and GOMEMLIMIT." placeholder:"SIZE"`
	Pprof      bool     `group:"Node" hidden:"" help:"Also serve /debug/pprof at --http."`
	LogLevel   string   `group:"Node" help:"Log from this level up: debug, info, warn or error. The audit trail is logged at every level." default:"info" enum:"debug,info,warn,error"`
	LogFormat  string   `group:"Node" help:"Write the log as text or as json. With auto, a terminal gets text and anything else json." default:"auto" enum:"auto,text,json"`

	Bus               string        `group:"Cluster" help:"Listen for the other nodes at this address. Their connections, which carry Raft, are called the bus. Default: the port of --listen + 10000." placeholder:"HOST:PORT"`
	Advertise         string        `group:"Cluster" help:"Advertise this bus address to the other nodes. Default: this node's entry in --join, otherwise --bus." placeholder:"HOST:PORT"`
	Join              []string      `group:"Cluster" help:"Bootstrap or join a cluster with the nodes at these bus addresses, which may include this node's. The port defaults to that of --bus." sep:"none" placeholder:"HOST[:PORT]"`
	BootstrapExpect   int           `group:"Cluster" help:"Bootstrap a cluster once this many new nodes have discovered each other. Default: 3 with --join, otherwise 1." placeholder:"N"`
	BootstrapForce    bool          `group:"Cluster" help:"Bootstrap a cluster even if an address in --join hangs or fails the handshake."`
	StatefulSet       bool          `group:"Cluster" help:"Follow the replica count of the Kubernetes StatefulSet whose pod --id names: nodes leave the cluster on scale-down, and rejoin on scale-up."`
	MaxClusterVersion int           `group:"Cluster" help:"Keep the cluster version from rising above N. holdfast upgrade hold does that without a restart. Removing this setting finishes an upgrade at once. Default: no limit." placeholder:"N"`
	LogStore          string        `group:"Cluster" hidden:"" help:"Ignored: the log is a WAL, and a Bolt log is migrated at the first start." placeholder:"wal|bolt"`
	CommitTimeout     time.Duration `group:"Cluster" help:"Fail a command with CLUSTERDOWN or UNCERTAIN when it has waited this long for its outcome." default:"${commitTimeout}"`
	ElectionTimeout   time.Duration `group:"Cluster" help:"Elect another leader when the current one has been silent for this long at most. If its heartbeats were regular, three quarters of this suffice." default:"${electionTimeout}"`
	MaxClockSkew      time.Duration `group:"Cluster" help:"Let clock skew make a key expire at most this much early or late. A leader whose clock is off by more than half of it transfers leadership." default:"${maxClockSkew}"`
	SnapshotBytes     cli.Size      `group:"Cluster" help:"Take a snapshot when the log has grown by this much. The node raises the value when its snapshots are large." default:"${snapshotBytes}"`
	SnapshotRetain    int           `group:"Cluster" help:"Keep this many snapshots on the disk." default:"${snapshotRetain}"`
	TrailingLogs      uint64        `group:"Cluster" help:"Keep at most this many log entries behind a snapshot." default:"${trailingLogs}"`
	DigestInterval    time.Duration `group:"Cluster" help:"Compare digests of the nodes' states at this interval; 0 disables the check." default:"${digestInterval}"`
	MaxEntryBytes     cli.Size      `group:"Cluster" help:"Batch requests into one log entry up to this size." default:"${maxEntryBytes}"`
	MaxPendingBytes   cli.Size      `group:"Cluster" help:"Stop reading from clients when the requests pending on this node reach this size." default:"${maxPendingBytes}"`

	cli.BusCredentials

	UnsafeLocalReads bool `group:"Cluster" hidden:"" help:"For tests only: answer reads without checking that this node still leads."`

	UnsafeClock string `group:"Cluster" hidden:"" help:"For tests only: file with the error of the node's clock in milliseconds." placeholder:"FILE"`

	Requirepass      string        `group:"Clients" help:"Give the default ACL user this password. A changed value applies to the whole cluster when the node starts. Prefer the variable or the settings file, because flags are visible in the process list." placeholder:"PASSWORD"`
	EmptyRequirepass bool          `group:"Clients" hidden:"" help:"For holdfast local and Compose, whose nodes share one variable: an unset --requirepass removes the password."`
	ProtectedMode    string        `group:"Clients" help:"With yes, a client without a password has to come from loopback and from an account of --local-users. With no, anybody may. Default: yes, unless --published-ip is a loopback address." enum:",yes,no" default:"" placeholder:"yes|no"`
	LocalUsers       []string      `group:"Clients" help:"While no password is set, admit these accounts of this host besides root and the node's own. List names, numbers or @GROUP with commas, or give all or none. Default: none, but all in the container image." sep:"none" placeholder:"ACCOUNT"`
	PublishedIP      string        `group:"Clients" name:"published-ip" aliases:"publish" help:"Tell a node in a container on which IP address of the host its ports are published. Unless it is a loopback address, the node refuses to start without a password." placeholder:"IP"`
	AuthTimeout      time.Duration `group:"Clients" help:"Close a connection that has not authenticated within this time." default:"${authTimeout}"`
	ACLFile          string        `group:"Clients" name:"acl-file" help:"Take a new cluster's ACL users from this file, which ACL LOAD and ACL SAVE also use. ACL users are replicated and durable without one." placeholder:"FILE"`

	SentinelListen string   `group:"Clients" help:"Also listen at this address as a Sentinel and nothing else, as Redis does at port 26379. Predis should use it. StackExchange.Redis must use an agent's instead, or it reorders commands after a node restarts. Default: none." placeholder:"HOST:PORT"`
	SentinelNames  []string `group:"Clients" help:"Let Sentinel clients find the master under these names, besides mymaster. At startup the node adds them to the cluster's parameter sentinel-names." sep:"none" placeholder:"NAME"`
	ClusterMode    string   `group:"Clients" help:"With emulated, the nodes look like a Redis Cluster of one shard, for clients in Cluster mode. Set it on all nodes or on none. Default: ${default}." enum:"no,emulated" default:"no" placeholder:"no|emulated"`
	Databases      int      `group:"Clients" help:"Provide this many databases, up to 256. At startup the node raises the cluster's parameter databases to this; it never lowers it, and there are at least 16. Default: ${default}." default:"16" placeholder:"N"`

	MaxClients       int           `group:"Clients" help:"Admit at most this many clients, or fewer if the limit of open files is too low." default:"${maxClients}"`
	IdleTimeout      time.Duration `group:"Clients" help:"Close a connection that has been idle for this long; 0 disables it." default:"${idleTimeout}"`
	KeepAlive        time.Duration `group:"Clients" help:"Send TCP keepalives at this interval; 0 disables it." default:"${keepAlive}"`
	MaxBulkBytes     cli.Size      `group:"Clients" help:"Refuse an argument above this size. Redis calls the limit proto-max-bulk-len." default:"${maxBulkBytes}"`
	MaxArguments     int           `group:"Clients" help:"Refuse a command with more arguments than this." default:"${maxArguments}"`
	MaxInlineBytes   cli.Size      `group:"Clients" help:"Refuse an inline command above this size." default:"${maxInlineBytes}"`
	QueryBufferBytes cli.Size      `group:"Clients" help:"Refuse a command above this size, all arguments together. Redis calls the limit client-query-buffer-limit." default:"${queryBufferBytes}"`
	InflightBytes    cli.Size      `group:"Clients" help:"Let the large commands of all connections together take this much memory." default:"${inflightBytes}"`
	StallTimeout     time.Duration `group:"Clients" help:"Close a connection that holds or waits for --inflight-bytes without progress for this long." default:"${stallTimeout}"`
	OutputTimeout    time.Duration `group:"Clients" help:"Close a connection that has not read its replies for this long." default:"${outputTimeout}"`
	PubsubHardBytes  cli.Size      `group:"Clients" help:"Close a subscriber whose output buffer exceeds this size." default:"${pubsubHardBytes}"`
	PubsubSoftBytes  cli.Size      `group:"Clients" help:"Close a subscriber whose output buffer exceeds this size for --pubsub-soft-time." default:"${pubsubSoftBytes}"`
	PubsubSoftTime   time.Duration `group:"Clients" help:"Close a subscriber whose output buffer exceeds --pubsub-soft-bytes for this long." default:"${pubsubSoftTime}"`
	GroupCommands    int           `group:"Clients" help:"Process at most this many pipelined commands as one group." default:"${groupCommands}"`
	GroupBytes       cli.Size      `group:"Clients" help:"Process pipelined commands as one group up to this size." default:"${groupBytes}"`

	TLSCert            string `group:"TLS for clients" name:"tls-cert" help:"Offer TLS to clients and at --http, with this certificate chain (PEM). The certificate, key and CA are reloaded when they change and on SIGHUP." placeholder:"FILE"`
	TLSKey             string `group:"TLS for clients" name:"tls-key" help:"Read the private key of --tls-cert from this file." placeholder:"FILE"`
	TLSCA              string `group:"TLS for clients" name:"tls-ca" help:"Verify the certificates of clients with this CA bundle." placeholder:"FILE"`
	TLSListen          string `group:"TLS for clients" name:"tls-listen" help:"Listen for TLS clients at this separate address. Set it to --listen to accept only TLS. Default: --listen accepts both TLS and plain clients." placeholder:"HOST:PORT"`
	TLSAuthClients     string `group:"TLS for clients" name:"tls-auth-clients" help:"Choose whether TLS clients must present a certificate. Default: required with --tls-ca, otherwise no." enum:",no,optional,required,yes" default:"" placeholder:"no|optional|required"`
	TLSAuthClientsUser string `group:"TLS for clients" name:"tls-auth-clients-user" help:"With CN, a client certificate logs in the ACL user named by its common name." enum:"off,CN" default:"off"`

	backupSettings

	given           []string  // names of the flags that were set explicitly, even if to their default values
	localUsersPlace cli.Place // where the operator adds an account to LocalUsers
}

// defaults returns the default values of packages cluster and resp, which replace the ${name} references in the flags'
// default tags.
func defaults() cli.Defaults {
	c, r := cluster.DefaultConfig(), resp.DefaultConfig()
	return cli.Defaults{
		"commitTimeout":   c.CommitTimeout.String(),
		"electionTimeout": c.ElectionTimeout.String(),
		"maxClockSkew":    c.MaxClockSkew.String(),
		"snapshotBytes":   cli.Size(c.SnapshotBytes).String(),
		"snapshotRetain":  strconv.Itoa(c.SnapshotRetain),
		"trailingLogs":    strconv.FormatUint(c.TrailingLogs, 10),
		"digestInterval":  c.DigestInterval.String(),
		"maxEntryBytes":   cli.Size(c.MaxEntryBytes).String(),
		"maxPendingBytes": cli.Size(c.MaxPendingBytes).String(),

		"maxClients":       strconv.Itoa(r.MaxClients),
		"authTimeout":      r.AuthTimeout.String(),
		"idleTimeout":      r.IdleTimeout.String(),
		"keepAlive":        r.KeepAlive.String(),
		"maxBulkBytes":     cli.Size(r.MaxBulkBytes).String(),
		"maxArguments":     strconv.Itoa(r.MaxArguments),
		"maxInlineBytes":   cli.Size(r.MaxInlineBytes).String(),
		"queryBufferBytes": cli.Size(r.QueryBufferBytes).String(),
		"inflightBytes":    cli.Size(r.InflightBytes).String(),
		"stallTimeout":     r.StallTimeout.String(),
		"outputTimeout":    r.OutputTimeout.String(),
		"pubsubHardBytes":  cli.Size(r.PubSubHardBytes).String(),
		"pubsubSoftBytes":  cli.Size(r.PubSubSoftBytes).String(),
		"pubsubSoftTime":   r.PubSubSoftTime.String(),
		"groupCommands":    strconv.Itoa(r.GroupCommands),
		"groupBytes":       cli.Size(r.GroupBytes).String(),
	}
}

// configs returns validated configurations for packages cluster and resp.
func (s *settings) configs() (cluster.Config, resp.Config, error) {
	c, err := s.clusterConfig()
	if err != nil {
		return c, resp.Config{}, err
	}
	r, err := s.respConfig(c.Memory.Bytes)
	if err != nil {
		return c, r, err
	}
	r.LocalUsers, err = openGate(s.LocalUsers, s.localUsersPlace, "node")
	if err != nil {
		return c, r, err
	}
	c.CheckPlainPeer = plainPeerCheck(r.LocalUsers, len(c.Join) == 0)
	return c, r, nil
}

// busAddress returns the address at which the node listens for other nodes: --bus, or by default --listen with its port
// plus 10000. Without --join, the default host is 127.0.0.1.
func (s *settings) busAddress() (string, error) {
	host, port, err := cli.SplitPort("listen", s.Listen)
	switch {
	case err != nil:
		return "", err
	case s.Bus != "":
		return s.Bus, nil
	case port+10000 > 65535:
		return "", fmt.Errorf("listen %s leaves no port 10000 above it for the bus: give --bus", s.Listen)
	case strings.Join(s.Join, "") == "":
		host = "127.0.0.1" // without --join there are no other nodes, so loopback suffices
	}
	return net.JoinHostPort(host, strconv.Itoa(port+10000)), nil
}

func (s *settings) clusterConfig() (c cluster.Config, err error) {
	c = cluster.DefaultConfig()
	c.Bus, err = s.busAddress()
	if err != nil {
		return c, err
	}
	_, busPort, err := cli.SplitPort("bus", c.Bus)
	if err != nil {
		return c, err
	}
	c.Join, err = flagvalue.Addresses(s.Join, busPort)
	if err != nil {
		return c, fmt.Errorf("join: %w", err)
	}
	c.ID = s.ID
	c.Dir = s.Dir
	c.Advertise = s.Advertise
	c.Announce = s.Announce
	c.Client = s.Listen
	c.ClientTLS = s.TLSListen
	c.DataListeners = s.dataListeners()
	c.SentinelListeners = s.sentinelListeners()
	c.BootstrapExpect = s.BootstrapExpect
	c.BootstrapForce = s.BootstrapForce
	c.MaxClusterVersion = s.MaxClusterVersion
	c.CommitTimeout = s.CommitTimeout
	c.ElectionTimeout = s.ElectionTimeout
	c.MaxClockSkew = s.MaxClockSkew
	c.SnapshotBytes = int64(s.SnapshotBytes)
	c.SnapshotRetain = s.SnapshotRetain
	c.TrailingLogs = s.TrailingLogs
	c.DigestInterval = s.DigestInterval
	c.MaxEntryBytes = int(s.MaxEntryBytes)
	c.MaxPendingBytes = int64(s.MaxPendingBytes)
	c.Memory = proc.Memory()
	c.Memory.Keys = int64(s.Maxmemory)
	c.UnsafeLocalReads = s.UnsafeLocalReads
	if s.UnsafeClock != "" {
		c.Clock = skewedClock(s.UnsafeClock)
	}
	if s.StatefulSet {
		if err := followStatefulSet(&c); err != nil {
			return c, err
		}
	}
	err = c.Validate() // Validate also fills in defaults, so it has to run before c is returned
	return c, err
}

// respConfig returns the validated configuration of the Redis server. Its argument is the number of bytes of memory
// that the node can use, and limits that the operator has not set are scaled down to fit.
func (s *settings) respConfig(memory int64) (r resp.Config, err error) {
	r = resp.DefaultConfig()
	r.Bind, r.Port, err = cli.SplitPort("listen", s.Listen)
	if err != nil {
		return r, err
	}
	r.SentinelNames, err = resp.ParseSentinelNames(strings.Join(s.SentinelNames, ","))
	if err != nil {
		return r, fmt.Errorf("sentinel-names: %w", err)
	}
	if err := checkSentinelListen(s.SentinelListen); err != nil {
		return r, err
	}
	r.Build = version
	r.Dir = s.Dir
	r.HTTP = s.HTTP
	r.ConsoleURL = s.ConsoleURL
	r.Announce = s.Announce
	r.EmulateCluster = s.ClusterMode == "emulated"
	r.Databases = s.Databases
	r.ACLFile = s.ACLFile
	r.RequirePass = s.Requirepass
	r.MaxClients = s.MaxClients
	r.AuthTimeout = s.AuthTimeout
	r.IdleTimeout = s.IdleTimeout
	r.KeepAlive = s.KeepAlive
	r.MemoryLimits = s.memoryLimits(memory)
	r.MaxArguments = s.MaxArguments
	r.MaxInlineBytes = int(s.MaxInlineBytes)
	r.StallTimeout = s.StallTimeout
	r.OutputTimeout = s.OutputTimeout
	r.PubSubSoftTime = s.PubsubSoftTime
	r.GroupCommands = s.GroupCommands
	r.GroupBytes = int(s.GroupBytes)
	if err := s.protect(&r); err != nil {
		return r, err
	}
	return r, r.Validate()
}
