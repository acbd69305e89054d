package resp

import (
	"fmt"
	"slices"
	"strings"

	"holdfast/fsm"
	"holdfast/fsm/session"
	"holdfast/fsm/session/preset"
)

// policyCommands has the subcommands of POLICY and SESSION that a node checks or expands before they enter the log. The
// other subcommands are in package fsm.
var policyCommands = []localCommand{{
	Command: fsm.Command{Name: "POLICY"},
	subs: []localCommand{
		{Command: fsm.Command{Name: "PRESET", Arity: -3, Flags: fsm.Write | fsm.Admin | fsm.NoScript | fsm.NoMulti,
			Group: "server", Since: "Holdfast",
			Summary: "Sets the policies that index and fence the sessions of a web framework. With OBSERVE, the fence only counts and lists what it would drop.",
			Syntax:  "framework [PREFIX prefix] [PATH path] [GUEST user] [SHAPE shape] [OBSERVE]",
			Cost:    "O(N) for N keys, in the background"}, run: changeCluster, toRequest: policyPreset, retry: withID},
		{Command: keyspaceCommand("POLICY", "SET"), run: changeCluster, toRequest: policySet, retry: withID},
	},
}, {
	Command: fsm.Command{Name: "SESSION"},
	subs:    []localCommand{{Command: keyspaceCommand("SESSION", "REVOKEALL"), run: sessionRevokeAll, toRequest: asSent, retry: withID}},
}}

// keyspaceCommand returns the row of package fsm's command table for a subcommand, or for a command that has no
// subcommands.
func keyspaceCommand(container, name string) fsm.Command {
	command, err := fsm.Lookup([][]byte{[]byte(container), []byte(name)})
	if err != nil {
		panic(err)
	}
	return *command
}

// policySet validates a POLICY SET command line, and returns it unchanged. The units of durations
// are checked here and not in the state machine, so that the check applies at every cluster version, and older log
// entries keep their meaning.
func policySet(_ *Server, args [][]byte) ([]commandLine, error) {
	for i := 3; i+1 < len(args); i += 2 {
		kind := strings.ToUpper(string(args[i]))
		err := session.CheckUnit(string(args[i+1]))
		if err != nil && slices.Contains([]string{"FENCE", "LIFETIME", "IDLE", "PROBATION"}, kind) {
			return nil, fsm.NewError("ERR", kind+": "+err.Error())
		}
	}
	return []commandLine{args}, nil
}

// policyPreset turns a POLICY PRESET command line into one POLICY SET, so that the log does not depend
// on the table of presets.
func policyPreset(s *Server, args [][]byte) ([]commandLine, error) {
	p, ok := preset.Lookup(string(args[2]))
	if !ok {
		var names []string
		for _, p := range preset.All() {
			names = append(names, p.Name)
		}
		return nil, fsm.NewError("ERR", fmt.Sprintf("unknown preset '%.64s': the presets are %s", args[2], strings.Join(names, ", ")))
	}
	o, err := parsePresetOptions(p, args[3:])
	if err != nil {
		return nil, err
	}
	version := s.store.Status().Version
	if version == fsm.VersionSessionMarks-1 {
		s.log.Warn("at cluster version 3 a preset sets no marks, so its fence also drops a new login on the same id: "+
			"run POLICY PRESET again at version 4", "preset", p.Name)
	}
	words, err := o.expand(p, version)
	if err != nil {
		return nil, fsm.NewError("ERR", err.Error())
	}
	var line [][]byte
	for _, word := range words {
		line = append(line, []byte(word))
	}
	return policySet(s, line)
}

// presetOptions are the options of POLICY PRESET.
type presetOptions struct {
	prefix, path string
	guest, shape *string
	observe      bool
}

func parsePresetOptions(p preset.Preset, args [][]byte) (presetOptions, error) {
	o := presetOptions{prefix: p.Prefix}
	for ; len(args) > 0; args = args[1:] {
		switch option := strings.ToUpper(string(args[0])); {
		case option == "OBSERVE":
			o.observe = true
		case option == "PREFIX" && len(args) > 1:
			o.prefix, args = string(args[1]), args[1:]
		case option == "PATH" && len(args) > 1:
			o.path, args = string(args[1]), args[1:]
		case option == "GUEST" && len(args) > 1:
			o.guest, args = new(string(args[1])), args[1:]
		case option == "SHAPE" && len(args) > 1:
			o.shape, args = new(string(args[1])), args[1:]
		default:
			return o, fsm.ErrSyntax
		}
	}
	return o, nil
}

// expand returns the POLICY SET that a preset stands for.
func (o presetOptions) expand(p preset.Preset, version fsm.Version) ([]string, error) {
	policies, err := p.MarkedPolicies(o.path, int(version))
	if version == fsm.VersionSessionMarks-1 { // cluster version 3 lacks the policy MARK; earlier versions refuse every preset anyway
		policies, err = p.Policies(o.path)
	}
	if err != nil {
		return nil, err
	}
	for pair := range slices.Chunk(policies, 2) {
		if pair[0] == "fence" {
			pair[1] = session.WithObserve(pair[1], o.observe)
		}
	}
	words := []string{"POLICY", "SET", o.prefix}
	if o.guest != nil {
		words = append(words, "guest", *o.guest)
	}
	if o.shape != nil { // counts as set by hand, so that it outlasts a trial
		words = append(words, "shape", *o.shape)
		at := slices.Index(policies, "shape")
		policies = slices.Delete(policies, at, at+2)
	}
	if version >= fsm.VersionLastingTrials {
		if o.path != "" {
			words = append(words, "user", "") // clear the policy USER, so that the preset's PATH also replaces a USER that was set by hand
		}
		words = append(words, fsm.PresetOption, p.Name)
	}
	return append(words, policies...), nil
}
