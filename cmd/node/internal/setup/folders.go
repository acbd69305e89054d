package setup

import (
	"bytes"
	"embed"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"text/template"

	"holdfast/cmd/node/internal/flagvalue"
	"holdfast/cmd/node/internal/install"
	"holdfast/cmd/node/internal/precheck"
)

// The names of the fixed folders below --out. In addition, each node and each added application has a folder.
const (
	vaultFolder       = "private"
	applicationFolder = "application"
	operatorFolder    = "operator"
	monitoringFolder  = "monitoring"
)

var fixedFolders = []string{vaultFolder, applicationFolder, operatorFolder, monitoringFolder}

const (
	etc              = "/etc/holdfast" // where the installer puts a folder's files
	installFile      = "install.sh"
	nodeSettingsFile = "holdfast.conf"
	nodeCertFile     = "node.crt"
	nodeKeyFile      = "node.key"
)

// moveDataAside is the shell command, shown to the operator before a restore, that stops a node and renames its data
// directory. The new name has the time, so that the command also works for a second attempt.
const moveDataAside = "sudo systemctl stop holdfast && sudo mv -T " + precheck.StateDir + " " + precheck.StateDir + ".before-restore-$(date +%s)"

//go:embed templates
var templateFiles embed.FS

var templates = template.Must(template.New("").Funcs(template.FuncMap{
	"value":         settingValue,
	"word":          flagvalue.ShellWord,
	"restartNode":   func() string { return install.RestartNode },
	"moveDataAside": func() string { return moveDataAside },
	"agentSocket":   func() string { return agentSocket },
	"restartAgent":  func() string { return install.RestartAgent },
}).ParseFS(templateFiles, "templates/*"))

// folder describes one folder below --out: the files for a node, an application's agents, the operator or Prometheus.
type folder struct {
	name     string
	host     host              // the node's host; zero unless this is a node's folder
	manifest string            // file name of the folder's manifest; "" if the folder has no installer
	rendered []string          // the files that are rendered from the templates of the same names
	copied   map[string]string // the files copied from private/: maps the name in this folder to the name in private/
	password string            // the ACL user whose password the templates get; "" for none
}

// originals returns the names in private/ of all files whose contents reach the folder.
func (f folder) originals() []string {
	names := slices.Sorted(maps.Values(f.copied))
	if f.password != "" {
		names = append(names, passwordFile(f.password))
	}
	return names
}

func (d *deployment) folders() (folders []folder) {
	for _, h := range d.Hosts {
		folders = append(folders, d.nodeFolder(h))
	}
	for _, name := range d.applications() {
		f := clientFolder(name, "agent.conf", "agent.env", installFile)
		f.manifest = install.AgentManifest
		folders = append(folders, f)
	}
	return append(folders, clientFolder(operatorUser, "cluster.conf"), clientFolder(monitoringUser, "prometheus.yml"))
}

func (d *deployment) nodeFolder(h host) folder {
	f := folder{name: h.ID(), host: h, manifest: install.NodeManifest, rendered: []string{nodeSettingsFile, installFile}, password: defaultUser}
	f.copied = map[string]string{secretFile: secretFile, usersFile: usersFile, nodeCertFile: certFileOf(h), nodeKeyFile: keyFileOf(h)}
	if d.BackupSettings()["backup-key-file"] != "" {
		f.copied[backupKeyFile] = backupKeyFile
	}
	if d.BackupSettings()["backup-s3-keys-file"] != "" {
		f.copied[s3KeysFile] = s3KeysFile
	} else if exists(filepath.Join(d.Out, f.name, s3KeysFile)) {
		// Render an empty S3 keys file over the old one, because the systemd unit would otherwise keep passing the old
		// keys to the node.
		f.rendered = append(f.rendered, s3KeysFile)
	}
	return f
}

// clientFolder describes the folder for the clients of an ACL user, which is named after that user. It has the CA
// certificate, the user's password and the rendered files.
func clientFolder(user string, rendered ...string) folder {
	return folder{name: user, rendered: rendered, copied: map[string]string{caCertFile: caCertFile, passwordFile(user): passwordFile(user)}}
}

// files returns the contents of all folders, by their paths below --out.
func (d *deployment) files() (files map[string][]byte, err error) {
	files = map[string][]byte{".gitignore": []byte("# This directory holds secrets.\n*\n")}
	for _, f := range d.folders() {
		var password string
		if f.password != "" {
			password, err = d.vault.password(f.password)
			if err != nil {
				return nil, err
			}
		}
		for name, original := range f.copied {
			files[filepath.Join(f.name, name)], err = d.copyOf(original)
			if err != nil {
				return nil, err
			}
		}
		for _, name := range f.rendered {
			var b bytes.Buffer
			if err := templates.ExecuteTemplate(&b, name, templateData{d.plan, f.host, f.name, password}); err != nil {
				return nil, err
			}
			files[filepath.Join(f.name, name)] = b.Bytes()
		}
	}
	return files, nil
}

// copyOf returns the contents of the file original in private/ as a host should get them. It filters the S3 keys file,
// and refuses a CA file that contains a private key.
func (d *deployment) copyOf(original string) ([]byte, error) {
	data, err := d.vault.get(original)
	if original == caCertFile && bytes.Contains(data, []byte("PRIVATE KEY")) {
		return nil, fmt.Errorf("%s has a private key, which every client would get; keep only certificates in it", d.vault.path(original))
	}
	if err != nil || original != s3KeysFile {
		return data, err
	}
	lines, leftOut, err := d.s3Environment(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", d.vault.path(original), err)
	}
	if leftOut > 0 {
		d.warn("the nodes get only the variables for S3, so they lack %d of those in %s", leftOut, d.vault.path(original))
	}
	return lines, nil
}

// templateData is the data with which the template of a host's file is executed.
type templateData struct {
	*plan
	Host     host
	User     string // the ACL user, in a client's folder
	Password string // see folder.password
}

// plainWord matches a value that needs no quotes in a settings file.
var plainWord = regexp.MustCompile(`^[\w./+-][\w./:+-]*$`)

// settingValue quotes a value for a settings file.
func settingValue(value string) string {
	if plainWord.MatchString(value) {
		return value
	}
	var quoted []byte
	for _, c := range []byte(value) {
		if c < ' ' || c > '~' || c == '"' || c == '\\' {
			quoted = fmt.Appendf(quoted, `\x%02x`, c)
		} else {
			quoted = append(quoted, c)
		}
	}
	return `"` + string(quoted) + `"`
}
