// Package member holds the rules that decide who belongs to a cluster. It uses neither Raft nor the network, and reads
// no clock: the packages membership, bootstrap and peerfilter gather the facts and carry out the result. Each file has
// one decision.
package member
