package main

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"time"

	"holdfast/cluster"
	"holdfast/cmd/node/internal/cli"
	"holdfast/fsm"
	"holdfast/resp"
)

// firstUsers reads the ACL users that a new cluster starts with from --acl-file. It returns nil if the flag is unset or
// the file is missing. An invalid file is an error only on a node without data, because a node with data belongs to a
// cluster that already has its users.
func (s *settings) firstUsers(log *slog.Logger) (*fsm.Users, error) {
	if s.ACLFile == "" {
		return nil, nil
	}
	users, err := resp.ReadACLFile(s.ACLFile)
	switch {
	case err == nil:
		if len(users.All()) == 0 {
			log.Warn("the ACL file has no users", "file", s.ACLFile)
		}
		return users, nil
	case errors.Is(err, fs.ErrNotExist):
		log.Warn("the ACL file is missing, so no users are loaded from it", "file", s.ACLFile)
	case cli.HoldsNode(s.Dir):
		log.Warn("the ACL file cannot be read; the cluster keeps its users", "error", err)
	default:
		return nil, fmt.Errorf("acl-file: %w", err)
	}
	return nil, nil
}

// keepPassword returns the ACL file's users, minus an enabled "default" user with nopass if --requirepass is set. Most
// sample ACL files have such a line, and it would open the cluster to clients without a password.
func (s *settings) keepPassword(inFile *fsm.Users, log *slog.Logger) *fsm.Users {
	if inFile == nil || s.Requirepass == "" {
		return inFile
	}
	if user := inFile.Get("default"); user == nil || !user.Enabled || !user.NoPass {
		return inFile
	}
	log.Warn("the ACL file's default user has nopass although requirepass is set; a new cluster ignores that line, and ACL LOAD refuses the file",
		"file", s.ACLFile)
	var others []string
	for _, user := range inFile.All() {
		if user.Name != "default" {
			others = append(others, user.String())
		}
	}
	users, _ := fsm.ParseUsers(others) // cannot fail: ReadACLFile has parsed the same lines
	return users
}

// compareUsers waits until the node is ready, and warns if the cluster's ACL users differ from inFile, the users of
// --acl-file. It returns early if the node stops.
func (s *settings) compareUsers(node *cluster.Node, server *resp.Server, inFile *fsm.Users, log *slog.Logger) {
	for node.Ready() != nil {
		select {
		case <-node.Done():
			return
		case <-time.After(200 * time.Millisecond):
		}
	}
	if !server.SameUsers(inFile, node.Users()) {
		log.Warn("the ACL file differs from the cluster's users, which stay in force; ACL LOAD applies the file, and ACL SAVE overwrites it",
			"file", s.ACLFile)
	}
}
