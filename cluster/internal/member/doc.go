// Package member makes the decisions about who belongs to a cluster. It knows neither Raft nor the network, and reads no
// clock: package cluster gathers the facts, and carries out the result. Each file has one decision.
package member
