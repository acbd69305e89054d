package status

// Position says which message to all nodes it is. The messages of one source have rising numbers, and every
// node receives them in this order. So a node can tell which ones another node has received, and leave out a
// message that is sent again.
type Position struct {
	Source string // "" if the sender has an older version
	Number uint64
}

// AgentProtocol is the version of the messages between agents and nodes. It is raised when agents learn to ask for
// something new. A node understands older agents, and tells newer ones that it is older.
const AgentProtocol = 4
