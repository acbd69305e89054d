// Package agent is the upstream half of the sidecar proxy. An agent holds no keys and is not a member of the cluster: it forwards its
// clients' commands to one node's client port, and fails over to another node without their noticing. Package resp serves its
// clients and has the node's side of the protocol, and package respconn reads and writes RESP.
//
// A write goes from writes.go into the outbox, which writes_send.go sends under request ids, so that resending is safe. Reads, touches
// and PUBLISH are batched in lanes.go. All of them travel on an ACL user's connections (pool.go). The loop in nodes.go finds a node,
// uses it and replaces it, and only watch.go decides to fail over.
//
//	conn*    connections to the node, with their greeting and login
//	user*    the ACL users that clients have logged in as
//	events*  the clients' subscriptions, which lose and repeat no message in a failover
package agent
