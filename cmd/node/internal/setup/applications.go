package setup

import (
	"errors"
	"fmt"
	"regexp"
	"slices"

	"holdfast/fsm"
)

// applicationName matches the valid values of --application, which are safe as a folder name, as an ACL user and in a
// key pattern.
var applicationName = regexp.MustCompile(`^[a-z][a-z0-9_-]{0,63}$`)

// applications lists the ACL users of all applications, beginning with the built-in one. Each has a folder for its
// agents.
func (p *plan) applications() []string { return append([]string{applicationUser}, p.Applications...) }

// setApplications adds names, the values of --application, to the plan. It drops an application if the operator has
// deleted both its password file in private/ and its user in the ACL file, whose users are inFile.
func (p *plan) setApplications(names []string, inFile *fsm.Users, v *vault) error {
	p.Applications = slices.DeleteFunc(p.Applications, func(name string) bool { return !v.has(passwordFile(name)) && inFile.Get(name) == nil })
	for _, name := range names {
		p.Applications = appendOnce(p.Applications, name)
	}
	for _, name := range p.Applications {
		switch {
		case !applicationName.MatchString(name):
			return errors.New("--application: want a name of lower-case letters, digits, - and _")
		case name == defaultUser, slices.Contains(fixedFolders, name), host{Name: name}.isAmong(p.Hosts):
			return fmt.Errorf("the application %s has the name of a host, or of another folder or ACL user", name)
		}
	}
	return nil
}

// IsConfined reports whether an application's ACL user is restricted to the keys and channels that begin with its name
// and a colon. That holds for the applications added with --application, but not for the built-in one.
func (p *plan) IsConfined(application string) bool {
	return slices.Contains(p.Applications, application)
}

// rightsOf returns the ACL rules for an application added with --application, which confine it to the keys and channels
// under its name. SCAN and RANDOMKEY are denied, because key patterns do not restrict them, and they would reveal other
// applications' session ids.
func rightsOf(application string) string {
	return fmt.Sprintf("~%s:* &%[1]s:* %s -scan -randomkey", application, applicationCommands)
}
