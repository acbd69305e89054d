package fsm

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
)

// RemovedPasswordsSetting is the internal setting that holds the RemovedPasswords. Backups contain it.
const RemovedPasswordsSetting = "removed-passwords"

// maxRemovedPasswords is how many removals the state remembers.
const maxRemovedPasswords = 1000

// RemovedPasswords lists the passwords that ACL users have lost and not been given again, so that an outdated file or
// setting cannot bring them back. It consists of one PasswordID for each, newest first, with spaces between them.
type RemovedPasswords string

// NoPassword takes the place of a password's hash for the rule nopass.
const NoPassword = ""

// PasswordID returns a short name for one password of one user. hash is the PasswordHash, or NoPassword.
func PasswordID(user, hash string) string {
	sum := sha256.Sum256([]byte(user + " " + hash))
	return hex.EncodeToString(sum[:8])
}

// PasswordIDs returns the PasswordID of each password that the user accepts.
func (u *User) PasswordIDs() (ids []string) {
	if u.NoPass {
		return []string{PasswordID(u.Name, NoPassword)}
	}
	for _, hash := range u.Passwords {
		ids = append(ids, PasswordID(u.Name, hash))
	}
	return ids
}

// Has reports whether the password with the given PasswordID was removed.
func (r RemovedPasswords) Has(id string) bool { return strings.Contains(string(r), id) }

// With returns the list as of a later state, which has the list later and the given users.
func (r RemovedPasswords) With(later RemovedPasswords, users *Users) RemovedPasswords {
	return r.updated(strings.Fields(string(later)), users.passwordsUnlike(new(Users)))
}

// after returns the list after a change of the users.
func (r RemovedPasswords) after(before, now *Users) RemovedPasswords {
	lost := before.passwordsUnlike(now)
	if before.Get("default") == nil && now.Get("default") != nil { // until it is stored, that user may need no password
		lost = append(lost, PasswordID("default", NoPassword))
	}
	return r.updated(lost, now.passwordsUnlike(before))
}

// updated returns the list with the ids of lost at its front, and without those of held.
func (r RemovedPasswords) updated(lost, held []string) RemovedPasswords {
	skipped := map[string]bool{}
	for _, id := range held {
		skipped[id] = true
	}
	var ids []string
	for _, id := range slices.Concat(lost, strings.Fields(string(r))) {
		if !skipped[id] && len(ids) < maxRemovedPasswords {
			ids = append(ids, id)
		}
		skipped[id] = true
	}
	return RemovedPasswords(strings.Join(ids, " "))
}

// passwordsUnlike returns the PasswordIDs of the users that other does not share with u.
func (u *Users) passwordsUnlike(other *Users) (ids []string) {
	for _, user := range u.list {
		if other.Get(user.Name) != user {
			ids = append(ids, user.PasswordIDs()...)
		}
	}
	return ids
}

// RemovedPasswords returns the passwords that were removed under VersionPasswords or later.
func (m *Machine) RemovedPasswords() RemovedPasswords {
	list, _ := m.Setting(RemovedPasswordsSetting)
	return RemovedPasswords(list)
}

// setUsers replaces the ACL users, and records the passwords that they lose.
func (tx *Tx) setUsers(users *Users) {
	if tx.since(VersionPasswords) {
		stored, _ := tx.m.settings.get(RemovedPasswordsSetting)
		if removed := RemovedPasswords(stored).after(tx.m.users.Load(), users); string(removed) != stored {
			tx.charge(len(removed)) // a transaction keeps each earlier list for its rollback
			tx.set(RemovedPasswordsSetting, string(removed))
		}
	}
	tx.m.users.set(&tx.m.rollback, users)
}

// ReplaceUsers replaces the ACL users of a state from which a new cluster is about to be bootstrapped. removed becomes
// its RemovedPasswords, together with the passwords that the replacement removes. The users of a running cluster change
// only through its log.
func (m *Machine) ReplaceUsers(users *Users, removed RemovedPasswords) {
	removed = removed.after(m.Users(), users)
	if removed != m.RemovedPasswords() {
		m.settings.set(RemovedPasswordsSetting, string(removed))
	}
	m.users.set(nil, users)
}
