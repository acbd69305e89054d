package session

// Group stands for a rule in the records of the index, which have no room for a prefix. 0 is that of records from before
// cluster version 4.
type Group uint16

const groupMask = 1<<10 - 1 // there are fewer policies than that

// assignGroups derives each rule's group from its prefix, so that it nearly always stays when other policies change.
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

// Census counts the keys of a group by what their values say. An unreadable value that has a user from an earlier one is
// among Sessions too.
type Census struct {
	Keys       int
	Sessions   int // with a user
	Users      int // distinct
	Anonymous  int
	Unreadable int // whose user the application has not named
	Foreign    int
}

// Plus returns the sum of two.
func (c Census) Plus(d Census) Census {
	return Census{c.Keys + d.Keys, c.Sessions + d.Sessions, c.Users + d.Users,
		c.Anonymous + d.Anonymous, c.Unreadable + d.Unreadable, c.Foreign + d.Foreign}
}

// count adds a record n times, except to Users.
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
