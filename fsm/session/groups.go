package session

// Group is a small number that identifies a rule in index records, which have no room for the rule's prefix. Records
// from before cluster version 4 have group 0.
type Group uint16

const groupMask = 1<<10 - 1 // the bits that a Group may use; enough for the maximum number of policies

// assignGroups gives each rule a distinct Group. It derives the number from a hash of the rule's prefix, so the number
// nearly always stays the same when other policies change.
func assignGroups(rules []*Rule) {
	taken := [groupMask + 1]bool{0: true}
	for _, rule := range rules {
		group := Group(HandleOf([]byte(rule.Prefix)) & groupMask)
		for tries := 0; taken[group] && tries < len(taken); tries++ {
			group = (group + 1) & groupMask
		}
		taken[group], rule.Group = true, group
	}
}

// Census counts the keys of one Group by what their values say. An unreadable value that keeps the user of an earlier
// value counts under both Unreadable and Sessions.
type Census struct {
	Keys       int
	Sessions   int // keys that have a user
	Users      int // distinct users
	Anonymous  int
	Unreadable int // unreadable values, except those whose user SESSION SETUSER has named
	Foreign    int
}

// Plus returns the field-by-field sum of c and d.
func (c Census) Plus(d Census) Census {
	return Census{c.Keys + d.Keys, c.Sessions + d.Sessions, c.Users + d.Users,
		c.Anonymous + d.Anonymous, c.Unreadable + d.Unreadable, c.Foreign + d.Foreign}
}

// count adds n, which is 1 or -1, to each counter that the record belongs to. It does not update Users.
func (c *Census) count(r Record, n int) {
	c.Keys += n
	if r.User != Nobody {
		c.Sessions += n
	}
	switch {
	case r.Has(Foreign):
		c.Foreign += n
	case r.Unreadable && !r.Named:
		c.Unreadable += n
	case r.User == Nobody:
		c.Anonymous += n
	}
}
