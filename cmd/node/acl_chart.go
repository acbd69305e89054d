package main

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"holdfast/cluster"
	"holdfast/cluster/respconn"
	"holdfast/cluster/storage"
	"holdfast/cmd/node/internal/cli"
	"holdfast/fsm"
	"holdfast/internal/atomicfile"
	"holdfast/internal/audit"
)

const (
	// chartHeader is the first line of the Helm chart's ACL file.
	chartHeader = "# The Helm chart writes this file.\n"

	// chartUsersFile is an empty file in a data directory. It marks that the node has no users of the chart to add, so that
	// no later start brings back one that the operator has revoked.
	chartUsersFile = "chart-users-added"
)

// chartUsers adds the Helm chart's ACL users to a cluster that is older than the chart's ACL file, as after an upgrade
// from release 0.6.0. ACL LOAD would do that too, but it deletes the users that the operator has made.
type chartUsers struct {
	missing []*fsm.User // the users that the cluster may lack; none unless this is the node's first start with the file
	marker  string      // the path of chartUsersFile
}

// chartUsers returns what the node has to add of inFile, the users of --acl-file. It must be called before the node is
// opened, because a node that starts without data gets its users from its cluster.
func (s *settings) chartUsers(inFile *fsm.Users) (chartUsers, error) {
	c := chartUsers{marker: filepath.Join(s.Dir, chartUsersFile)}
	if inFile == nil || !isChartFile(s.ACLFile) {
		return c, nil
	}
	if _, err := os.Stat(c.marker); err == nil {
		return c, nil
	}
	if cli.HoldsMember(s.Dir) {
		c.missing = inFile.All()
		return c, nil
	}
	if err := (storage.SystemFS{}).MkdirAll(s.Dir); err != nil {
		return c, err
	}
	return c, atomicfile.Write(c.marker, nil)
}

func isChartFile(path string) bool {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() { // a pipe can be read only once
		return false
	}
	text, err := os.ReadFile(path)
	return err == nil && strings.HasPrefix(string(text), chartHeader)
}

// addTo adds the missing users, and retries until the cluster has a leader or the node stops.
func (c chartUsers) addTo(node *cluster.Node, log *slog.Logger) {
	for len(c.missing) > 0 {
		if node.Ready() == nil {
			err := c.tryToAdd(node, log)
			if err == nil {
				return
			}
			log.Warn("add the chart's ACL users", "error", err)
		}
		select {
		case <-node.Done():
			return
		case <-time.After(time.Second):
		}
	}
}

func (c chartUsers) tryToAdd(node *cluster.Node, log *slog.Logger) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if _, err := node.CatchUp(ctx); err != nil {
		return err
	}
	for _, user := range c.missing {
		present := node.Users().Get(user.Name)
		rules := rulesToAdd(user, present)
		if rules == nil {
			continue
		}
		call := fsm.Call{Args: respconn.Args(append([]string{"ACL", "SETUSER", user.Name}, rules...)...)}
		replies, err := node.Write(ctx, []fsm.Request{{Calls: []fsm.Call{call}}}, math.MaxInt32)
		if err != nil {
			return err
		}
		if replies[0].IsError() {
			return fmt.Errorf("user %s: %q", user.Name, replies[0])
		}
		log.Info("added an ACL user's login from the chart", "user", user.Name, "existed", present != nil)
		audit.Write(log, audit.OfSetting(node.Status().NodeID, "acl|setuser", slog.String("name", user.Name)))
	}
	return atomicfile.Write(c.marker, nil)
}

// rulesToAdd returns the ACL rules that let the chart's user log in, or nil if none are needed. present is the cluster's
// user of that name, or nil. Such a user keeps its rights and its passwords, on which running clients may depend.
func rulesToAdd(user, present *fsm.User) (rules []string) {
	if present == nil {
		return strings.Fields(user.String())[2:]
	}
	for _, hash := range user.Passwords {
		if !present.NoPass && !slices.Contains(present.Passwords, hash) {
			rules = append(rules, "#"+hash)
		}
	}
	return rules
}
