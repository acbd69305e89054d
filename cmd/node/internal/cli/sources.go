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
	for _, flag := range flagsOf(k.Model.Node) {
		flag.Tag.Envs = nil
		flag.Mapper = normalizing{flag.Mapper, flag}
	}
	kong.Visit(k.Model, func(node kong.Visitable, next kong.Next) error {
		if v, ok := node.(*kong.Value); ok && v.Flag == nil && !slices.Contains(urlArguments, v.Name) {
			v.Mapper = pathArgument{v.Mapper}
		}
		return next(nil)
	})
	return k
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

// reading is the value of a flag from the source that counts.
type reading struct {
	flag   *kong.Flag
	origin string // the flag, variable or line, for messages; "" if the default counts
	value  string // normalized
	err    error

	former    string // what the releases before cluster version 3 read: see Upgrade
	hasFormer bool
}

// Readings has the values that the sources give to the flags of one command.
type Readings struct {
	all     []*reading // one for each flag
	unknown error      // about the lines of the settings file that name no setting
}

// Read consults the environment and the settings file for the command that kong has parsed. It fails only if the file cannot be
// read, and leaves the other faults to Apply. warn gets whole lines.
func Read(ctx *kong.Context, warn func(string)) (*Readings, error) {
	var file settingsFile
	var all []*reading
	for _, flag := range ctx.Flags() {
		r := read(ctx, flag, file)
		if flag.Name == "config" && r.err == nil && r.value != "" { // it precedes the other settings
			file, r.err = readSettingsFile(r.value, ctx.Model.DefaultCmd.Flags)
			if r.err != nil {
				return nil, fmt.Errorf("%s: %w", r.origin, r.err)
			}
			if len(file.lines) == 0 && file.unknown == nil { // a failed template would silently leave no password
				warn("holdfast: the settings file " + r.value + " has no settings\n")
			}
		}
		all = append(all, r)
	}
	return &Readings{all, file.unknown}, nil
}

// Origin returns the flag, variable or line that sets one of the command's flags, or "" if what kong has decoded stays.
func (rs *Readings) Origin(name string) string { return rs.of(name).origin }

func (rs *Readings) of(name string) *reading {
	return rs.all[slices.IndexFunc(rs.all, func(r *reading) bool { return r.flag.Name == name })]
}

// Apply stores the values in the command's fields, and reports all faults at once.
func (rs *Readings) Apply() error {
	var faults []error
	for _, r := range rs.all {
		if r.err == nil && r.origin != "" {
			r.flag.Target.SetZero() // a list would be appended to its default
			r.err = r.flag.Parse(scanValue(r.value), r.flag.Target)
		}
		if r.err != nil {
			faults = append(faults, fmt.Errorf("%s: %w", r.origin, r.err))
		}
	}
	return errors.Join(append(faults, rs.unknown)...)
}

// read looks for a flag's value on the command line, then in the environment, then in the file. An empty variable counts as
// unset, and so does an empty credential on the command line, which is what a shell makes of one.
func read(ctx *kong.Context, flag *kong.Flag, file settingsFile) *reading {
	r := &reading{flag: flag}
	offer := func(origin, value string, counts bool) {
		if !r.hasFormer {
			r.former, r.hasFormer = value, true
		}
		if r.origin == "" && counts {
			r.origin = origin
			r.value, r.err = normalize(flag, value)
		}
	}
	if slices.ContainsFunc(ctx.Path, func(p *kong.Path) bool { return p.Flag == flag }) {
		if !IsText(flag) {
			return r // kong has decoded it
		}
		value := flag.Target.String()
		offer("--"+flag.Name, value, !IsCredential(flag) || !isEmpty(value))
		flag.Target.SetString("")
	}
	for _, name := range variablesOf(flag) {
		if value, set := os.LookupEnv(name); set {
			offer(name, value, !isEmpty(value))
		}
	}
	if line, ok := file.lines[flag.Name]; ok {
		if !r.hasFormer {
			r.former, r.hasFormer = file.former[flag.Name]
		}
		if line.err != nil && r.err == nil { // also if the line is overridden
			r.origin, r.err = line.origin, line.err
		} else if r.origin == "" {
			r.origin = line.origin
			r.value, r.err = normalize(flag, line.value)
		}
	}
	return r
}

func isEmpty(value string) bool { return strings.Trim(value, "\r\n\ufeff") == "" }

// ImageListen is the Dockerfile's --listen. It is not HOLDFAST_LISTEN, so that an agent can tell it from an operator's address.
const ImageListen = "HOLDFAST_IMAGE_LISTEN"

// variablesOf lists the environment variables of a flag, followed by those that the help does not show.
func variablesOf(flag *kong.Flag) []string {
	if len(flag.Envs) == 0 {
		return nil
	}
	names := slices.Clone(flag.Envs)
	for _, alias := range flag.Aliases {
		names = append(names, "HOLDFAST_"+strings.ToUpper(strings.ReplaceAll(alias, "-", "_")))
	}
	if flag.Name == "listen" {
		names = append(names, ImageListen)
	}
	return names
}

var variableName = regexp.MustCompile(`^(?i)holdfast_\w*`)

// UnknownEnvironment lists variables that look like settings but are not. It ignores the
// variables of scripts/cluster, which have the same prefix.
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
