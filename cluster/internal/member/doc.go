// Package member makes the decisions about who belongs to a cluster. It knows neither Raft nor the network, and reads no
// clock: package cluster gathers the facts, and carries out the result.
//
//	formation.go  whether a new node joins a cluster, founds one or waits
//	witness.go    whether a peer's data directory is an old copy
//	refusal.go    which refusals of its peers a node obeys
//	absence.go    which absent members lose their vote or their place
//	scale.go      which members a count of replicas removes, and when that is safe
package member
