package install

import (
	"cmp"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/precheck"
	"holdfast/resp/text"
)

// Reader returns the flag values, by name, that a start with the arguments args would read in the current environment.
// It omits invalid values.
type Reader func(args []string) map[string]string

// fileLocator maps the name of a file in /etc/holdfast to the path from which to read it: the installed file, or a
// version that is about to replace it.
type fileLocator func(name string) string

func onHost(name string) string { return filepath.Join(etc, name) }

// settings holds the values that the systemd service would read from one version of its configuration files: those
// installed on the host, or those in the folder that is about to be installed.
type settings struct {
	values    map[string]string
	variables map[string]string // the service's HOLDFAST_ environment variables
	locate    func(path string) string
}

// settings returns the values that the systemd service would read from the version of its configuration files that the
// given fileLocator finds. It includes the arguments and variables that an operator has added to the systemd unit; a
// nil unit stands for the packaged one.
func (i installation) settings(unit precheck.Unit, files fileLocator) settings {
	var s settings
	s.locate = func(path string) string {
		if dir := filepath.Dir(path); dir == etc || dir == i.folder {
			return files(filepath.Base(path))
		}
		return path
	}
	s.variables = unit.Variables(onHost(i.envFile), s.locate)
	args := unit.Arguments(s.variables)
	if args == nil {
		args = slices.Clone(i.arguments)
	}
	maps.DeleteFunc(s.variables, func(name, _ string) bool { return !strings.HasPrefix(name, "HOLDFAST_") })
	for n := range args {
		args[n] = s.locate(args[n])
	}
	setVariables(s.variables)
	defer setVariables(nil)
	os.Setenv(agentConfig, s.locate(s.variables[agentConfig]))
	s.values = i.read(args)
	return s
}

const agentConfig = "HOLDFAST_AGENT_CONFIG"

// setVariables removes all Holdfast settings and credentials from this process's environment, and then adds the given
// variables to it.
func setVariables(variables map[string]string) {
	for _, entry := range os.Environ() {
		name, _, _ := strings.Cut(entry, "=")
		if precheck.MayBeSecret(entry) {
			os.Unsetenv(name)
		}
	}
	for name, value := range variables {
		os.Setenv(name, value)
	}
}

// content returns the contents of the file at path in the version of the configuration files (installed, or about to
// be) that s describes. It returns nil if the file cannot be read.
func (s settings) content(path string) []byte {
	data, _ := text.ReadFile(s.locate(path))
	return data
}

// dir returns the absolute path of a node's data directory. A relative setting is resolved against the unit's working
// directory.
func (s settings) dir() string {
	if filepath.IsAbs(s.values["dir"]) {
		return filepath.Clean(s.values["dir"])
	}
	return filepath.Join(precheck.StateDir, s.values["dir"])
}

// secrets returns the node's cluster secrets. If the settings name none, it reads cluster.secret, so that a node which
// has lost its settings file is still recognized.
func (s settings) secrets() []string {
	data := []byte(s.values["secret"])
	if len(data) == 0 {
		data = s.content(cmp.Or(s.values["secret-file"], onHost("cluster.secret")))
	}
	secrets, _ := cli.ParseSecrets(data)
	return secrets
}
