package agentproto

import (
	"time"

	"holdfast/fsm"
	"holdfast/fsm/wire"
	"holdfast/internal/overlap"
)

// Welcome is the answer to OPEN, in which a node describes itself, its cluster and the connection's ACL user. In the
// notation of the package comment, it is encoded as:
//
//	protocol, build s, ACL line s, node id s, has leader b, {address s},
//	[commands, [cluster id s, [leads b, [max staged, [max message, {name s, value s}, [microseconds of leader trip, [version,
//	[plan, [agents, clients, microseconds of service time]]]]]]]]]
//
// An older node ends the answer before one of the brackets, and the fields that it omits are zero.
type Welcome struct {
	Protocol  uint64   // the node's status.AgentProtocol
	Build     string   // the node's release of Holdfast
	ACLLine   string   // the connection's user as in ACL LIST, without passwords
	NodeID    string   // id of the node that answers
	HasLeader bool     // the node leads, or follows a leader that it can reach and keep up with
	Addresses []string // client address of each member; "" for a member whose address the node does not know

	Commands   uint64        // the node's fsm.CountCommands; an agent with a lower count lacks newer commands
	ClusterID  string        // id of the node's cluster; "" if it is not a member yet, or if HasClusterID is false
	Leads      bool          // the node is the leader
	MaxStaged  int64         // byte limit of transactions that need several log entries: see status.Status
	MaxMessage int           // length in bytes of the longest message that the node accepts; 0 if unknown
	Settings   []Setting     // the node's settings that an agent applies to its own clients
	LeaderTrip time.Duration // round trip from the node to the leader, or from the leader to its nearest quorum; 0 if unknown
	Version    fsm.Version   // the cluster version; 0 if unknown
	Plan       overlap.Plan  // how far messages may overlap on the path that LeaderTrip measures
	Agents     uint64        // number of agents that are registered with the cluster; 0 if unknown
	Clients    uint64        // number of connections that are logged in at this node; 0 if unknown

	// ServiceTime is the longest that the node has taken for an agent's read or write in the last seconds. It is 0 if
	// that is unknown, or if this node is slower than the others. An agent that waits about as long gains nothing from
	// another node.
	ServiceTime time.Duration

	// ACLLineWithDatabases replaces ACLLine if the user has rules for databases. ACLLine lacks those, because agents of
	// earlier releases cannot parse them. The node enforces them for every agent.
	ACLLineWithDatabases string

	// HasClusterID and HasPlan report whether a decoded answer included ClusterID and Plan. Encode always writes both.
	HasClusterID, HasPlan bool
}

// Setting is one of a node's settings, with its value as text.
type Setting struct{ Name, Value string }

// EndedLogins names a Setting whose value changes whenever the node has closed connections because their credentials
// were revoked. The agent then checks the logins of its clients.
const EndedLogins = "node-ended-logins"

// RestoredFrom names a Setting that only a restored cluster has. Its value is that of fsm.RestoredFromSetting.
const RestoredFrom = "node-restored-from"

// Encode returns the answer to AGENT OPEN.
func (m Welcome) Encode() []byte {
	var e wire.Encoder
	e.Uint(m.Protocol)
	e.String(m.Build)
	e.String(m.ACLLine)
	e.String(m.NodeID)
	e.Bool(m.HasLeader)
	e.Uint(uint64(len(m.Addresses)))
	for _, address := range m.Addresses {
		e.String(address)
	}
	e.Uint(m.Commands)
	e.String(m.ClusterID)
	e.Bool(m.Leads)
	e.Uint(uint64(m.MaxStaged))
	e.Uint(uint64(m.MaxMessage))
	e.Uint(uint64(len(m.Settings)))
	for _, setting := range m.Settings {
		e.String(setting.Name)
		e.String(setting.Value)
	}
	e.Uint(uint64(m.LeaderTrip.Microseconds()))
	e.Uint(uint64(m.Version))
	m.Plan.Encode(&e)
	if m.Agents > 0 || m.Clients > 0 || m.ServiceTime > 0 || m.ACLLineWithDatabases != "" {
		e.Uint(m.Agents)
		e.Uint(m.Clients)
		e.Uint(uint64(m.ServiceTime.Microseconds()))
	}
	if m.ACLLineWithDatabases != "" {
		e.String(m.ACLLineWithDatabases)
	}
	return e.Buf
}

// DecodeWelcome decodes the answer to AGENT OPEN from a node of any release.
func DecodeWelcome(answer []byte) (Welcome, error) {
	d := wire.Decoder{Buf: answer}
	m := Welcome{Protocol: d.Uint(), Build: d.String(), ACLLine: d.String(), NodeID: d.String(), HasLeader: d.Bool()}
	m.Addresses = decodeList(&d, d.String)
	for _, decodeOptional := range []func(){
		func() { m.Commands = d.Uint() },
		func() { m.ClusterID, m.HasClusterID = d.String(), true },
		func() { m.Leads = d.Bool() },
		func() { m.MaxStaged = int64(d.Uint()) },
		func() {
			m.MaxMessage = int(d.Uint())
			m.Settings = decodeList(&d, func() Setting { return Setting{Name: d.String(), Value: d.String()} })
		},
		func() { m.LeaderTrip = time.Duration(d.Uint()) * time.Microsecond },
		func() { m.Version = fsm.Version(d.Uint()) },
		func() { m.Plan, m.HasPlan = overlap.DecodePlan(&d), true },
		func() {
			m.Agents, m.Clients = d.Uint(), d.Uint()
			m.ServiceTime = time.Duration(d.Uint()) * time.Microsecond
		},
		func() { m.ACLLineWithDatabases = d.String() },
	} {
		if d.Left() > 0 {
			decodeOptional()
		}
	}
	return m, d.Err
}

// decodeList reads a count from d, and then that many elements with next. It stops at the first malformed element.
func decodeList[T any](d *wire.Decoder, next func() T) (list []T) {
	for n := d.Count(); n > 0 && d.Err == nil; n-- {
		list = append(list, next())
	}
	return list
}
