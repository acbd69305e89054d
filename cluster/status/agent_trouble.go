package status

// Trouble names the reason why an agent is not ready, or why a node cannot tell its state. It is "" for any other agent.
//
// An agent sends its nodes only this name, and the words that an operator reads are the node's. A report is accepted
// before the login, so a sentence in it would let a stranger give advice in the cluster's name.
type Trouble string

// The troubles that an agent reports. Their names are part of the agent protocol and of the HTTP API.
const (
	NoNode             Trouble = "no_node"
	OtherCluster       Trouble = "other_cluster"
	CertificateRefused Trouble = "certificate_refused"
	LoginRefused       Trouble = "login_refused"
	LoginUnanswered    Trouble = "login_unanswered"
	NoLeader           Trouble = "no_leader"
	ConnectionsDenied  Trouble = "connections_denied"
	NoDescriptors      Trouble = "no_descriptors"
	SocketGone         Trouble = "socket_gone"
	Paused             Trouble = "paused"
	LacksSource        Trouble = "lacks_source"
	SourceFails        Trouble = "source_fails"
	WritesFail         Trouble = "writes_fail"
)

// The troubles that a node notes by itself.
const (
	Unexplained Trouble = "unexplained" // the agent keeps seeking a node without saying why, or names a trouble of a later release

	// These go with AgentUnknown.
	Seeking    Trouble = "seeking"
	NoMajority Trouble = "no_majority"
	Unwatched  Trouble = "unwatched"
)

var troubles = map[Trouble]struct{ reason, remedy string }{
	NoNode: {"it can use none of the nodes", "The agent's /readyz and its log say why."},
	OtherCluster: {"it takes the nodes for those of another cluster",
		"If this cluster replaces the agent's, restart the agent. Otherwise correct its --nodes."},
	CertificateRefused: {"its TLS handshakes fail because of a certificate",
		"Check the agent's tls-cert and tls-ca, and whether they have expired. Its log names the fault."},
	LoginRefused:      {"the nodes refuse its user or password", "Check that its ACL user is on, and give the agent a valid password."},
	LoginUnanswered:   {"its node does not answer its login", "Failed logins from its host may delay it, which ACL LOG shows."},
	NoLeader:          {"its node knows no leader", "Check that node, and the agent's network to the others."},
	ConnectionsDenied: {"its node admits no further connections", "Check the node's maxclients, the firewall and the agent's certificate."},
	NoDescriptors:     {"it has run out of file descriptors", "Raise the limit of open files of the agent or its host, and restart the agent."},
	SocketGone:        {"the file of its Unix socket was deleted or replaced", "Restart the agent, which creates the file again."},
	Paused:            {"CLIENT PAUSE holds back its clients", "Send CLIENT UNPAUSE to the agent, or wait for the end of the pause."},
	LacksSource:       {"it lacks --migrate-from, while the cluster is a copy in a migration", "Restart the agent with --migrate-from."},
	SourceFails:       {"the source of --migrate-from does not serve it", "The agent's /readyz and its log say why."},
	WritesFail:        {"its writes fail", "The agent's /readyz and its log say why."},
	Unexplained:       {"this node does not know why", "The agent's /readyz and its log say why."},

	Seeking:    {reason: "it is connected, but has not chosen a node yet"},
	NoMajority: {reason: "this node does not hear it, and too few nodes answer to tell whether another does"},
	Unwatched:  {reason: "it was quiet when its node stopped, and has not had the time to connect again"},
}

// Reported returns the trouble that a node records when an agent reports t.
func (t Trouble) Reported() Trouble {
	if t != "" && troubles[t].remedy == "" {
		return Unexplained
	}
	return t
}

// Reason returns a clause about the agent, such as "its writes fail". It is "" only if t is.
func (t Trouble) Reason() string {
	if known, ok := troubles[t]; ok {
		return known.reason
	}
	return troubles[t.Reported()].reason
}

// Remedy returns advice for the operator of an agent that is not ready, in whole sentences.
func (t Trouble) Remedy() string { return troubles[t.Reported()].remedy }

// IsWithoutNode reports whether an agent with this trouble uses no node at all.
func (t Trouble) IsWithoutNode() bool {
	return t == NoNode || t == OtherCluster || t == CertificateRefused
}
