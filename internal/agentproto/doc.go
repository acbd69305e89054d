// Package agentproto specifies and encodes the protocol between an agent (package cluster/agent) and a node (resp/agent_*.go).
// It has no state and does no I/O.
//
// # Transport
//
// An agent connects to a node's client port, with or without TLS, and speaks RESP2. Each request is the command
//
//	AGENT <name> <message>
//
// whose message is one binary argument. The node answers in order, each request with one bulk string or one error reply. If PULSE has
// asked for keepalives, the node also sends a bare "\n" at intervals while a request runs. After AWAIT or LISTEN the connection is a
// stream: the node pushes each event as a bulk string, and an AGENT request that succeeds has no answer of its own. The agent pings a
// stream twice a second, with HELLO after AWAIT and with an empty LISTEN after LISTEN, so that both ends notice a dead connection.
//
// # Login
//
// An agent opens each connection with these steps, and then has the rights of the ACL user that it has logged in as:
//
//  1. PULSE. A node of protocol 1 answers with an error, which the agent ignores.
//  2. RESUME if the agent has a ticket. AUTH if it has none or the node does not know the ticket, unless no password is needed.
//  3. CLIENT SETNAME and OPEN, in one round trip.
//
// Only PULSE, PING and RESUME are allowed before the login. Anybody with a password can speak the protocol, so a node checks every
// command inside a message, and knows an agent only by the SHA-256 hash of the secret that the agent presents.
//
// # Messages
//
// Package wire encodes the fields. Below, a field is a uvarint unless it is marked as a length-prefixed string (s) or as one byte (b).
// "{x}" is a count followed by that many x, "x..." repeats x until the message ends, and "raw" is the whole message, without a length.
// Fields in brackets are optional; the named type says what their absence means.
//
//	Name       Request, from the agent                              Answer, from the node
//	PULSE      Keepalive: milliseconds, [host s, port, release s,   raw: the run id of the node's process
//	           [client s, [trouble s]]]
//	PING       Ping: microseconds, [refused, [trouble s]]           empty
//	RESUME     Resume: user s, secret s, ticket                     empty
//	OPEN       raw: "source#process" in a migration, else empty     Welcome
//	TICKET     Identity: secret s                                   Number: the ticket, or 0 if the node issues none
//	REGISTER   Identity                                             Number: the incarnation for request ids, never 0
//	RENEW      Identity                                             Renewed: incarnation, ticket; needs protocol 5
//	END        Identity                                             empty; the registration and the ticket are gone
//	READY      empty                                                empty if the agent may move to this node
//	TRIAL      Probe: only node b, padding s                        raw: the padding
//	WRITE      Write: secret s, again b, section                    WriteAnswer: {reply s}, [{outcome b}, [plan]]
//	READ       Read: local b, limit, {call}, [no-touch b...]        ReadAnswer: {reply s}, [{outcome b}, [index]]
//	TOUCH      {call}..., one list for each client's pipeline       Replies: {TouchAnswer s}
//	PUBLISH    Publish: secret s, first, {Publication}              Replies: {reply s}
//	RECEIVERS  fsm.Receivers s...; needs cluster version 9          Replies: {fsm.Receivers s}, with the counts
//	CALL       {call}, exactly one, [client s]                      raw: the command's reply
//	AWAIT      Await: secret s, incarnation                         a stream of Unblocked: client, reply s
//	LISTEN     Listen: resumes b, if so (milliseconds, {position}), a stream of Event
//	           {kind, name s, clients}, [by node b, filtered b,
//	           {is prefix b, name s, wanted b}, {Gap},
//	           [milliseconds subscribed]]
//	SETTLE     empty                                                empty, once all nodes have a change of users or settings
//	REPORT     Report: secret s, number, port, lines s, [Denial]    empty
//	CLIENTS    Identity                                             raw: lines of CLIENT LIST
//	MIGRATION  raw: the owner of a hold to give up, or empty        raw: the record of the migration
//
// An agent sends the last four as the command inside CALL. The shared parts are:
//
//	call      database b, {argument s}: see fsm.AppendCalls
//	section   incarnation, low-water mark, count, requests s: see fsm.AppendSection and fsm.AppendRequest
//	reply     a complete RESP reply, as the client gets it
//	outcome   an fsm.Fate
//	plan      see overlap.Plan.Encode
//	position  source s, number: see status.Position
//
// # Errors
//
// A command that fails has an error as its reply inside the answer. An error reply in place of the answer concerns the whole message:
//
//	ERR          The message is malformed, too large, over a quota, or unknown to this node. The node may close the connection.
//	NOAUTH       The connection is not logged in, or its login has turned out to be outdated.
//	CLUSTERDOWN  Nothing ran in this attempt. The agent may send the message again, here or at another node.
//	UNCERTAIN    The requests may have run. The agent may resend them only under the same ids.
//	FORGOTTEN    The registration or the ticket has expired or was revoked, and nothing ran in this attempt.
//	MISSED       The node has not retained all messages since the positions in LISTEN. See also MissedEverywhere.
//
// A decoder's error wraps wire.ErrMalformed. Decoded byte slices point into the message. Decoded calls, requests and subscriptions can
// take many times their encoded size, so a node first reserves what CallsMemory, PeekRead, WriteMemory or ListenMemory returns.
//
// # Extending the protocol
//
// Agents and nodes are upgraded separately, so each must work with older and newer releases of the other:
//
//  1. Never change, reorder or remove a field. Append a new one, which an older decoder ignores, and give its absence a meaning.
//     A message that ends in "raw" or "x..." cannot grow that way, and needs a new name.
//  2. An older node answers a new name with ERR, so the agent needs a fallback.
//  3. An older agent takes a new kind of Event for a malformed one, so a node may send it only to an agent that has asked for it.
//  4. Raise status.AgentProtocol if agents must know that a node behaves differently. Protocol 2 added PULSE, tickets, and losses and
//     refusals of single subscriptions, protocol 3 added outcomes, and from protocol 4 a refused request enters the log under its id.
//     Protocol 5 added RENEW, and to LISTEN the positions by node, their gaps and the filter of changed keys.
//  5. Add the new bytes to testdata/golden.txt, and keep the old ones. TestGoldenIsComplete fails for a message that has none.
package agentproto
