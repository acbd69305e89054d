package cli

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"holdfast/cmd/node/internal/flagvalue"
	"holdfast/cmd/node/internal/precheck"
	"holdfast/internal/localusers"
)

// Place is where a value for a setting has to be written so that a node or an agent reads it at its next start: in a
// file, in a variable or on the command line.
type Place struct {
	name    string
	source  source
	isSet   bool // whether the source has the setting already
	isList  bool
	file    string // the absolute path of the settings file, or of the env file with the variable; "" if unknown
	present string // the list that the variable has so far
}

// PlaceOf returns the place of the setting with this name. That is the source of its present value, since a weaker source
// would be overridden. For an unset setting, it is the settings file, or without one, the source of the other settings.
func (rs *Readings) PlaceOf(name string) Place {
	r := rs.of(name)
	p := Place{name: name, source: r.source, isSet: r.source != nowhere, isList: r.flag.IsSlice()}
	switch {
	case p.isSet:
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
	if p.source == variable && p.isList && r.value != localusers.None {
		p.present = r.value
	}
	return p
}

// InEnvFile returns p for a process whose variables come from the env file at path, which is "" if there is none.
func (p Place) InEnvFile(path string) Place {
	isFree := p.source == commandLine && !p.isSet
	if path != "" && (p.source == variable || isFree) {
		p.source, p.file = variable, path
	}
	return p
}

// HasLine reports whether the settings file has a line for the setting, beside which it would refuse another.
func (p Place) HasLine() bool { return p.source == fileLine && p.isSet && !p.isList }

// Line returns the text that adds value to the setting, and the file to which it must be appended. file is "" for a flag, and
// for a variable whose file is unknown.
func (p Place) Line(value string) (line, file string) {
	switch {
	case p.source == variable:
		return variableOf(p.name) + "=" + flagvalue.ShellWord(strings.TrimPrefix(p.present+","+value, ",")), p.file
	case p.source != fileLine:
		return "--" + p.name + " " + flagvalue.ShellWord(value), ""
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
