package resp

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"holdfast/cluster/status"
	"holdfast/fsm"
)

// A node's flag and the replicated state can both give a value to the password of the user "default", and to the
// parameters of overridableFlags. The replicated value is the one in force. These rules keep it from hiding a flag:
//
//  1. The cluster stores the givenValues with which each node has last started.
//  2. A node whose flag has changed since then commits the new value for all nodes. An unchanged flag commits nothing, so
//     a crash or a reboot undoes no later change.
//  3. A node without a record, which is new or has just been upgraded, cannot tell whether its flag is outdated. It only
//     gives its password to a cluster that stores no user "default" yet.
//  4. A flag that is not in force is reported by IgnoredSettings.
//
// TestPasswordRoutes in test/e2e guards this.

// givenValues has the values of a node's flags by parameter name. That of requirepass is a fsm.PasswordID.
type givenValues map[string]string

const requirePassParameter = "requirepass"

// overridableFlag is a parameter whose value from CONFIG SET overrides flags of the node.
type overridableFlag struct {
	parameter string
	flags     []string
	value     func(*Config) string // what the flags ask for, in the parameter's normal form
}

var overridableFlags = []overridableFlag{
	{"maxclients", []string{"max-clients"}, func(c *Config) string { return strconv.Itoa(c.MaxClients) }},
	{"timeout", []string{"idle-timeout"}, func(c *Config) string { return wholeSeconds(c.IdleTimeout) }},
	{"tcp-keepalive", []string{"keep-alive"}, func(c *Config) string { return wholeSeconds(c.KeepAlive) }},
	{"proto-max-bulk-len", []string{"max-bulk-bytes"}, func(c *Config) string { return strconv.FormatInt(c.MaxBulkBytes, 10) }},
	{"protected-mode", []string{"protected-mode"}, func(c *Config) string { return yesOrNo(c.ProtectedMode) }},
	{outputLimits, []string{"pubsub-hard-bytes", "pubsub-soft-bytes", "pubsub-soft-time"}, func(c *Config) string { return c.defaultOutput(c.PubSubSoftTime).String() }},
}

// givenFlags returns those of the parameter's flags that the operator has set.
func (o overridableFlag) givenFlags(c *Config) []string {
	return slices.DeleteFunc(slices.Clone(o.flags), func(flag string) bool { return !slices.Contains(c.Given, flag) })
}

// override returns the stored value of the parameter, if that differs from flags that the operator has set.
func (o overridableFlag) override(s *Server) (stored string, overrides bool) {
	stored, isStored := s.store.Setting(o.parameter)
	return stored, isStored && stored != o.value(&s.cfg) && len(o.givenFlags(&s.cfg)) > 0
}

func (c *Config) givenValues() givenValues {
	values := givenValues{}
	for _, o := range overridableFlags {
		if len(o.givenFlags(c)) > 0 {
			values[o.parameter] = o.value(c)
		}
	}
	if c.RequirePass != "" {
		values[requirePassParameter] = c.passwordID()
	}
	return values
}

// passwordID returns the fsm.PasswordID of Config.RequirePass.
func (c *Config) passwordID() string {
	return fsm.PasswordID("default", fsm.PasswordHash(c.RequirePass))
}

// recordSetting returns the name of the replicated setting with a node's givenValues.
func recordSetting(nodeID string) string { return "started-with:" + userDigest(nodeID) }

// recordOf returns the givenValues that a node has stored, or nil if the cluster has no record of it.
func (s *Server) recordOf(nodeID string) (values givenValues) {
	record, _ := s.store.Setting(recordSetting(nodeID))
	json.Unmarshal([]byte(record), &values) // a missing record leaves nil
	return values
}

// previousValues returns the givenValues of this node's previous start, until recordStart has replaced them.
func (s *Server) previousValues() givenValues { return s.recordOf(s.placement.self) }

// storeGivenValues commits the flags that have changed since this node's previous start, and then the record of this
// start. It returns when both are done, or the server stops.
func (s *Server) storeGivenValues() {
	committed := map[string]bool{} // parameters that are not committed again, so that a client's later change stays
	s.pursue(&s.givenStart, "the node's settings", func() (done bool, err error) {
		if _, err := s.store.LearnUsers(s.draining); err != nil {
			return false, err
		}
		for parameter, line := range s.changedFlags() {
			if committed[parameter] {
				continue
			}
			committed[parameter], err = s.commitFlag(parameter, line)
			if !committed[parameter] {
				return false, err
			}
		}
		err = s.recordStart()
		return err == nil, err
	})
	for _, ignored := range s.ignoredFlags() {
		s.log.Warn("the cluster overrides a setting", "reason", ignored)
	}
}

// changedFlags returns, by parameter, the commands that put this node's changed flags into effect.
func (s *Server) changedFlags() map[string]commandLine {
	changes, previous := map[string]commandLine{}, s.previousValues()
	if line := s.passwordChange(previous); line != nil {
		changes[requirePassParameter] = line
	}
	for _, o := range overridableFlags {
		value := o.value(&s.cfg)
		if stored, overrides := o.override(s); overrides && previous != nil && previous[o.parameter] != value {
			changes[o.parameter] = lineOf("CONFIG", "REPLACE", o.parameter, stored, value)
		}
	}
	return changes
}

