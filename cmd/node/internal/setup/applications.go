package setup

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"holdfast/cmd/node/internal/precheck"
	"holdfast/fsm"
	"holdfast/resp"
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
	p.Applications = slices.DeleteFunc(p.Applications, func(name string) bool { return v.lacksUser(name, inFile) })
	maps.DeleteFunc(p.SocketGroups, func(name, _ string) bool { return !slices.Contains(p.applications(), name) })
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

// lacksUser reports whether an ACL user has neither a password file in private/ nor a line in the ACL file.
func (v *vault) lacksUser(name string, inFile *fsm.Users) bool {
	return !v.has(passwordFile(name)) && inFile.Get(name) == nil
}

// agentSocket lies in the directory that the agent's systemd unit provides.
const agentSocket = "/run/holdfast-agent/agent.sock"

// groupName matches a group's name or id that needs no quotes in a settings file or a systemd unit.
var groupName = regexp.MustCompile(`^\w[\w.-]{0,31}$`)

// setSocketGroup applies --socket-group to the named applications, or to the built-in one if there are none.
func (p *plan) setSocketGroup(names []string, group string) error {
	if group != "" && !groupName.MatchString(group) {
		return errors.New("--socket-group: want the name or the id of a group on the application's hosts")
	}
	if group == precheck.PackagedUser {
		return errors.New("--socket-group: that group can read the secrets in " + etc + ", so create another one")
	}
	if len(names) == 0 {
		names = []string{applicationUser}
	}
	for _, name := range names {
		p.SocketGroups[name] = group
	}
	return nil
}

// URL returns the address at which an application reaches its agent.
func (p *plan) URL(application string) string {
	if p.SocketGroups[application] != "" {
		return "unix://" + agentSocket
	}
	return "redis://127.0.0.1:6379"
}

// IsConfined reports whether an application's ACL user is restricted to the keys and channels that begin with its name
// and a colon. That holds for the applications added with --application, but not for the built-in one.
func (p *plan) IsConfined(application string) bool {
	return slices.Contains(p.Applications, application)
}

// rightsOf returns the ACL rules for an application added with --application, which confine it to the keys and channels
// under its name. The SCAN that it gets from fsm.ConfiningRule is filtered, so the plain one is denied, as is RANDOMKEY.
func rightsOf(application string) string {
	return confine(fmt.Sprintf("~%s:* &%[1]s:* %s %s -scan -randomkey", application, basicCommands, libraryCommands))
}

// sharedCommands denies the commands that show or change the functions and scripts of all applications.
var sharedCommands = []string{"-function", "-fcall", "-fcall_ro", "-script|flush"}

// confiningSelectors confine a user, and let a client of RESP2 hear the invalidations of its cache.
const confiningSelectors = "(" + fsm.ConfiningRule + ") (&__redis__:invalidate +subscribe)"

// confine adds to an application's rules, or its line in users.acl, what release 0.4.0 did not write. The denials directly
// follow +@all, so that the operator's own grants, which come later, still win.
func confine(rules string) string {
	words := strings.Fields(rules)
	if i := slices.Index(words, "+@all"); i >= 0 {
		missing := slices.DeleteFunc(slices.Clone(sharedCommands), func(rule string) bool { return slices.Contains(words, rule) })
		words = slices.Insert(words, i+1, missing...)
	}
	return strings.Join(append(words, confiningSelectors), " ")
}

// needsConfining reports whether an application's user lacks fsm.ConfiningRule.
func needsConfining(u *fsm.User) bool {
	return !slices.ContainsFunc(u.Selectors, func(s fsm.Selector) bool { return s.Confines() })
}

// reviewApplications warns of applications that are disabled, or that still have the rules of release 0.4.0.
func (d *deployment) reviewApplications() {
	inFile, err := resp.ReadACLFile(d.vault.path(usersFile))
	for _, name := range d.applications() {
		if err == nil && inFile.Get(name) != nil && !inFile.Get(name).Enabled {
			d.warn("the user %s is off in %s, so its agents cannot log in", name, d.vault.path(usersFile))
		}
	}
	for _, name := range d.Applications {
		if err == nil && inFile.Get(name) != nil && needsConfining(inFile.Get(name)) {
			d.warn("the application %s can learn the others' session ids; give --application %[1]s again to tighten its rules", name)
		}
	}
}
