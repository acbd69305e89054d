package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// NewParser returns a command-line parser for grammar, a struct with kong's tags. After parsing, the struct's fields
// are complete only once Read and Readings.Apply have run.
func NewParser(grammar any, options ...kong.Option) *kong.Kong {
	options = append(options, kong.Name("holdfast"), kong.DefaultEnvars("HOLDFAST"), kong.ValueFormatter(helpWithVariable),
		kong.Help(printHelp), kong.ConfigureHelp(kong.HelpOptions{NoExpandSubcommands: true, WrapUpperBound: 100}))
	return takeOverValues(kong.Must(grammar, options...))
}

// takeOverValues restricts kong to the command line, and leaves environment variables to Read. Kong would treat an
// empty variable as a value, and would quote an invalid value in its error.
func takeOverValues(k *kong.Kong) *kong.Kong {
	takeOverFlags(k.Model.Node)
	kong.Visit(k.Model, func(node kong.Visitable, next kong.Next) error {
		if v, ok := node.(*kong.Value); ok && v.Flag == nil && !slices.Contains(urlArguments, v.Name) {
			v.Mapper = checkedArgument{v.Mapper}
		}
		return next(nil)
	})
	return k
}

func takeOverFlags(command *kong.Node) {
	for _, flag := range command.Flags {
		flag.Tag.Envs = nil
		flag.Mapper = normalizing{flag.Mapper, flag, takesArguments(command)}
	}
	for _, sub := range command.Children {
		takeOverFlags(sub)
	}
}

func takesArguments(command *kong.Node) bool {
	return len(command.Positional) > 0 || slices.ContainsFunc(command.Children, takesArguments)
}

// urlArguments names the positional arguments whose values may be URLs. user-id is among them because some OpenID
// providers identify users by URL.
var urlArguments = []string{"address", "url", "user-id"}

// helpWithVariable returns a flag's help text followed by the name of its environment variable. It is a
// kong.HelpValueFormatter.
func helpWithVariable(v *kong.Value) string {
	if v.Flag == nil || len(v.Flag.Envs) == 0 {
		return v.Help
	}
	return fmt.Sprintf("%s ($%s).", strings.TrimSuffix(v.Help, "."), v.Flag.Envs[0])
}

// flagsOf lists the flags of a command and its subcommands.
func flagsOf(command *kong.Node) []*kong.Flag {
	flags := slices.Clone(command.Flags)
	for _, sub := range command.Children {
		flags = append(flags, flagsOf(sub)...)
	}
	return flags
}

// source is where a flag's value comes from. The constants ascend in precedence: the command line overrides an
// environment variable, which overrides a line of the settings file.
type source int

const (
	nowhere source = iota
	fileLine
	variable
	commandLine
)

// reading is one flag's value, taken from the source with the highest precedence.
type reading struct {
	flag   *kong.Flag
	source source
	// origin names the flag, variable or file line that gave the value, for messages. It is "" if the flag is unset, or
	// if kong has already decoded the value from the command line.
	origin string
	value  string // the value in the canonical form that the function normalize returns
	err    error

	isIgnored bool // whether the operator has been warned that the value has no effect

	former    string // the value as the releases before cluster version 3 read it: see Upgrade
	hasFormer bool
}

// Readings holds the values that the command line, the environment and the settings file give to the flags of one
// subcommand.
type Readings struct {
	all  []*reading // one element for each flag of the subcommand
	ctx  *kong.Context
	file settingsFile
	warn func(string)
}

// Read collects the flag values from the environment and the settings file for the subcommand that kong has parsed. It
// fails only if the settings file is unusable as a whole; Readings.Apply reports invalid values. warn receives each
// warning as a complete line.
func Read(ctx *kong.Context, warn func(string)) (*Readings, error) {
	rs := &Readings{ctx: ctx, warn: warn}
	flags := ctx.Flags()
	if i := slices.IndexFunc(flags, func(flag *kong.Flag) bool { return flag.Name == "config" }); i >= 0 {
		if err := rs.readFile(flags[i]); err != nil {
			return nil, err
		}
		flags = slices.Delete(flags, i, i+1)
	}
	for _, flag := range flags {
		var file settingsFile
		if rs.file.appliesTo(ctx.Command(), flag.Name) {
			file = rs.file
		}
		rs.all = append(rs.all, read(ctx, flag, file))
	}
	rs.resolveImageListen()
	rs.warnOfOtherVariables()
	rs.warnOfAgentLines()
	return rs, nil
}

// containerProbe is kong's name for the container's health check command. That command ignores HOLDFAST_CONFIG, because
// it runs in a node's environment and must not fail while somebody edits the node's settings file.
const containerProbe = "health <address>"

// readFile loads the settings file that --config names. If that flag has the struct tag "unread", the subcommand reads
// the file itself, so readFile only records the path.
func (rs *Readings) readFile(config *kong.Flag) (err error) {
	r := read(rs.ctx, config, settingsFile{})
	rs.all = append(rs.all, r)
	staysUnread := config.Tag.Has("unread") || r.source == variable && rs.ctx.Command() == containerProbe
	if r.err != nil || r.value == "" || staysUnread {
		return nil
	}
	rs.file, err = readSettingsFile(rs.ctx, r.value)
	if err != nil {
		return fmt.Errorf("%s: %w", r.origin, err)
	}
	if len(rs.file.lines) == 0 && rs.file.unknown == nil {
		// Warn of an empty settings file: a failed templating step may have produced it, which would silently leave the
		// process without a password.
		rs.warn("holdfast: the settings file " + r.value + " has no settings\n")
	}
	return nil
}

