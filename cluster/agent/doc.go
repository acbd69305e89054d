// Package agent is the upstream half of the sidecar proxy. An agent holds no keys and is not a member of the cluster:
// it forwards its clients' commands to one node's client port, and fails over to another node without their noticing.
// Package resp serves the agent's clients and has the node's side of the protocol, and package agentproto specifies the
// messages.
//
// Each ACL user that clients log in as is a User, with its own connections (pool.go). Writes pass through the user's
// outbox, which gives them request ids so that resending is safe. Reads, touches (writes that only extend a TTL) and
// PUBLISH are batched in batcher.go. All users share one node at a time, and only the monitor (monitor.go) decides to
// fail over.
//
// Begin with the comments of these types:
//
//	nodes     failover: detecting a failed node, finding the next, and what happens to in-flight requests
//	writes    the write path, with registration and resending
//	listener  subscriptions, which neither lose nor repeat a message in a failover
//	move      moving to a nearer or faster node
package agent
