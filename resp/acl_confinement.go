package resp

import (
	"slices"
	"strings"

	"holdfast/fsm"
	"holdfast/internal/agentproto"
)

// isFiltered reports whether a command is a SCAN or KEYS whose reply the keyspace has to filter: see fsm.ConfiningRule.
func (l *login) isFiltered(r *row) bool {
	return l.user.Confined() && r.ListsKeys() && l.accounts.role.clusterVersion(l.store) >= fsm.VersionConfinement
}

// hidesChannel reports whether PUBSUB must not tell the connection of a channel or pattern.
func (l *login) hidesChannel(kind subscriptionKind, name string) bool {
	return l.user.Confined() && !l.user.SeesChannel(name, kind == toPattern)
}

// mayRedirectTo reports whether the connection may send its invalidations to another one. A confined user must not, if
// that is somebody else's, whose client would take them for its own.
func (l *login) mayRedirectTo(other *profile) bool {
	return !l.user.Confined() || other.currentInfo().user == l.user.Name
}

// confinedUser returns the subscriber's ACL user if that is confined, one without permissions if it is deleted, and
// otherwise nil. It looks the user up each time, so that a new confinement also applies to existing connections.
func (s *subscriber) confinedUser() *fsm.User {
	name := s.profile.currentInfo().user
	switch user := s.accounts.user(name); {
	case user == nil:
		return fsm.NewUser(name)
	case user.Confined():
		return user
	}
	return nil
}

// hidesEvent reports whether a message is a keyspace event of a key that the subscriber must not hear of.
func (s *subscriber) hidesEvent(m *recentMessage) bool {
	var key []byte
	switch {
	case strings.HasPrefix(m.channel, "__keyevent@") && !m.shed:
		key = m.payload
	case strings.HasPrefix(m.channel, "__keyspace@"):
		_, name, _ := strings.Cut(m.channel, "__:")
		key = []byte(name)
	default:
		return false
	}
	user := s.confinedUser()
	return user != nil && !user.SeesKey(key)
}

// visibleChanges returns the changed keys that a result of confinedUser may hear of, with their authors.
func visibleChanges(user *fsm.User, all agentproto.KeyChanges) (visible agentproto.KeyChanges) {
	if user == nil {
		return all
	}
	for i, key := range all.Keys {
		if !user.SeesKey([]byte(key)) {
			continue
		}
		visible.Keys = append(visible.Keys, key)
		if len(all.Authors) > 0 {
			visible.Authors = append(visible.Authors, all.Authors.At(i))
		}
	}
	return visible
}

// exposingCommands have no key or channel by which a user's patterns could restrict them, and yet show or change data.
// TestApplicationsAreConfined grants every other command that status would advise.
var exposingCommands = []string{
	"client|tracking", "fcall", "fcall_ro", "flushdb", "function|delete", "function|dump", "function|flush", "function|kill",
	"function|list", "function|load", "function|restore", "function|stats", "keys", "pubsub|channels", "pubsub|numsub",
	"pubsub|shardchannels", "pubsub|shardnumsub", "randomkey", "scan", "script|flush",
}

// exposesOthers reports whether granting a command could let a user who is limited to some keys reach other users' data.
func exposesOthers(user *fsm.User, r *row) bool {
	return !user.Selectors[0].AllKeys && slices.Contains(exposingCommands, r.full)
}