// passwordChange returns the command that makes Config.RequirePass the password of the user "default", or nil if the
// user has to stay as it is. previous is nil without a record of the node's previous start.
func (s *Server) passwordChange(previous givenValues) commandLine {
	stored, own := s.store.Users().Get("default"), s.accounts.defaultUser
	switch {
	case s.cfg.RequirePass == "":
		if !s.cfg.EmptiesPassword || previous[requirePassParameter] == "" || stored == nil || stored.NoPass {
			return nil
		}
	case stored == nil:
		return s.replaceUser("", own)
	case previous == nil, previous[requirePassParameter] == s.cfg.passwordID(), hasPassword(stored, s.cfg.RequirePass):
		return nil
	}
	isRemoved := s.removedPasswords().Has(s.cfg.passwordID())
	isWithheld := len(stored.PasswordIDs()) == 0 // a restore has left the password out
	if isRemoved && (isWithheld || s.hasMissedRotation(stored, previous[requirePassParameter])) {
		return nil
	}
	changed := *stored
	changed.NoPass, changed.Passwords = own.NoPass, own.Passwords
	return s.replaceUser(stored.String(), &changed)
}

// hasMissedRotation reports whether this node was down while the others took its new password, which has been replaced
// since. An operator who goes back to a removed password differs from that: the node's previous password, whose
// fsm.PasswordID is given, is then still in force, or is the one that all nodes have started with.
func (s *Server) hasMissedRotation(stored *fsm.User, previous string) bool {
	if stored.NoPass || slices.Contains(stored.PasswordIDs(), previous) {
		return false
	}
	return slices.ContainsFunc(s.node.Membership().Members, func(m status.Member) bool {
		theirs := s.recordOf(m.ID)[requirePassParameter]
		return theirs != "" && theirs != previous
	})
}

// replaceUser returns the command that stores a user whose present line in ACL LIST is old, or "" if it has none.
func (s *Server) replaceUser(old string, user *fsm.User) commandLine {
	if s.store.Status().Version >= fsm.VersionPasswords {
		return lineOf("ACL", "REPLACE", old, user.String())
	}
	if old == "" {
		return lineOf(slices.Concat([]string{"ACL", "SETUSER"}, strings.Fields(user.String())[1:])...)
	}
	if user.NoPass {
		return lineOf("ACL", "SETUSER", user.Name, "nopass")
	}
	return lineOf("ACL", "SETUSER", user.Name, "resetpass", "#"+user.Passwords[0])
}

// hasOwnPassword reports whether Config.RequirePass is set, and logs in as the user "default".
func (s *Server) hasOwnPassword() bool {
	user := s.accounts.user("default")
	return s.cfg.RequirePass != "" && user.Enabled && hasPassword(user, s.cfg.RequirePass)
}

func (s *Server) removedPasswords() fsm.RemovedPasswords {
	list, _ := s.store.Setting(fsm.RemovedPasswordsSetting)
	return fsm.RemovedPasswords(list)
}

// commitFlag replicates a command of changedFlags. It returns false without an error if another change has come first.
func (s *Server) commitFlag(parameter string, line commandLine) (committed bool, err error) {
	committed, err = s.commitOwn(line)
	if committed {
		s.auditSetting(parameter)
		s.node.Settle(s.draining) // the change holds even if some node is slow to apply it
	}
	return committed, err
}

// recordStart stores this node's givenValues, unless the cluster has them.
func (s *Server) recordStart() error {
	previous, values := s.previousValues(), s.cfg.givenValues()
	if previous != nil && maps.Equal(previous, values) {
		return nil
	}
	if previous[requirePassParameter] != "" && s.cfg.RequirePass == "" && !s.role.isOpen() {
		s.log.Warn(`requirepass is unset, but the cluster keeps its password; CONFIG SET requirepass "" removes it`)
	}
	record, _ := json.Marshal(values) // cannot fail for a map of strings
	_, err := s.commitOwn(lineOf("CONFIG", "SET", recordSetting(s.placement.self), string(record)))
	return err
}

// awaitOwnPassword delays the first logins while this node is committing its password, so that they are not checked
// against the previous one. A cluster that cannot commit in time keeps that password, and IgnoredSettings says so.
func (s *Server) awaitOwnPassword(ctx context.Context) error {
	if s.passwordChange(s.previousValues()) == nil {
		return nil
	}
	select {
	case <-s.givenStart.known:
	case <-ctx.Done():
		if node, ok := s.node.(replayingNode); ok && node.Replays() {
			return errLoading
		}
	}
	return nil
}

// ignoredFlags returns a sentence for each flag that the replicated state overrides. It returns none while the node
// knows only the state of its past.
func (s *Server) ignoredFlags() (ignored []string) {
	if !s.givenStart.stored.Load() && !s.accounts.known.Load() {
		return nil
	}
	if s.cfg.RequirePass != "" && !s.hasOwnPassword() {
		ignored = append(ignored, "--requirepass is not in effect: the cluster's ACL user default does not accept that password")
	}
	for _, o := range overridableFlags {
		if stored, overrides := o.override(s); overrides {
			flags := strings.Join(o.givenFlags(&s.cfg), " or --")
			ignored = append(ignored, fmt.Sprintf("--%s is not in effect: the cluster's parameter %s is %q", flags, o.parameter, stored))
		}
	}
	// No node commits its own maxmemory, because a rolling restart would impose it on nodes that have less memory.
	if stored, _ := s.store.Setting(fsm.MaxMemorySetting); stored != "" && stored != "0" && slices.Contains(s.cfg.Given, "maxmemory") {
		ignored = append(ignored, fmt.Sprintf("--maxmemory is not in effect until CONFIG SET maxmemory 0: the cluster's parameter is %s", stored))
	}
	return ignored
}
