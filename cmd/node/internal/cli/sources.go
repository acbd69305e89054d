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

// NewParser returns the parser of a command line, which grammar describes with kong's tags. What it parses is complete only after
// Read and Readings.Apply.
func NewParser(grammar any, options ...kong.Option) *kong.Kong {
	options = append(options, kong.Name("holdfast"), kong.DefaultEnvars("HOLDFAST"), kong.ValueFormatter(helpWithVariable),
		kong.ConfigureHelp(kong.HelpOptions{NoExpandSubcommands: true, WrapUpperBound: 100}))
	return takeOverValues(kong.Must(grammar, options...))
}

// takeOverValues leaves only the command line to kong, and variables to Read. Kong would take an empty variable for a value,
// and quote a wrong one in its error.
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

// urlArguments names the arguments that may be URLs. The id of a user is one under some providers of OpenID.
var urlArguments = []string{"address", "url", "user-id"}

// helpWithVariable is a kong.HelpValueFormatter.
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

// source is a place that values come from. A later one overrides an earlier one.
type source int

const (
	nowhere source = iota
	fileLine
	variable
	commandLine
)

// reading is the value of a flag from the source that counts.
type reading struct {
	flag   *kong.Flag
	source source
	origin string // the flag, variable or line, for messages; "" if the default counts
	value  string // normalized
	err    error

	isIgnored bool // the operator has been told that the value has no effect

	former    string // what the releases before cluster version 3 read: see Upgrade
	hasFormer bool
}

// Readings has the values that the sources give to the flags of one command.
type Readings struct {
	all  []*reading // one for each flag
	ctx  *kong.Context
	file settingsFile
	warn func(string)
}

// Read consults the environment and the settings file for the command that kong has parsed. It fails only if the file cannot be
// read, and leaves the other faults to Apply. warn gets whole lines.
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
		if rs.file.serves(ctx.Command(), flag.Name) {
			file = rs.file
		}
		rs.all = append(rs.all, read(ctx, flag, file))
	}
	rs.weighImageListen()
	rs.warnOfOtherVariables()
	rs.warnOfAgentLines()
	return rs, nil
}

// containerProbe runs in a node's environment, and must not fail because somebody is editing that node's file.
const containerProbe = "health <address>"

// readFile leaves a file to its command if the flag has the tag unread.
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
	if len(rs.file.lines) == 0 && rs.file.unknown == nil { // a failed template would silently leave no password
		rs.warn("holdfast: the settings file " + r.value + " has no settings\n")
	}
	return nil
}

// Values returns the normalized text of the flags that some source sets, by name. Those on the command line that are not text
// have an empty value.
func (rs *Readings) Values() map[string]string {
	values := map[string]string{}
	for _, r := range rs.all {
		if r.source != nowhere && r.err == nil {
			values[r.flag.Name] = r.value
		}
	}
	return values
}

// IgnoreVariables withdraws the values that come from the environment, and returns the names of those variables.
func (rs *Readings) IgnoreVariables() (names []string) {
	for _, r := range rs.all {
		if r.source == variable {
			names = append(names, r.origin)
			*r = reading{flag: r.flag}
		}
	}
	return names
}

// of returns nil if the command has no such flag.
func (rs *Readings) of(name string) *reading {
	for _, r := range rs.all {
		if r.flag.Name == name {
			return r
		}
	}
	return nil
}

// Apply stores the values in the command's fields, and reports all faults at once.
func (rs *Readings) Apply() error {
	var faults []error
	for _, r := range rs.all {
		if IsText(r.flag) && isOnCommandLine(rs.ctx, r.flag) {
			r.flag.Target.SetZero() // it has the text as typed, which may be wrong or not count
		}
		if r.err == nil && r.origin != "" {
			r.flag.Target.SetZero() // a list would be appended to its default
			r.err = r.flag.Parse(scanValue(r.value), r.flag.Target)
		}
		if r.err != nil {
			faults = append(faults, fmt.Errorf("%s: %w", r.origin, r.err))
		}
	}
	if err := errors.Join(append(faults, rs.file.unknown)...); err != nil {
		return err
	}
	if r := reachOf(rs.ctx); r != nil {
		return r.complete(rs)
	}
	return nil
}

// read looks for a flag's value on the command line, then in the environment, then in the file. An empty variable counts as
// unset, and so does an empty credential on the command line, which is what a shell makes of one.
func read(ctx *kong.Context, flag *kong.Flag, file settingsFile) *reading {
	return readFrom(ctx, flag, variablesOf(flag), file)
}

// readFrom is read with a choice of variables.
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
			return r // kong has decoded it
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
		if line.err != nil && r.err == nil { // also if the line is overridden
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

// variableOf returns the usual variable of a flag's name.
func variableOf(name string) string {
	return "HOLDFAST_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}

// variablesOf lists the environment variables of a flag, followed by those that the help does not show.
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

// UnknownEnvironment lists variables that look like settings but are not. It ignores the
// variables of holdfast local, which have the same prefix.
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

// gluedCredential matches a name up to where a password may follow without its separator.
var gluedCredential = regexp.MustCompile(`^(?i).*?(requirepass|password|secret)`)
