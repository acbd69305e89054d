package resp

import (
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"holdfast/fsm"
	"holdfast/internal/atomicfile"
	plain "holdfast/resp/text"
)

var errNoACLFile = fsm.NewError("ERR", "This Redis instance is not configured to use an ACL file. You may want to specify users via the ACL SETUSER command and then issue a CONFIG REWRITE (assuming you have a Redis configuration file set) in order to store users in the Redis configuration.")

// aclSave handles ACL SAVE by writing all users to Config.ACLFile. Nothing depends on the file, because the cluster
// stores and replicates the users anyway.
func aclSave(c *conn, _ [][]byte) (fsm.Reply, error) {
	path := c.server.cfg.ACLFile
	if path == "" {
		return nil, errNoACLFile
	}
	var lines strings.Builder
	for _, user := range c.server.accounts.users() {
		lines.WriteString(user.String() + "\n")
	}
	if err := atomicfile.Write(path, []byte(lines.String())); err != nil {
		c.server.log.Error("save the ACL file", "error", err)
		return nil, fsm.NewError("ERR", "There was an error trying to save the ACLs. Please check the server logs for more information")
	}
	return fsm.OK, nil
}

// aclLoad translates ACL LOAD into a request for the log, which replaces the users of the whole cluster by those in
// this node's ACL file. The user "default" stays unless the file names it.
func aclLoad(s *Server, _ [][]byte) ([]commandLine, error) {
	path := s.cfg.ACLFile
	if path == "" {
		return nil, errNoACLFile
	}
	users, err := readACLFile(path, s.table)
	if errors.As(err, new(*fs.PathError)) {
		return nil, fsm.NewError("ERR", fmt.Sprintf("Error loading ACLs, opening file '%s': %v", path, err))
	}
	if err != nil {
		return nil, fsm.NewError("ERR", err.Error()+". WARNING: ACL errors detected, no change to the previously active ACL rules was performed")
	}
	present, inFile := s.store.Users().Get("default"), users.Get("default")
	if s.undoesRequirePass(inFile) {
		return nil, errUndoesRequirePass
	}
	line := users.LoadCommand()
	if present != nil && inFile == nil && s.store.Status().Version < fsm.VersionPasswords { // the keyspace would delete the user
		line = append(line, []byte(present.String()))
	}
	return []commandLine{line}, nil
}

var errUndoesRequirePass = fsm.NewError("ERR", "the ACL file would replace requirepass by nopass or by a removed password: "+
	"correct or delete its line for the user default. No user was changed")

// undoesRequirePass reports whether the user "default" of an ACL file, which may be nil, would replace this node's
// requirepass by no password, or by one that has been removed. Sample files and those of an earlier ACL SAVE have such lines.
func (s *Server) undoesRequirePass(inFile *fsm.User) bool {
	if !s.hasOwnPassword() || inFile == nil || !inFile.Enabled {
		return false
	}
	return inFile.NoPass || slices.ContainsFunc(inFile.PasswordIDs(), s.removedPasswords().Has)
}

// ReadACLFile reads users in the format of Redis's aclfile. An error names the line but does not quote it, since any wrong word may
// be a password.
func ReadACLFile(path string) (*fsm.Users, error) { return readACLFile(path, newTable()) }

func readACLFile(path string, commands fsm.CommandNames) (*fsm.Users, error) {
	data, err := plain.ReadFile(path)
	if err != nil {
		return nil, err
	}
	lines, err := plain.Lines(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	var users []string
	seen := map[string]bool{}
	for _, line := range slices.DeleteFunc(lines, plain.Line.IsComment) {
		user, err := parseACLLine(line, commands)
		if err == nil && seen[user.Name] {
			err = errors.New("duplicate user")
		}
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", path, line.Number, err)
		}
		users = append(users, user.String())
		seen[user.Name] = true
	}
	return fsm.ParseUsers(users)
}

var quotedRule = regexp.MustCompile(`^["'“„‘]`)

// savedUser parses a line that is exactly as ACL SAVE writes it, and returns nil for any other line. Such a line is
// parsed by its structure and not split into words, because its names and patterns may contain characters that would
// end a word or a selector.
func savedUser(line string, commands fsm.CommandNames) *fsm.User {
	user, err := fsm.ParseUser(line)
	if err != nil || user.String() != line {
		return nil
	}
	for _, selector := range user.Selectors {
		if _, _, err := fsm.NewUser(user.Name).With(selector.Commands, commands); err != nil {
			return nil
		}
	}
	return user
}

func parseACLLine(line plain.Line, commands fsm.CommandNames) (*fsm.User, error) {
	if user := savedUser(line.Text, commands); user != nil {
		return user, nil
	}
	words := strings.Fields(line.Text)
	if len(words) < 2 || !strings.EqualFold(words[0], "user") {
		return nil, errors.New("line should start with user keyword followed by the username")
	}
	for i, word := range words {
		switch password, is := strings.CutPrefix(word, ">"); {
		case word == "#":
			return nil, errors.New("a comment needs a line of its own")
		case i > 1 && quotedRule.MatchString(word):
			return nil, errors.New("an ACL file has no quotes around a rule: remove them")
		case !is:
			// Check only clear-text passwords for typing mistakes. ACL SAVE writes no such passwords, but may write any
			// bytes in names and patterns.
		case i == 1:
			return nil, errors.New("the username is missing")
		case strings.IndexAny(password, `"'“„‘`) == 0 && strings.ContainsAny(password[1:], `"'“”‘’`):
			return nil, errors.New("quotes would be part of the password: remove them, or give its SHA-256 as #HASH")
		case line.Check() != nil:
			return nil, line.Check()
		}
	}
	rules, bad := fsm.MergeSelectors(words[2:])
	if bad != "" {
		return nil, errors.New("unmatched parenthesis")
	}
	user, bad, err := fsm.NewUser(words[1]).With(rules, commands)
	if err != nil {
		return nil, fmt.Errorf("rule %d: %w", slices.Index(rules, bad)+1, err)
	}
	return user, nil
}

// SameUsers reports whether two sets of users mean the same at this node, where a missing user "default" stands for the one in force.
func (s *Server) SameUsers(a, b *fsm.Users) bool {
	differs := func(u *fsm.User) bool { return s.userDiffers(a, b, u.Name) }
	return !slices.ContainsFunc(a.All(), differs) && !slices.ContainsFunc(b.All(), differs)
}

// userDiffers reports whether one of two sets lacks the named user, or has it with other rules or passwords.
func (s *Server) userDiffers(a, b *fsm.Users, name string) bool {
	inA, inB := s.userIn(a, name), s.userIn(b, name)
	return inA == nil || inB == nil || inA.String() != inB.String()
}

// userIn returns the named user of a set, or nil. A set without the user "default" gets the one in force.
func (s *Server) userIn(users *fsm.Users, name string) *fsm.User {
	if user := users.Get(name); user != nil || name != "default" {
		return user
	}
	return s.accounts.user(name)
}
