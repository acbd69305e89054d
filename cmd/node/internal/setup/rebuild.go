package setup

import (
	"bytes"
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"holdfast/cmd/node/internal/install"
	"holdfast/cmd/node/internal/pemfile"
	"holdfast/resp/text"
)

// rebuild implements --rebuild: it recovers the files that are missing in private/ from their copies in the other
// folders. It writes them to disk at once, because the certificate issuer reads them by path. isOwnCA means that the
// operator supplies the CA's key, which no other folder has.
func (d *deployment) rebuild(isOwnCA bool) error {
	if !d.vault.hadPlan {
		if err := d.rebuildPlan(); err != nil {
			return err
		}
	}
	if err := d.setAsideForeignFiles(); err != nil {
		return err
	}
	sources := map[string]string{} // maps each recovered file's name in private/ to the path that it came from
	for _, f := range d.folders() {
		// Recover the backup key whatever the settings say, because a new key could not decrypt existing backups.
		f.copied[backupKeyFile] = backupKeyFile
		for _, name := range slices.Sorted(maps.Keys(f.copied)) {
			original := f.copied[name]
			path := filepath.Join(d.Out, f.name, name)
			data, err := text.ReadFile(path)
			switch {
			case err != nil:
				continue
			case !isOwnCA && !d.vault.has(original) && isOperatorsCertificate(path):
				d.warn("the certificates from your own CA are kept, but init will not renew them. To change that, move %s elsewhere, and give --rebuild with --ca-key", d.vault.dir)
				continue
			case !d.vault.has(original):
				d.vault.put(original, data)
				sources[original] = path
				d.note(vaultFolder, original+": taken from "+f.name)
			case sources[original] != "" && !bytes.Equal(data, d.vault.unsaved[original]):
				return fmt.Errorf("%s and %s differ; copy the right one to %s", sources[original], path, d.vault.path(original))
			}
			inVault, _ := d.copyOf(original) // if this fails, deployment.files reports the error
			if sources[original] != "" || bytes.HasSuffix(inVault, data) {
				// The host folder's copy counts as unedited if the original in private/ ends with it. The two need not
				// be equal, because an interrupted rebuild may have prepended a new CA to the original.
				d.Checksums[filepath.Join(f.name, name)] = checksum(data)
			} else if d.Checksums[filepath.Join(f.name, name)] == "" {
				d.warn("%s differs from its original in private/, and is kept as your edit; to get the original, delete it and run init", path)
			}
		}
	}
	if !d.vault.has(passwordFile(defaultUser)) {
		d.vault.put(passwordFile(defaultUser), fmt.Appendln(nil, d.settingsIn(d.Contact().ID(), nodeSettingsFile)["requirepass"]))
	}
	return d.vault.saveFiles()
}

// lacksOwnPassword reports whether --rebuild has not found the password of the operator or of Prometheus, which no host
// has. An application's is never replaced, because that would lock its agents out.
func (v *vault) lacksOwnPassword(name string) bool {
	return v.isRebuilt && (name == operatorUser || name == monitoringUser) && !v.has(passwordFile(name))
}

// replaceLostPassword generates a new password for an ACL user. The report then has the steps that give it to the cluster.
func (v *vault) replaceLostPassword(name string) error {
	v.makeRandom(passwordFile(name))
	password, err := v.password(name)
	v.setPassword(name, password)
	v.plan.Checksums[filepath.Join(name, passwordFile(name))] = checksum(nil) // the file counts as changed, and not just as missing
	return err
}

// The files in /etc/holdfast that belong to a host's node, and to its agent.
var (
	nodeFiles  = []string{nodeSettingsFile, install.NodeManifest, secretFile, usersFile, nodeCertFile, nodeKeyFile, backupKeyFile, s3KeysFile}
	agentFiles = []string{"agent.conf", "agent.env", install.AgentManifest, caCertFile, "*.password"}
)

