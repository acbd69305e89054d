package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"holdfast/cmd/node/internal/conf"
	"holdfast/resp/text"
)

// settingsFile is the parsed file that --config names, in the syntax of package conf. The zero value stands for no
// file.
type settingsFile struct {
	role Role // whether the file is a node's or an agent's; "" without a file
	// path is the file's location. Relative paths in an agent's file are resolved against its directory, and those in a
	// node's file against the working directory.
	path    string
	lines   map[string]settingsLine // the settings in the file, by flag name
	former  map[string]string       // the values as earlier releases parsed them, by name: see conf.Former
	unknown error                   // the joined errors for all lines that name no known setting
}

type settingsLine struct {
	origin, value string
	err           error
}

// readSettingsFile reads and parses the settings file for the command that kong has parsed. It fails only if the file
// as a whole is unusable, for example if it is not text. Errors in single lines are recorded in the result.
func readSettingsFile(ctx *kong.Context, path string) (settingsFile, error) {
	data, err := text.ReadFile(path)
	if err != nil {
		return settingsFile{}, err
	}
	if info, err := os.Stat(path); err == nil && len(data) == 0 && info.Mode()&os.ModeNamedPipe != 0 {
		return settingsFile{}, errors.New("the pipe is empty; a node that restarts in place reads it again, so give a regular file")
	}
	return parseSettings(ctx, path, data)
}

func parseSettings(ctx *kong.Context, path string, data []byte) (settingsFile, error) {
	lines, err := conf.Parse(data)
	if err != nil {
		return settingsFile{}, fmt.Errorf("%s: %w", path, err)
	}
	f := settingsFile{role: Role(ctx.Command()), path: path, lines: map[string]settingsLine{}, former: conf.Former(data)}
	if f.role != NodeRole && f.role != AgentRole {
		f.role = RoleOf(ctx.Model, lines)
	}
	if f.role == NodeRole && RoleOf(ctx.Model, lines) == AgentRole && slices.ContainsFunc(lines, isNodesLine) {
		return settingsFile{}, fmt.Errorf("%s is the file of an agent or of the tools, with which no node starts; name a command, such as status", path)
	}
	flags := flagsOfRole(ctx.Model, f.role)
	var unknown []error
	isRedis := false
	for _, line := range lines {
		where := fmt.Sprintf("%s line %d", path, line.Number)
		if flag := settingNamed(line.Name, flags); flag != nil {
			f.add(flag, where+": "+line.Name, line)
			continue
		}
		if f.role == AgentRole && settingNamed(line.Name, flagsOfRole(ctx.Model, NodeRole)) != nil {
			unknown = append(unknown, fmt.Errorf("%s: %s: only a node has this setting, not an agent or a client", where, line.Name))
			continue
		}
		if advice := redisCounterpart(line.Name); advice != "" && f.role == NodeRole {
			isRedis = true
			unknown = append(unknown, fmt.Errorf("%s: %s: %s", where, line.Name, advice))
			continue
		}
		unknown = append(unknown, fmt.Errorf("%s: unknown setting%s", where, suggest(line.Name, flags, "")))
	}
	if isRedis {
		unknown = slices.Insert(unknown, 0, fmt.Errorf("%s: this is a redis.conf. Remove or replace the lines below; "+
			"CONFIG SET is replicated and durable, so run it once, on any node", path))
	}
	f.unknown = errors.Join(unknown...)
	return f, f.addLocalFile(flags)
}

// settingNamed returns the flag with the given name or alias. It returns nil if there is none, and for config and help,
// which a settings file cannot set.
func settingNamed(name string, flags []*kong.Flag) *kong.Flag {
	if name == "config" || name == "help" {
		return nil
	}
	for _, flag := range flags {
		if flag.Name == name || slices.Contains(flag.Aliases, name) {
			return flag
		}
	}
	return nil
}

// add records a line of the file as the value of flag. Only list flags may be repeated. Once a setting has an error,
// later lines for it are ignored.
func (f settingsFile) add(flag *kong.Flag, origin string, line conf.Line) {
	l := settingsLine{origin, strings.Join(line.Words, " "), line.Err}
	earlier, twice := f.lines[flag.Name]
	switch {
	case earlier.err != nil:
		return
	case l.err != nil:
	case twice && flag.IsSlice():
		_, l.err = normalize(flag, l.value)
		l.value = earlier.value + "," + l.value
	case twice:
		l.err = errors.New("the setting is there twice")
	case len(line.Words) > 1 && IsText(flag):
		l.err = errors.New("want one value: put a value with spaces in quotes")
	}
	f.lines[flag.Name] = l
}

func (f settingsFile) has(name string) bool {
	_, ok := f.lines[name]
	return ok
}

// value returns the normalized value of a line. In an agent's file it also resolves a relative path against the file's
// directory.
func (f settingsFile) value(flag *kong.Flag, line settingsLine) (string, error) {
	value, err := normalize(flag, line.value)
	if f.role == AgentRole && IsPath(flag) && value != "" && !filepath.IsAbs(value) {
		value = f.resolvePath(value)
	}
	return value, err
}

// resolvePath resolves a relative path against the settings file's directory. If the settings file is a symbolic link
// and the path exists only beside the link's target, it returns that location instead.
func (f settingsFile) resolvePath(relative string) string {
	path := filepath.Join(filepath.Dir(f.path), relative)
	target, err := filepath.EvalSymlinks(f.path)
	if err == nil && !exists(path) && exists(filepath.Dir(target), relative) {
		return filepath.Join(filepath.Dir(target), relative)
	}
	return path
}
