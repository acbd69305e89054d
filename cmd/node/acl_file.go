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

// firstUsers reads --acl-file, and returns nil if there is none to use. A faulty file stops only a node without data: any other
// belongs to a cluster that has its users.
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

// keepPassword returns the file's users without a default user that needs no password, if --requirepass gives it one. Such a line
// is in most sample files, and would open the cluster.
func (s *settings) keepPassword(inFile *fsm.Users, log *slog.Logger) *fsm.Users {
	if inFile == nil || s.Requirepass == "" {
		return inFile
	}
	if user := inFile.Get("default"); user == nil || !user.Enabled || !user.NoPass {
		return inFile
	}
	log.Warn("the ACL file's default user has nopass although requirepass is set; a new cluster ignores that line, but ACL LOAD applies it",
		"file", s.ACLFile)
	var others []string
	for _, user := range inFile.All() {
		if user.Name != "default" {
			others = append(others, user.String())
		}
	}
	users, _ := fsm.ParseUsers(others) // ReadACLFile has parsed the same lines
	return users
}

// compareUsers warns, once the node is ready, if the cluster's users are not those of the file. It returns early if the node ends.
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
