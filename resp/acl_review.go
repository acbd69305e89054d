package resp

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"sync"

	"holdfast/fsm"
)

// UserReview compares a node's ACL file with the cluster's users, and names the users with unsafe rules of earlier
// releases. Its fields are those of health.ACLReview.
type UserReview struct {
	FileError     string
	FileMissing   bool
	Differ        []string
	OnlyInCluster []string
	OpensDefault  bool

	Unconfined []string
	Flushers   []string
}

// reviewCache keeps the last UserReview until the users or the ACL file change, because the console asks for the health
// twice a second.
type reviewCache struct {
	mu     sync.Mutex
	users  *fsm.Users
	file   fs.FileInfo // nil without a file
	review UserReview
}

// ReviewUsers returns the UserReview of this node. The caller must not modify it.
func (s *Server) ReviewUsers() UserReview {
	users := s.store.Users()
	file, err := os.Stat(s.cfg.ACLFile)
	if err != nil || !file.Mode().IsRegular() { // a pipe can be read only once
		file = nil
	}
	c := &s.reviewed
	c.mu.Lock()
	defer c.mu.Unlock()
	if users == c.users && isUnchanged(file, c.file) && c.review.FileError == "" {
		return c.review
	}
	c.users, c.file, c.review = users, file, UserReview{}
	c.review.FileMissing = s.cfg.ACLFile != "" && errors.Is(err, fs.ErrNotExist)
	if file != nil {
		s.reviewFile(&c.review, users)
	}
	c.review.Unconfined = namesOf(users.All(), s.isUnconfinedApplication)
	c.review.Flushers = namesOf(users.All(), s.flushesEverywhere)
	return c.review
}

func isUnchanged(a, b fs.FileInfo) bool {
	if a == nil || b == nil {
		return a == b
	}
	return os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}

func (s *Server) reviewFile(r *UserReview, users *fsm.Users) {
	inFile, err := readACLFile(s.cfg.ACLFile, s.table)
	if err != nil {
		r.FileError = err.Error()
		return
	}
	isOpen := func(u *fsm.User) bool { return u.Enabled && u.NoPass }
	differs := func(name string) bool { return s.userDiffers(inFile, users, name) }
	r.OpensDefault = isOpen(s.userIn(inFile, "default")) && !isOpen(s.userIn(users, "default"))
	// A new cluster with requirepass ignores the usual line of sample files, "user default on nopass", on purpose.
	r.Differ = namesOf(inFile.All(), func(u *fsm.User) bool { return differs(u.Name) && !(u.Name == "default" && r.OpensDefault) })
	r.OnlyInCluster = namesOf(users.All(), func(u *fsm.User) bool { return inFile.Get(u.Name) == nil && differs(u.Name) })
}

// namesOf returns the quoted names of the first few users that match, followed by a count of any others.
func namesOf(users []*fsm.User, matches func(*fsm.User) bool) (names []string) {
	const maxNames, maxNameBytes = 5, 100
	count := 0
	for _, user := range users {
		if !matches(user) {
			continue
		}
		count++
		if count <= maxNames {
			names = append(names, strconv.Quote(truncated(user.Name, maxNameBytes)))
		}
	}
	if count > maxNames {
		names = append(names, fmt.Sprintf("and %d more", count-maxNames))
	}
	return names
}

// isUnconfinedApplication recognizes the users that "holdfast init --application" made in releases without
// fsm.ConfiningRule, by their key pattern, which is their name and a colon.
func (s *Server) isUnconfinedApplication(u *fsm.User) bool {
	isOwn := func(k fsm.KeyPattern) bool { return k.Pattern == u.Name+":*" }
	return slices.ContainsFunc(u.Selectors[0].Keys, isOwn) && !u.Confined() && s.mayRun(u, "CLIENT", "TRACKING", "ON") && !s.mayRun(u, "FLUSHALL")
}

// flushesEverywhere recognizes the grant +flushdb, which earlier releases advised for Laravel, in a user who is not trusted
// with FLUSHALL.
func (s *Server) flushesEverywhere(u *fsm.User) bool {
	grants := func(rules fsm.Selector) bool {
		return !rules.LimitsDatabases && slices.Contains(rules.Commands, "+flushdb")
	}
	return slices.ContainsFunc(u.Selectors, grants) && s.mayRun(u, "FLUSHDB") && !s.mayRun(u, "FLUSHALL")
}

func (s *Server) mayRun(u *fsm.User, words ...string) bool {
	var args [][]byte
	for _, word := range words {
		args = append(args, []byte(word))
	}
	r, err := s.table.lookup(args)
	return err == nil && u.Enabled && u.Check(&r.Command, args) == nil
}
