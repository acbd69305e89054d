package setup

import (
	"bytes"
	"embed"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"text/template"
)

// The folders beside those of the nodes.
const (
	vaultFolder       = "private"
	applicationFolder = "application"
	operatorFolder    = "operator"
	monitoringFolder  = "monitoring"
)

const (
	etc         = "/etc/holdfast" // where the installer puts a folder's files
	installFile = "install.sh"
)

//go:embed templates
var templateFiles embed.FS

var templates = template.Must(template.New("").Funcs(template.FuncMap{"value": settingValue}).ParseFS(templateFiles, "templates/*"))

// folder is what one kind of host gets.
type folder struct {
	name     string
	host     host              // of a node
	rendered []string          // files from the templates of the same names
	copied   map[string]string // files from the vault: the name there, by the name here
}

func (d *deployment) folders() (folders []folder) {
	for _, h := range d.Hosts {
		folders = append(folders, d.nodeFolder(h))
	}
	return append(folders,
		clientFolder(applicationFolder, applicationUser, "agent.conf", "agent.env", installFile),
		clientFolder(operatorFolder, operatorUser, "cluster.conf"),
		clientFolder(monitoringFolder, monitoringUser, "prometheus.yml"))
}

func (d *deployment) nodeFolder(h host) folder {
	f := folder{name: h.ID(), host: h, rendered: []string{"holdfast.conf", installFile}}
	f.copied = map[string]string{secretFile: secretFile, usersFile: usersFile, "node.crt": certFileOf(h), "node.key": keyFileOf(h)}
	if d.Backups["backup-key-file"] != "" {
		f.copied[backupKeyFile] = backupKeyFile
	}
	if d.Backups["backup-s3-keys-file"] != "" {
		f.copied[s3KeysFile] = s3KeysFile
	}
	if d.BackupDir() != "" {
		f.rendered = append(f.rendered, "backups.unit")
	}
	return f
}

func clientFolder(name, user string, rendered ...string) folder {
	return folder{name: name, rendered: rendered, copied: map[string]string{caCertFile: caCertFile, passwordFile(user): passwordFile(user)}}
}

// files returns the contents of all folders, by their paths below --out.
func (d *deployment) files() (map[string][]byte, error) {
	password, err := d.vault.password(defaultUser)
	if err != nil {
		return nil, err
	}
	files := map[string][]byte{".gitignore": []byte("# This directory holds secrets.\n*\n")}
	for _, f := range d.folders() {
		for name, original := range f.copied {
			files[filepath.Join(f.name, name)], err = d.vault.get(original)
			if err != nil {
				return nil, err
			}
		}
		for _, name := range f.rendered {
			var b bytes.Buffer
			if err := templates.ExecuteTemplate(&b, name, page{d.plan, f.host, password}); err != nil {
				return nil, err
			}
			files[filepath.Join(f.name, name)] = b.Bytes()
		}
	}
	return files, nil
}

// page is what the template of a file sees.
type page struct {
	*plan
	Host     host
	Password string // of the default user
}

// plainWord needs quotes neither in a settings file nor in a shell.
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

// Path returns a path below --out as a word for a shell.
func (d *deployment) Path(below string) string {
	path := filepath.Join(d.Out, below)
	if !filepath.IsAbs(path) && (path[0] == '-' || strings.Contains(path, ":")) { // scp would take it for a flag or a host
		path = "./" + path
	}
	if plainWord.MatchString(path) {
		return path
	}
	return "'" + strings.ReplaceAll(path, "'", `'\''`) + "'"
}
