package setup

import (
	"errors"
	"fmt"
	"regexp"
	"slices"

	"holdfast/fsm"
)

// applicationName is fit for a folder, an ACL user and a pattern of keys.
var applicationName = regexp.MustCompile(`^[a-z][a-z0-9_-]{0,63}$`)

// applications lists the ACL users that have a folder for agents.
func (p *plan) applications() []string { return append([]string{applicationUser}, p.Applications...) }

// setApplications adds those of --application, and drops one whose password and ACL user the operator has deleted.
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

// IsConfined reports whether an application has only the keys and channels under its name.
func (p *plan) IsConfined(application string) bool {
	return slices.Contains(p.Applications, application)
}

// rightsOf confines a further application to the keys and channels under its name. ACL patterns do not restrict SCAN and
// RANDOMKEY, which would show it the others' session ids.
func rightsOf(application string) string {
	return fmt.Sprintf("~%s:* &%[1]s:* %s -scan -randomkey", application, applicationCommands)
}
