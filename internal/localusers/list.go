// Package localusers decides which accounts of this host may use a listener without a credential. It parses the
// setting local-users, resolves its names, and asks the kernel which account owns the other end of a connection.
package localusers

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// The words that the setting local-users accepts in place of accounts.
const (
	All  = "all"  // every account of this host
	None = "none" // nobody besides root and the server's own account
)

// List is a value of the setting local-users. Each entry is the name or number of an account, or that of a group behind
// "@". All and None stand alone. An empty List admits the same accounts as None, but says that nobody has chosen.
type List []string

// Parse joins values, whose entries are separated by commas or blanks, into a List without duplicates. None beside other
// entries names nobody, so that a line can always be added to a settings file. Parse checks only the syntax: see
// List.Check.
func Parse(values ...string) (List, error) {
	var list List
	for entry := range strings.FieldsSeq(strings.ReplaceAll(strings.Join(values, " "), ",", " ")) {
		if slices.Contains(list, entry) {
			continue
		}
		if !isValid(entry) {
			return nil, fmt.Errorf("%q is not an account: want names, numbers or @GROUP with commas between them, or all, or none", entry)
		}
		list = append(list, entry)
	}
	switch {
	case list.AdmitsAll():
		return List{All}, nil
	case len(list) > 1:
		return list.entries(), nil
	}
	return list, nil
}

// isValid reports whether an entry could name an account or a group. Names from a directory service may contain
// "@" and "\".
func isValid(entry string) bool {
	name := strings.TrimPrefix(entry, "@")
	if strings.Trim(name, "0123456789") == "" {
		_, isNumber := parseID(name)
		return isNumber
	}
	return name[0] != '-' && !strings.ContainsAny(name, `:/="'*`) && !strings.ContainsFunc(name, unicode.IsControl)
}

// parseID parses a uid or a gid. The highest 32-bit number is the kernel's "no id".
func parseID(text string) (id uint32, ok bool) {
	n, err := strconv.ParseUint(text, 10, 32)
	return uint32(n), err == nil && n != 1<<32-1
}

// String returns the list in the form that Parse reads.
func (l List) String() string { return strings.Join(l, ",") }

// AdmitsAll reports whether the list admits every account.
func (l List) AdmitsAll() bool { return slices.Contains(l, All) }

// With returns a list that admits one more entry.
func (l List) With(entry string) List {
	switch {
	case entry == All:
		return List{All}
	case l.AdmitsAll(), slices.Contains(l, entry):
		return l
	}
	return append(l.entries(), entry)
}

// entries returns a copy of the list without All and None.
func (l List) entries() List {
	return slices.DeleteFunc(slices.Clone(l), func(entry string) bool { return entry == All || entry == None })
}

// Check returns an error for each name in the list that this host does not know. A number needs no account.
func (l List) Check() error { return ids{unresolved: l.entries()}.resolve(system{}).err }

// ids holds the numbers of a List's accounts and groups.
type ids struct {
	users, groups []uint32
	unresolved    List  // the entries whose numbers are not known
	err           error // why they are not
}

// resolve returns a copy of known in which the unresolved entries have been looked up.
func (known ids) resolve(d directory) ids {
	found := ids{users: slices.Clone(known.users), groups: slices.Clone(known.groups)}
	for _, entry := range known.unresolved {
		lookup, into := d.user, &found.users
		name, isGroup := strings.CutPrefix(entry, "@")
		if isGroup {
			lookup, into = d.group, &found.groups
		}
		id, err := lookup(name)
		if err != nil {
			found.unresolved = append(found.unresolved, entry)
			found.err = errors.Join(found.err, fmt.Errorf("%s: %w", entry, err))
			continue
		}
		*into = append(*into, id)
	}
	return found
}

// hasGroup reports whether one of the gids is in the list.
func (known ids) hasGroup(gids []uint32) bool {
	return slices.ContainsFunc(gids, func(gid uint32) bool { return slices.Contains(known.groups, gid) })
}
