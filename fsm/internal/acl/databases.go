package acl

import (
	"errors"
	"slices"
	"strconv"
	"strings"
)

const errRuleDatabase ruleError = "The provided database ID is out of range"

// AllowsDatabase reports whether the selector applies in a database.
func (s *Selector) AllowsDatabase(db int) bool {
	return !s.LimitsDatabases || slices.Contains(s.Databases, db)
}

// LimitsDatabases reports whether one of the user's selectors is limited to some databases.
func (u *User) LimitsDatabases() bool {
	return slices.ContainsFunc(u.Selectors, func(s Selector) bool { return s.LimitsDatabases })
}

// InAllDatabases returns a copy of the user without its rules for databases.
func (u *User) InAllDatabases() *User {
	c := u.clone()
	for i := range c.Selectors {
		c.Selectors[i].LimitsDatabases, c.Selectors[i].Databases = false, nil
	}
	c.derive()
	return c
}

// DatabaseList returns the rule as ACL GETUSER shows it, which is "" for resetdbs.
func (s *Selector) DatabaseList() string {
	switch {
	case !s.LimitsDatabases:
		return "alldbs"
	case len(s.Databases) == 0:
		return ""
	}
	var numbers []string
	for _, db := range s.Databases {
		numbers = append(numbers, strconv.Itoa(db))
	}
	return "db=" + strings.Join(numbers, ",")
}

// isDatabaseRule reports whether a rule, in lower case, is one for setDatabases.
func isDatabaseRule(word string) bool {
	return word == "alldbs" || word == "resetdbs" || strings.HasPrefix(word, "db=")
}

// setDatabases applies the rule alldbs, resetdbs or db=N,N. As in Valkey 9.1, each replaces the earlier ones, and may name
// databases that do not exist.
func (s *Selector) setDatabases(word string) error {
	var databases []int
	if list, found := strings.CutPrefix(word, "db="); found {
		for number := range strings.SplitSeq(list, ",") {
			db, err := strconv.ParseInt(number, 10, 32)
			switch {
			case errors.Is(err, strconv.ErrSyntax):
				return ErrSyntax
			case err != nil, db < 0:
				return errRuleDatabase
			}
			databases = append(databases, int(db))
		}
	}
	slices.Sort(databases)
	s.LimitsDatabases, s.Databases = word != "alldbs", slices.Compact(databases)
	return nil
}
