package precheck

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"holdfast/resp/text"
)

// Unit holds the properties of a systemd unit by name, including its drop-ins. The values of a repeated property are
// joined with spaces.
type Unit map[string]string

// ShowUnit returns a unit's properties from systemctl show. The result is empty on a host without systemctl.
func ShowUnit(name string) (Unit, error) {
	show := exec.Command("systemctl", "show", name)
	show.Env = slices.DeleteFunc(os.Environ(), MayBeSecret)
	shown, err := show.Output()
	if err != nil && !errors.Is(err, exec.ErrNotFound) {
		return nil, fmt.Errorf("systemctl show %s: %w", name, err)
	}
	unit := Unit{}
	for line := range strings.Lines(string(shown)) {
		property, value, _ := strings.Cut(line, "=")
		unit[property] = strings.TrimSpace(unit[property] + " " + value)
	}
	return unit, nil
}

var (
	// These patterns parse the properties ExecStart and Environment in the output of systemctl show.
	shownArguments = regexp.MustCompile(`argv\[\]=[^;]*?holdfast\S* ((?:serve|agent|--)[^;]*);`)
	shownVariable  = regexp.MustCompile(`"(\w+)=([^"]*)"|(\w+)=(\S*)`)
)

// Variables returns the environment of the unit's process. envFile is the env file of the packaged unit, which is read
// even if u is empty. locate maps the path of each env file to the path from which to read it.
func (u Unit) Variables(envFile string, locate func(path string) string) map[string]string {
	variables := map[string]string{}
	for _, m := range shownVariable.FindAllStringSubmatch(u["Environment"], -1) {
		variables[m[1]+m[3]] = m[2] + m[4]
	}
	for path := range strings.FieldsSeq(envFile + " " + u["EnvironmentFiles"]) {
		// Read errors are ignored, because systemd's property EnvironmentFiles also has words that are not paths.
		data, _ := text.ReadFile(locate(path))
		inFile, _, _ := ParseEnvFile(data)
		maps.Copy(variables, inFile)
	}
	return variables
}

// Arguments returns the arguments with which the unit starts holdfast, or nil if they are unknown. variables is the result
// of Variables.
func (u Unit) Arguments(variables map[string]string) []string {
	m := shownArguments.FindStringSubmatch(u["ExecStart"])
	if m == nil {
		return nil
	}
	line := os.Expand(m[1], func(name string) string { return variables[name] })
	return strings.Fields(strings.Replace(line, "--config=", "--config ", 1))
}
