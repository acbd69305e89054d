package setup

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"holdfast/cmd/node/internal/typed"
)

// report is what a run has done to the folders. The template of that name derives the operator's steps from it.
type report struct {
	IsNew, IsRestore bool
	Changed          []string // the folders that have to reach their hosts
	created          []string // those of them that are new
	Dropped          []string // the ids of nodes
	Unmerged         []string // edited files that have another version beside them
	Changes          []*change
	Warnings         []string
	Expiry           time.Time // of the first certificate to expire

	affected map[string][]string // by folder, the names of the files and settings that its host has in another version
}

func (r *report) warn(format string, args ...any) {
	r.Warnings = appendOnce(r.Warnings, fmt.Sprintf(format, args...))
}

func appendOnce(list []string, item string) []string {
	if slices.Contains(list, item) {
		return list
	}
	return append(list, item)
}

// HasChanged reports whether a folder has to reach its hosts.
func (r *report) HasChanged(folder string) bool { return slices.Contains(r.Changed, folder) }

// Affects reports whether a file or a setting changes for any host that is already set up.
func (r *report) Affects(name string) bool {
	for _, names := range r.affected {
		if slices.Contains(names, name) {
			return true
		}
	}
	return false
}

func (d *deployment) hostsWhere(holds func(id string) bool) []host {
	return slices.DeleteFunc(slices.Clone(d.Hosts), func(h host) bool { return !holds(h.ID()) })
}

func (r *report) isCreated(folder string) bool { return slices.Contains(r.created, folder) }

// Added lists the new hosts.
func (d *deployment) Added() []host { return d.hostsWhere(d.isCreated) }

// ToInstall lists the hosts whose folders have changed, or all in a restore.
func (d *deployment) ToInstall() []host {
	return d.hostsWhere(func(id string) bool { return d.IsRestore || d.HasChanged(id) })
}

// ToRestart lists the hosts with a change that a node reads only at its start. A member learns of the others without join.
func (d *deployment) ToRestart() []host {
	needsRestart := func(name string) bool {
		return slices.Contains([]string{s3KeysFile, "announce", "requirepass"}, name) || slices.Contains(backupSettings, name)
	}
	return d.hostsWhere(func(id string) bool { return !d.IsRestore && slices.ContainsFunc(d.affected[id], needsRestart) })
}

// Agents returns the paths, by name, of the applications' folders that are new, or of those that have changed. A new
// issuer counts for all, because an agent that has missed its CA would be locked out.
func (d *deployment) Agents(isCreated bool) map[string]string {
	paths := map[string]string{}
	for _, name := range d.applications() {
		if (d.HasChanged(name) || d.Affects("issuer")) && d.isCreated(name) == isCreated {
			paths[name] = d.Path(name)
		}
	}
	return paths
}

// Contact is the node for the operator's commands. It is the oldest, so it runs already.
func (d *deployment) Contact() host { return d.Hosts[0] }

// NewPasswords lists the users whose clients get another password.
func (d *deployment) NewPasswords() []string {
	return slices.DeleteFunc(d.applications(), func(user string) bool { return !d.Affects(passwordFile(user)) })
}

// Password returns a command that prints a user's password.
func (d *deployment) Password(user string) string {
	return `tr -d '\r\n' < ` + d.Path(filepath.Join(vaultFolder, passwordFile(user)))
}

// RedisCLI returns the beginning of a command line, without the password.
func (d *deployment) RedisCLI(user string) string {
	ca := d.Path(filepath.Join(operatorFolder, caCertFile))
	return fmt.Sprintf("redis-cli -e -h %s -p %d --user %s --tls --cacert %s", d.Contact().Name, d.Contact().Port, user, ca)
}

// As is RedisCLI with the user's password.
func (d *deployment) As(user string) string {
	return fmt.Sprintf("REDISCLI_AUTH=$(%s) %s", d.Password(user), d.RedisCLI(user))
}

// Path returns a path below --out as a word for a shell.
func (d *deployment) Path(below string) string {
	path := filepath.Join(d.Out, below)
	if !filepath.IsAbs(path) && (path[0] == '-' || strings.Contains(path, ":")) { // scp would take it for a flag or a host
		path = "./" + path
	}
	return typed.ShellWord(path)
}
