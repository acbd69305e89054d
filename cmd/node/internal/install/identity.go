package install

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/pemfile"
	"holdfast/cmd/node/internal/precheck"
)

// checkIdentity refuses to install a folder from "holdfast init" that would take the host's service out of its cluster,
// or back to outdated secrets. present and offered are the settings on the host and in the folder. isUpdate reports
// whether the host has an earlier version of the same folder.
func (i installation) checkIdentity(present, offered settings) (isUpdate bool, err error) {
	ours, ourErr := ReadManifest(onHost(i.manifest))
	theirs, theirErr := ReadManifest(offered.locate(onHost(i.manifest)))
	if err := cmp.Or(theirErr, ourErr); err != nil {
		return false, err
	}
	isSameCluster := ours.Cluster != "" && ours.Cluster == theirs.Cluster || overlap(i.credentials(present), i.credentials(offered))
	if ours.Cluster == "" || theirs.Cluster == "" {
		theirs.Name = offered.values[i.nameSetting]
		// If the host's settings do not name the node or agent, assume the name in the folder being installed.
		// "holdfast check" later compares a node's id with its data directory.
		ours.Name = cmp.Or(present.values[i.nameSetting], theirs.Name)
	}
	isUpdate = isSameCluster && ours.Name == theirs.Name
	hasData := cli.HoldsNode(present.dir()) || cli.HoldsNode(offered.dir())
	switch {
	case isUpdate && !theirs.Includes(ours):
		return false, fmt.Errorf("this folder is older than the host's, or comes from an outdated copy of its directory: it lacks the change of %s. "+
			"Use the current directory. If that is lost, first rename %s", ours.Changes[len(ours.Changes)-1], onHost(i.manifest))
	case isUpdate:
		return true, nil
	case !i.isNode() && isSameCluster && present.values["nodes"] != "":
		return false, fmt.Errorf("this host's agent serves another application of this cluster, as the user %s. A host has only one agent, so install "+
			"nothing, and let this application send AUTH to that agent, as the user %s with the password in this folder. To replace the other "+
			"application instead, first rename %s", present.values["user"], offered.values["user"], onHost(i.envFile))
	case !i.isNode() && present.values["nodes"] != "":
		return false, fmt.Errorf("this host's agent serves another cluster or application, as the user %s at %s. Its sessions would stay behind. "+
			"To switch nevertheless, first rename %s", present.values["user"], present.values["nodes"], onHost(i.envFile))
	case !i.isNode(), !hasData && !isActive(i.name):
		return false, nil
	case isSameCluster:
		return false, fmt.Errorf("this host has a node with another id than this folder's: install the folder %s here", ours.Name)
	case ours.Cluster != "" && theirs.Cluster != "":
		return false, fmt.Errorf("this host has a node of another cluster, with another secret than this folder's. %s", reuseAdvice(present))
	}
	return false, fmt.Errorf("this host has a node with another secret than this folder's, so it seems to be of another cluster. "+
		"If it is of this one, first add the folder's secret to the node's secret file. %s", reuseAdvice(present))
}

func reuseAdvice(present settings) string {
	return fmt.Sprintf("To give this host a new node instead, stop the service, and rename %s and %s",
		present.dir(), onHost(nodeService.settingsFile))
}

// credentials returns values from s, such as secrets and passwords, that two different clusters are not expected to
// share. If the host and the folder being installed have one in common, they belong to the same cluster, even if a
// manifest is missing.
func (i installation) credentials(s settings) []string {
	if i.isNode() {
		if randomPassword.MatchString(s.values["requirepass"]) {
			return append(s.secrets(), s.values["requirepass"])
		}
		return s.secrets()
	}
	password, _ := cli.ParsePassword(s.content(s.values["password-file"]))
	all := []string{cmp.Or(s.values["password"], password)}
	authorities, _ := pemfile.Bundle(s.locate(s.values["tls-ca"]))
	for _, ca := range authorities {
		for node := range strings.SplitSeq(s.values["nodes"], ",") {
			// identify the cluster by CA and node address together, because a company's CA may sign for several
			// clusters
			all = append(all, node+string(ca.Raw))
		}
	}
	return all
}

// randomPassword matches a password that "holdfast init" has generated. Unlike a password that a person chose, it is
// not reused for another cluster.
var randomPassword = regexp.MustCompile(`^[A-Z2-7]{26}$`)

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(value string) bool { return value != "" && slices.Contains(b, value) })
}

// refuseOtherDir returns an error if the new settings would move the node's data directory away from its existing data.
// A current directory that is missing is also protected, because it may be on a disk that is not mounted.
func refuseOtherDir(present, result settings) error {
	from, to := present.dir(), result.dir()
	fromInfo, missing := os.Stat(from)
	toInfo, _ := os.Stat(to)
	mayBeUnmounted := missing != nil && !strings.HasPrefix(from+"/", precheck.StateDir+"/") && !cli.HoldsNode(to)
	if from == to || os.SameFile(fromInfo, toInfo) || !cli.HoldsNode(from) && !mayBeUnmounted {
		return nil
	}
	return fmt.Errorf("this host's node keeps its data in %s, and would restart without it in %s. Set dir in the folder's %s. %s",
		from, to, nodeService.settingsFile, reuseAdvice(present))
}

// refuseEmptyStart returns an error if a node without data is meant to restore a backup, but would start an empty
// cluster or restore something else, because its settings file was edited on the host or in the folder being installed.
func (i installation) refuseEmptyStart(offered, result settings) error {
	if cli.HoldsMember(result.dir()) {
		return nil
	}
	unmerged := i.settings(nil, func(name string) string { return filepath.Join(i.folder, name+".new") })
	from := cmp.Or(unmerged.values["restore-from"], offered.values["restore-from"])
	differs := func(name string) bool { return offered.values[name] != result.values[name] }
	if from != "" && (from != result.values["restore-from"] || differs("restore-until") || differs("restore-sessions")) {
		return fmt.Errorf("%s was edited, so the node would not restore %s as planned. Merge and remove the folder's %[1]s.new, if there is one, "+
			"and give the host's file the folder's restore settings", i.settingsFile, from)
	}
	return nil
}
