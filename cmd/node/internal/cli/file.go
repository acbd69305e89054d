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

// settingsFile is the file of --config, in the syntax of package conf.
type settingsFile struct {
	role    Role                    // "" without a file
	path    string                  // relative paths begin beside it, but in a node's file at the working directory
	lines   map[string]settingsLine // by the name of the flag
	former  map[string]string       // see conf.Former
	unknown error                   // about all lines that name no setting
}

type settingsLine struct {
	origin, value string
	err           error
}

// readSettingsFile reads the file for the command that kong has parsed. It fails only if the file cannot be read as text.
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
	return f, nil
}

// settingNamed returns nil unless a name is that of a flag which a file can set.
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

// add notes a line. Only a list may be repeated, and the first error about a setting stays.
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

// value normalizes the value of a line.
func (f settingsFile) value(flag *kong.Flag, line settingsLine) (string, error) {
	value, err := normalize(flag, line.value)
	if f.role == AgentRole && IsPath(flag) && value != "" && !filepath.IsAbs(value) {
		value = f.beside(value)
	}
	return value, err
}

// beside resolves a relative path. If the settings file is a symbolic link, what is not beside the link may be beside its target.
func (f settingsFile) beside(relative string) string {
	path := filepath.Join(filepath.Dir(f.path), relative)
	target, err := filepath.EvalSymlinks(f.path)
	if err == nil && !exists(path) && exists(filepath.Dir(target), relative) {
		return filepath.Join(filepath.Dir(target), relative)
	}
	return path
}