// Values returns, by flag name, the normalized text of each flag that some source sets. A flag on the command line that
// kong has decoded itself (see IsText) maps to "".
func (rs *Readings) Values() map[string]string {
	values := map[string]string{}
	for _, r := range rs.all {
		if r.source != nowhere && r.err == nil {
			values[r.flag.Name] = r.value
		}
	}
	return values
}

// IgnoreVariables discards the values that come from the environment, and returns the names of those variables.
func (rs *Readings) IgnoreVariables() (names []string) {
	for _, r := range rs.all {
		if r.source == variable {
			names = append(names, r.origin)
			*r = reading{flag: r.flag}
		}
	}
	return names
}

// of returns the reading of the flag with this name, or nil if the subcommand has no such flag.
func (rs *Readings) of(name string) *reading {
	for _, r := range rs.all {
		if r.flag.Name == name {
			return r
		}
	}
	return nil
}

// Apply stores the values in the subcommand's struct fields. Its error joins all invalid values and unknown settings.
func (rs *Readings) Apply() error {
	var faults []error
	for _, r := range rs.all {
		if IsText(r.flag) && isOnCommandLine(rs.ctx, r.flag) {
			// discard the raw command-line text that kong has stored in the field, which may be invalid or overridden
			r.flag.Target.SetZero()
		}
		if r.err == nil && r.origin != "" {
			r.flag.Target.SetZero() // clear the field first, or a list would be appended to its default
			r.err = r.flag.Parse(scanValue(r.value), r.flag.Target)
		}
		if r.err != nil {
			faults = append(faults, fmt.Errorf("%s: %w", r.origin, r.err))
		}
	}
	if err := errors.Join(append(faults, rs.file.unknown)...); err != nil {
		return err
	}
	if r := clusterFlagsOf(rs.ctx); r != nil {
		return r.complete(rs)
	}
	return nil
}

// read looks for a flag's value on the command line, then in the environment, then in the settings file. An empty
// variable counts as unset. So does an empty credential on the command line, which is what a shell makes of an unset
// variable.
func read(ctx *kong.Context, flag *kong.Flag, file settingsFile) *reading {
	return readFrom(ctx, flag, variablesOf(flag), file)
}

// readFrom is like read, but consults only the environment variables that are named in variables.
func readFrom(ctx *kong.Context, flag *kong.Flag, variables []string, file settingsFile) *reading {
	r := &reading{flag: flag}
	offer := func(from source, origin, value string, counts bool) {
		if !r.hasFormer {
			r.former, r.hasFormer = value, true
		}
		if r.origin == "" && counts {
			r.source, r.origin = from, origin
			r.value, r.err = normalize(flag, value)
		}
	}
	if isOnCommandLine(ctx, flag) {
		if !IsText(flag) {
			r.source = commandLine
			return r // kong has already decoded this flag's value
		}
		value := flag.Target.String()
		offer(commandLine, "--"+flag.Name, value, !IsCredential(flag) || !isEmpty(value))
	}
	for _, name := range variables {
		if value, set := os.LookupEnv(name); set {
			offer(variable, name, value, !isEmpty(value))
		}
	}
	if line, ok := file.lines[flag.Name]; ok {
		if !r.hasFormer {
			r.former, r.hasFormer = file.former[flag.Name]
		}
		if line.err != nil && r.err == nil { // a malformed line is an error even if another source overrides it
			r.origin, r.err = line.origin, line.err
		} else if r.origin == "" {
			r.source, r.origin = fileLine, line.origin
			r.value, r.err = file.value(flag, line)
		}
	}
	return r
}

func isOnCommandLine(ctx *kong.Context, flag *kong.Flag) bool {
	return slices.ContainsFunc(ctx.Path, func(p *kong.Path) bool { return p.Flag == flag })
}

func isEmpty(value string) bool { return strings.Trim(value, "\r\n\ufeff") == "" }

// variableOf returns the default environment variable for a flag name, such as HOLDFAST_LOG_LEVEL for log-level.
func variableOf(name string) string {
	return "HOLDFAST_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}

// variablesOf lists the environment variables that set a flag: first the documented ones, then those that the help does
// not show, such as aliases.
func variablesOf(flag *kong.Flag) []string {
	if len(flag.Envs) == 0 {
		return nil
	}
	names := slices.Clone(flag.Envs)
	for _, alias := range flag.Aliases {
		names = append(names, variableOf(alias))
	}
	if flag.Name == "listen" {
		names = append(names, ImageListen)
	}
	return names
}

var variableName = regexp.MustCompile(`^(?i)holdfast_\w*`)

// UnknownEnvironment returns the sorted names of the HOLDFAST_ variables in environment that no flag reads. The
// variables of "holdfast local", which have the same prefix, count as known.
func UnknownEnvironment(app *kong.Application, environment []string) (unknown []string) {
	known := []string{"HOLDFAST_BASE", "HOLDFAST_BIN", "HOLDFAST_FLAGS", "HOLDFAST_PATIENCE"}
	for _, flag := range flagsOf(app.Node) {
		known = append(known, variablesOf(flag)...)
	}
	for _, entry := range environment {
		whole, _, _ := strings.Cut(entry, "=")
		if name := variableName.FindString(whole); name != "" && !slices.Contains(known, whole) {
			unknown = append(unknown, cmp.Or(gluedCredential.FindString(name), name))
		}
	}
	slices.Sort(unknown)
	return unknown
}

// gluedCredential matches a variable name up to the end of a word such as PASSWORD. Warnings cut the name there,
// because the rest may be a password whose equals sign was forgotten.
var gluedCredential = regexp.MustCompile(`^(?i).*?(requirepass|password|secret)`)