// setAsideForeignFiles moves what does not belong into a folder that is a copy of a host's /etc/holdfast, and so lacks an
// installer, to private/from-hosts. Every host has files of both services, if only the package's templates. The
// installer would refuse such a folder, and an application's would give a node's secrets to all its hosts.
func (d *deployment) setAsideForeignFiles() error {
	for _, f := range d.folders() {
		dir, aside := filepath.Join(d.Out, f.name), d.vault.path(filepath.Join("from-hosts", f.name))
		if f.manifest == "" || exists(filepath.Join(dir, installFile)) {
			continue
		}
		foreign := nodeFiles
		if f.manifest == install.NodeManifest {
			foreign = agentFiles
		}
		for _, pattern := range slices.Concat(foreign, []string{".installed", "*.old"}) {
			names, _ := fs.Glob(os.DirFS(dir), pattern+"*") // also NAME.new
			for _, name := range names {
				os.RemoveAll(filepath.Join(aside, name)) // of an earlier copy
				if err := cmp.Or(os.MkdirAll(aside, folderMode), os.Rename(filepath.Join(dir, name), filepath.Join(aside, name))); err != nil {
					return err
				}
				d.note(f.name, "the host's other files: moved to "+filepath.Dir(aside))
			}
		}
	}
	return nil
}

// isOperatorsCertificate reports whether path is a certificate, or a node certificate's key, that the operator has put
// in place of the generated one. --rebuild leaves such a file in place, and does not copy it into private/.
func isOperatorsCertificate(path string) bool {
	if filepath.Base(path) == nodeKeyFile {
		path = filepath.Join(filepath.Dir(path), nodeCertFile)
	}
	chain, err := pemfile.Bundle(path)
	return err == nil && !strings.HasPrefix(chain[0].Issuer.CommonName, caName)
}

// settingsIn returns the values in a folder's settings file. It prefers an unmerged FILE.new, because that has the last
// run's changes.
func (d *deployment) settingsIn(folder, file string) map[string]string {
	data, err := text.ReadFile(filepath.Join(d.Out, folder, file+".new"))
	if err != nil {
		data, _ = text.ReadFile(filepath.Join(d.Out, folder, file)) // an unreadable settings file counts as empty
	}
	return valuesOf(file, data)
}

func (d *deployment) rebuildPlan() (err error) {
	nodes := cmp.Or(d.settingsIn(operatorFolder, "cluster.conf")["nodes"], d.settingsIn(applicationFolder, "agent.conf")["nodes"])
	d.Hosts, err = parseHosts([]string{nodes}, defaultPort)
	if err != nil || len(d.Hosts) == 0 {
		return fmt.Errorf("cannot tell the cluster's hosts, because neither %s nor %s has a valid nodes setting; "+
			"restore the latter's folder from %s on a host of that application", d.Path("operator/cluster.conf"), d.Path("application/agent.conf"), etc)
	}
	node := d.settingsIn(d.Contact().ID(), nodeSettingsFile)
	d.BootstrapExpect, err = strconv.Atoi(cmp.Or(node["bootstrap-expect"], "3"))
	if err != nil || node["requirepass"] == "" {
		return fmt.Errorf("%s lacks a valid holdfast.conf; copy the files of %s on that node's host into it", d.Path(d.Contact().ID()), etc)
	}
	for _, name := range backupSettings {
		d.setBackupSetting(name, node[name])
	}
	entries, _ := os.ReadDir(d.Out) // the error is ignored, because openVault has already read this directory
	for _, entry := range entries {
		name := entry.Name()
		if d.settingsIn(name, "agent.conf")["user"] == name && !slices.Contains(d.applications(), name) {
			d.Applications = append(d.Applications, name)
		}
	}
	for _, f := range d.folders() {
		// the error is ignored, because some folders have no manifest
		manifest, _ := install.ReadManifest(filepath.Join(d.Out, f.name, f.manifest))
		d.Cluster = cmp.Or(d.Cluster, manifest.Cluster)
		d.LastLockOut = max(d.LastLockOut, manifest.LockOut)
		if agent := d.settingsIn(f.name, "agent.conf"); agent["listen"] == "none" && groupName.MatchString(agent["unix-socket-group"]) {
			d.SocketGroups[f.name] = agent["unix-socket-group"]
		}
		d.Versions[f.name] = manifest.Changes
	}
	d.vault.hadPlan = true
	return nil
}

// assumeUnchanged fills in the file checksums that the plan (the state saved between runs) lacks after --rebuild, as if
// the last run had generated the same contents as this one. files has those contents by path. Any file on disk that
// differs then counts as edited by the operator.
func (d *deployment) assumeUnchanged(files map[string][]byte) {
	for name, data := range files {
		d.Checksums[name] = cmp.Or(d.Checksums[name], checksum(data))
	}
}
