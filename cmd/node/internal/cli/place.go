package cli

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"holdfast/cmd/node/internal/precheck"
)

// Place is where a value for a setting has to be written so that a node or an agent reads it at its next start: in a
// file, in a variable or on the command line.
type Place struct {
	name    string
	source  source
	file    string // the absolute path of the settings file, or of the env file with the variable; "" if unknown
	present string // the list that the variable has so far
}

// PlaceOf returns the place of the setting with this name. That is the source of its present value, since a weaker source
// would be overridden. For an unset setting, it is the settings file, or without one, the source of the other settings.
func (rs *Readings) PlaceOf(name string) Place {
	r := rs.of(name)
	p := Place{name: name, source: r.source}
	switch {
	case r.source != nowhere:
	case rs.file.path != "":
		p.source = fileLine
	case slices.ContainsFunc(rs.all, func(other *reading) bool { return other.source == variable }):
		p.source = variable
	default:
		p.source = commandLine
	}
	if p.source == fileLine {
		p.file, _ = filepath.Abs(rs.file.path) // fails only without a working directory, in which the file could not be read
	}
	if p.source == variable && os.Getenv("RUNTIME_DIRECTORY") == precheck.AgentRuntimeDir {
		p.file = precheck.AgentVariables
	}
	if p.source == variable && r.flag.IsSlice() {
		p.present = r.value
	}
	return p
}

// InEnvFile returns p for a process whose variables come from the env file at path.
func (p Place) InEnvFile(path string) Place {
	if p.source == variable {
		p.file = path
	}
	return p
}

// Line returns the text that adds value to the setting, and the file to which it must be appended. file is "" for a flag, and
// for a variable whose file is unknown.
func (p Place) Line(value string) (line, file string) {
	switch {
	case p.source == variable:
		return variableOf(p.name) + "=" + quoted(strings.TrimPrefix(p.present+","+value, ",")), p.file
	case p.source != fileLine:
		return "--" + p.name + " " + quoted(value), ""
	case belongsInLocalFile(p.name, value):
		return p.name + " " + value, p.file + LocalSuffix
	}
	return p.name + " " + value, p.file
}

// HowToAdd returns an instruction, without a full stop, that adds value to the setting.
func (p Place) HowToAdd(value string) string {
	line, file := p.Line(value)
	switch {
	case file != "":
		return `add the line "` + line + `" to ` + file
	case p.source == variable:
		return "set " + line
	}
	return "add " + line
}

// quoted protects a value from a shell and from systemd. The names of a directory service may have spaces and backslashes.
func quoted(value string) string {
	if strings.ContainsAny(value, ` \`) {
		return "'" + value + "'"
	}
	return value
}
