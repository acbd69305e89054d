package install

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"holdfast/cmd/node/internal/precheck"
	"holdfast/internal/atomicfile"
)

// RestartNode and RestartAgent are the shell commands with which an operator restarts a service on its host.
const (
	RestartNode  = "sudo holdfast may-stop --config " + etc + "/holdfast.conf --wait 5m && sudo systemctl restart holdfast"
	RestartAgent = "sudo systemctl restart holdfast-agent"
)

// service describes the systemd service of a node or an agent. Its constants must match the unit files in
// scripts/packaging.
type service struct {
	name, restart                   string
	arguments                       []string
	settingsFile, envFile, manifest string
	nameSetting                     string // name of the setting that holds the node's id or the agent's ACL user, like Manifest.Name

	unit     precheck.Unit // the unit's properties on this host, including drop-ins
	uid, gid int
}

var (
	nodeService = service{name: "holdfast", restart: RestartNode, arguments: []string{"serve", "--config", etc + "/holdfast.conf"},
		settingsFile: "holdfast.conf", envFile: "s3.env", manifest: NodeManifest, nameSetting: "id"}
	agentService = service{name: "holdfast-agent", restart: RestartAgent, arguments: []string{"agent"},
		settingsFile: "agent.conf", envFile: "agent.env", manifest: AgentManifest, nameSetting: "user"}
)

func (s service) isNode() bool { return s.name == nodeService.name }

func serviceFor(folder string) (s service, err error) {
	isNode, isAgent := exists(filepath.Join(folder, nodeService.settingsFile)), exists(filepath.Join(folder, agentService.settingsFile))
	if isNode == isAgent {
		return s, fmt.Errorf("%s is not the folder of one node or application: want either holdfast.conf or agent.conf in it", folder)
	}
	s = agentService
	if isNode {
		s = nodeService
	}
	account := precheck.LookupUser(precheck.PackagedUser)
	if account == nil || systemctl("cat", s.name) != nil {
		return s, fmt.Errorf("systemd has no service %s, or its user is missing; install the package holdfast first", s.name)
	}
	s.uid, _ = strconv.Atoi(account.Uid)
	s.gid, _ = strconv.Atoi(account.Gid)
	s.unit, err = precheck.ShowUnit(s.name)
	return s, err
}

func systemctl(args ...string) error {
	said, err := exec.Command("systemctl", args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("systemctl %s: %s", args[0], cmp.Or(strings.TrimSpace(string(said)), err.Error()))
	}
	return nil
}

func isActive(name string) bool { return systemctl("is-active", "--quiet", name) == nil }

// start starts the service. If that fails, it stops the service, because systemd would keep retrying, and returns the
// end of its journal in the error.
func (s service) start() error {
	systemctl("reset-failed", s.name) // the error is ignored: this fails for a unit that has never run
	if systemctl("start", s.name) == nil {
		return nil
	}
	systemctl("stop", s.name)
	log, _ := exec.Command("journalctl", "--no-pager", "--output", "cat", "--lines", "8", "--unit", s.name).Output()
	return fmt.Errorf("%s did not start, so it gets its previous files back. Remove the cause, and run this again.\n%s", s.name, log)
}

const backupsDropIn = "/etc/systemd/system/holdfast.service.d/backups.conf"

// allowBackups lets the node's sandbox write to the backup destination, the parameter to, through a systemd drop-in. It
// creates the directory if necessary. It does nothing if the destination is not an absolute path, would need quoting,
// or is allowed already.
func (s service) allowBackups(to string) error {
	dir := filepath.Clean(to)
	allowed := strings.Fields(s.unit["ReadWritePaths"])
	if !filepath.IsAbs(dir) || strings.ContainsAny(dir, " \t\"'\\%") || slices.Contains(allowed, "-"+dir) {
		// "holdfast init" never produces a backup path that needs quoting, so the operator has to allow such a path in
		// the systemd unit by hand.
		return nil
	}
	if !exists(filepath.Dir(dir)) {
		return fmt.Errorf("the backups go to %s; mount its file system first", dir)
	}
	if os.Mkdir(dir, 0o700) == nil {
		os.Chown(dir, s.uid, s.gid) // the error is ignored, because the service user's write access is tested next
	}
	test := exec.Command("setpriv", "--reuid", strconv.Itoa(s.uid), "--regid", strconv.Itoa(s.gid), "--init-groups", "test", "-w", dir)
	if err := test.Run(); err != nil {
		return fmt.Errorf("the user holdfast cannot write to %s (%w); it needs that right, and the same uid on all nodes", dir, err)
	}
	return writeDropIn(backupsDropIn, "# A destination of backups that is missing must not keep the node from serving.\n"+
		"[Unit]\nAfter=remote-fs.target\n\n[Service]\nReadWritePaths=-"+dir+"\n")
}

const groupDropIn = "/etc/systemd/system/holdfast-agent.service.d/socket-group.conf"

// joinGroup makes the agent's service a member of its Unix socket's group through a systemd drop-in, because only a
// member can give a file to a group. It removes the drop-in if group is empty.
func (s service) joinGroup(group string) error {
	if group != "" {
		return writeDropIn(groupDropIn, "# The agent gives its socket to this group.\n[Service]\nSupplementaryGroups="+group+"\n")
	}
	if !exists(groupDropIn) {
		return nil
	}
	return cmp.Or(os.Remove(groupDropIn), systemctl("daemon-reload"))
}

func writeDropIn(path, text string) error {
	os.MkdirAll(filepath.Dir(path), 0o755) // the error is ignored, because writing the drop-in then fails too
	err := atomicfile.Replace(path, func(f *os.File) error {
		_, err := f.WriteString(text)
		return cmp.Or(err, f.Chmod(0o644))
	})
	return cmp.Or(err, systemctl("daemon-reload"))
}

// hideFromAgent reapplies a running agent's InaccessiblePaths to the changed files. systemd hides those files with
// mounts, which Linux drops when a file is replaced: see mount_namespaces(7).
func hideFromAgent(changed []string) {
	if !isActive(agentService.name) {
		return
	}
	unit, err := precheck.ShowUnit(agentService.name)
	if err != nil {
		fmt.Printf("Warning: the agent on this host may be able to read the changed files until it restarts (%v): %s\n", err, RestartAgent)
	}
	hidden := strings.Fields(unit["InaccessiblePaths"])
	for _, name := range changed {
		path := onHost(name)
		isHidden := slices.Contains(hidden, path) || slices.Contains(hidden, "-"+path)
		if isHidden && systemctl("bind", "--read-only", agentService.name, "/run/systemd/inaccessible/reg", path) != nil {
			// Hiding the file with "systemctl bind" has failed; that command needs systemd 248 or later.
			fmt.Printf("Warning: the agent on this host can read %s until it restarts: %s\n", path, RestartAgent)
		}
	}
}
