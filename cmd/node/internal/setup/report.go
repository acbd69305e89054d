package setup

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"holdfast/cmd/node/internal/flagvalue"
)

// report records what a run of init has done to the folders. The template "report" derives the operator's next steps
// from it.
type report struct {
	IsNew, IsRestore bool
	IsRelocated      bool     // at most half of the previous hosts remain
	Deferred         []string // the changed folders that their hosts do not need yet
	extended         []string // the folders whose certificates were reissued only to name further hosts
	needsLists       bool     // all hosts need the present list of hosts
	LockOut          *lockOut // nil without --lock-out
	Changed          []string // the folders that have to be copied to their hosts
	created          []string // the folders that this run has created
	Dropped          []string // ids of the nodes that this run has removed
	Unmerged         []string // paths of edited files that have a generated version beside them, as NAME.new
	reedited         []string // paths of the files whose edits by the operator have changed since the last run
	Changes          []*change
	Warnings         []string
	Expiry           time.Time // the earliest expiry among the nodes' certificates

	affected map[string][]string // names of the files and settings that change on already installed hosts, by folder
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

// HasChanged reports whether a folder has changed, and so has to be copied to its hosts.
func (r *report) HasChanged(folder string) bool { return slices.Contains(r.Changed, folder) }

// Affects reports whether the file or setting with this name changes for any host that is already set up.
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

// Added lists the hosts whose folders this run has created.
func (d *deployment) Added() []host { return d.hostsWhere(d.isCreated) }

// ToInstall lists the hosts that need their folders now, or all hosts if the run prepares a restore.
func (d *deployment) ToInstall() []host {
	return d.hostsWhere(func(id string) bool { return d.IsRestore || d.isNeeded(id) })
}

// rereadVariable matches the S3 credentials among the names that valuesOf returns. A node reads them from their file,
// and the file's other variables from its environment.
var rereadVariable = regexp.MustCompile(`^variable AWS_(ACCESS_KEY_ID|SECRET_ACCESS_KEY|SESSION_TOKEN)$`)

// ToRestart lists the hosts with a changed setting that a node reads only at startup, or none if the run prepares a
// restore. A change of the setting join does not count, because a member learns of the other members through the
// cluster.
func (d *deployment) ToRestart() []host {
	needsRestart := func(name string) bool {
		return strings.HasPrefix(name, "variable ") && !rereadVariable.MatchString(name) ||
			name == "announce" || name == "requirepass" || slices.Contains(backupSettings, name)
	}
	hosts := d.hostsWhere(func(id string) bool { return !d.IsRestore && slices.ContainsFunc(d.affected[id], needsRestart) })
	if d.LockOut != nil {
		return without(hosts, without(d.NewNodes(), d.LockOut.MayRun))
	}
	return hosts
}

// agentFolder is an application's folder that has to be installed.
type agentFolder struct {
	Path string // quoted for a shell
	// NeedsAccounts says that the installer needs the application's accounts, because the hosts are new or have relied on a
	// socket's group. Other hosts keep theirs.
	NeedsAccounts bool
}

// Agents returns the applications' folders that have to be installed, by application. With isCreated it returns the new
// folders, and otherwise the changed ones. A new certificate issuer counts as a change of every folder, because an agent
// that has missed the new CA would be locked out.
func (d *deployment) Agents(isCreated bool) map[string]agentFolder {
	folders := map[string]agentFolder{}
	for _, name := range d.applications() {
		if (d.isNeeded(name) || d.Affects("issuer")) && d.isCreated(name) == isCreated {
			isFirst := isCreated || slices.Contains(d.Moved(), name)
			folders[name] = agentFolder{d.Path(name), isFirst && d.SocketGroups[name] == ""}
		}
	}
	return folders
}

// Contact returns the node that the commands in the report connect to. It is the oldest host, so it is already running.
func (d *deployment) Contact() host {
	if d.LockOut != nil && !d.IsRestore {
		return d.LockOut.Remaining[0]
	}
	return d.Hosts[0]
}

// installation is the data of the template "nodes".
type installation struct {
	*deployment
	On []host
}

// On returns the data with which the template "nodes" installs the folders of some hosts.
func (d *deployment) On(hosts []host) installation { return installation{d, hosts} }

// Rotated lists the ACL users that lose a password in this run.
func (d *deployment) Rotated() (users []string) {
	for _, user := range append(d.applications(), monitoringUser, operatorUser) {
		if d.Affects(passwordFile(user)) {
			users = append(users, user)
		}
	}
	if d.Affects("requirepass") {
		users = append(users, defaultUser)
	}
	return users
}

// Kills returns a shell command for each host, which closes the connections of some ACL users at its node.
func (d *deployment) Kills(hosts []host, users []string) (commands []string) {
	var words []string
	for _, user := range users {
		words = append(words, flagvalue.ShellWord(user))
	}
	for _, h := range hosts {
		commands = append(commands, fmt.Sprintf(`for user in %s; do REDISCLI_AUTH=$(%s) %s CLIENT KILL USER "$user"; done`,
			strings.Join(words, " "), d.Password(operatorUser), d.redisCLI(h, operatorUser)))
	}
	return commands
}

// Moved lists the applications whose installed agents get another address or group.
func (d *deployment) Moved() []string {
	return slices.DeleteFunc(d.applications(), func(name string) bool { return !slices.Contains(d.affected[name], "unix-socket-group") })
}

// NewPasswords lists the applications' ACL users whose passwords change in this run.
func (d *deployment) NewPasswords() []string {
	return slices.DeleteFunc(d.applications(), func(user string) bool { return !d.Affects(passwordFile(user)) })
}

// Password returns a shell command that prints an ACL user's password.
func (d *deployment) Password(user string) string {
	return `tr -d '\r\n' < ` + d.Path(filepath.Join(vaultFolder, passwordFile(user)))
}

// RedisCLI returns the beginning of a redis-cli command line that connects to the cluster as user, without the
// password.
func (d *deployment) RedisCLI(user string) string { return d.redisCLI(d.Contact(), user) }

func (d *deployment) redisCLI(h host, user string) string {
	ca := d.Path(filepath.Join(operatorFolder, caCertFile))
	return fmt.Sprintf("redis-cli -e -h %s -p %d --user %s --tls --cacert %s", h.Name, h.Port, user, ca)
}

// As returns the beginning of a redis-cli command line like RedisCLI, but with the user's password supplied through
// REDISCLI_AUTH.
func (d *deployment) As(user string) string {
	return fmt.Sprintf("REDISCLI_AUTH=$(%s) %s", d.Password(user), d.RedisCLI(user))
}

// Path returns the path of a file or folder below --out, quoted for a shell.
func (d *deployment) Path(below string) string {
	path := filepath.Join(d.Out, below)
	if !filepath.IsAbs(path) && (path[0] == '-' || strings.Contains(path, ":")) {
		// scp would mistake a relative path that begins with "-" for a flag, and one that contains ":" for a remote
		// path.
		path = "./" + path
	}
	return flagvalue.ShellWord(path)
}
