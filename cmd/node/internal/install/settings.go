package install

import (
	"cmp"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/precheck"
	"holdfast/resp/text"
)

// Reader returns the values, by the names of their flags, that a start with these arguments would read in this environment.
// It leaves out what is faulty.
type Reader func(args []string) map[string]string

// view returns the path of what stands for the file with this name in /etc/holdfast.
type view func(name string) string

func onHost(name string) string { return filepath.Join(etc, name) }

// settings are what the service would read with some version of its files.
type settings struct {
	values    map[string]string
	variables map[string]string // of the service
	locate    func(path string) string
}

var (
	// These match how systemctl shows ExecStart and Environment.
	shownArguments = regexp.MustCompile(`argv\[\]=.*? ((?:serve|agent|--)[^;]*);`)
	shownVariable  = regexp.MustCompile(`"(\w+)=([^"]*)"|(\w+)=(\S*)`)
)

// settings honours the arguments and variables that an operator has given the unit. A nil unit is the package's.
func (i installation) settings(unit precheck.Unit, files view) settings {
	s := settings{variables: map[string]string{}}
	s.locate = func(path string) string {
		if dir := filepath.Dir(path); dir == etc || dir == i.folder {
			return files(filepath.Base(path))
		}
		return path
	}
	for _, m := range shownVariable.FindAllStringSubmatch(unit["Environment"], -1) {
		s.variables[m[1]+m[3]] = m[2] + m[4]
	}
	for path := range strings.FieldsSeq(onHost(i.envFile) + " " + unit["EnvironmentFiles"]) {
		data, _ := text.ReadFile(s.locate(path)) // the list also has words that are no files
		inFile, _, _ := precheck.ParseEnvFile(data)
		maps.Copy(s.variables, inFile)
	}
	maps.DeleteFunc(s.variables, func(name, _ string) bool { return !strings.HasPrefix(name, "HOLDFAST_") })

	args := slices.Clone(i.arguments)
	if m := shownArguments.FindStringSubmatch(unit["ExecStart"]); m != nil {
		args = strings.Fields(strings.Replace(m[1], "--config=", "--config ", 1))
	}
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

// setVariables replaces this process's variables that hold settings or credentials.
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

// content returns nil for a file that cannot be read.
func (s settings) content(path string) []byte {
	data, _ := text.ReadFile(s.locate(path))
	return data
}

// dir returns a node's data directory, which may be relative to the unit's working directory.
func (s settings) dir() string {
	if filepath.IsAbs(s.values["dir"]) {
		return filepath.Clean(s.values["dir"])
	}
	return filepath.Join(precheck.StateDir, s.values["dir"])
}

// secrets falls back on the usual file, so that a node which has lost its settings is still recognized.
func (s settings) secrets() []string {
	data := []byte(s.values["secret"])
	if len(data) == 0 {
		data = s.content(cmp.Or(s.values["secret-file"], onHost("cluster.secret")))
	}
	secrets, _ := cli.ParseSecrets(data)
	return secrets
}
