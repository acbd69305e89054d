// Package setup tests holdfast init and its installer over the life of a cluster. Hosts are namespaces with real nodes and agents,
// and the scripts in testdata stand in for ssh, scp, sudo and systemd. Package release covers the real systemd.
package setup
