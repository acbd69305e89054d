package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// CompletionCommand is "holdfast completion". It prints a shell script that asks the binary itself for candidates, so
// completion always matches the installed version.
type CompletionCommand struct {
	Shell string `arg:"" enum:"bash,zsh,fish" help:"Print the script for this shell: bash, zsh or fish."`
}

func (CompletionCommand) Help() string {
	return `The packages install these scripts. Without a package, add this line to ~/.bashrc:

    source <(holdfast completion bash)`
}

// CompleteArgument is the hidden first argument with which the completion scripts call the binary. The words of the
// command line up to the cursor follow it. If the binary prints no candidates, the shell offers file names.
const CompleteArgument = "__complete"

func (c *CompletionCommand) Run() error {
	_, err := fmt.Print(map[string]string{
		"bash": `_holdfast() {
    COMPREPLY=($(holdfast __complete "${COMP_WORDS[@]:1:COMP_CWORD}"))
}
complete -o default -F _holdfast holdfast
`,
		"zsh": `#compdef holdfast
_holdfast() {
    local -a found=(${(f)"$(holdfast __complete "${(@)words[2,CURRENT]}")"})
    if (($#found)); then compadd -a found; else compset -P '--*='; _files; fi
}
if [[ $funcstack[1] == _holdfast ]]; then _holdfast; else compdef _holdfast holdfast; fi
`,
		"fish": `function __holdfast_complete
    set -l current (commandline -ct)
    holdfast __complete (commandline -opc)[2..-1] "$current" | string match -r '.+'
    or __fish_complete_path "$current"
end
complete -c holdfast -f -a '(__holdfast_complete)'
`}[c.Shell])
	return err
}

// Complete returns the shell completion candidates for the last of words, which are the arguments up to the cursor.
func Complete(app *kong.Application, words []string) []string {
	if len(words) == 0 {
		return nil
	}
	command := app.Node
	var pending *kong.Flag // a flag whose value has not been given yet
	for _, word := range words[:len(words)-1] {
		child := childOf(command, word)
		switch {
		case word == "=": // bash splits --flag=value into three words
		case pending != nil:
			pending = nil
		case child != nil:
			command = child
		default:
			pending = valueFlag(command, word)
		}
	}
	current := words[len(words)-1]
	name, _, joined := strings.Cut(current, "=")
	var all []string
	switch {
	case pending != nil:
		all = choices(pending.Value, "")
		current = strings.TrimPrefix(current, "=")
	case joined:
		if flag := valueFlag(command, name); flag != nil {
			all = choices(flag.Value, name+"=")
		}
	case isFlag(current):
		for _, flag := range VisibleFlags(command) {
			all = append(all, "--"+flag.Name)
		}
	case len(command.Positional) > 0:
		all = choices(command.Positional[0], "")
	default:
		all = childNames(command)
	}
	return slices.DeleteFunc(all, func(candidate string) bool { return !strings.HasPrefix(candidate, current) })
}

// VisibleFlags lists the flags that a command takes: its own, its parents' and those of its default subcommand.
func VisibleFlags(command *kong.Node) []*kong.Flag {
	return slices.Concat(cmp.Or(command.DefaultCmd, command).AllFlags(true)...)
}

// valueFlag returns the flag of command that word names as --NAME, or nil if there is no such flag or it is boolean.
func valueFlag(command *kong.Node, word string) *kong.Flag {
	for _, flag := range VisibleFlags(command) {
		if "--"+flag.Name == word && !flag.IsBool() {
			return flag
		}
	}
	return nil
}

func choices(v *kong.Value, prefix string) (all []string) {
	for choice := range strings.SplitSeq(v.Enum, ",") {
		if choice != "" {
			all = append(all, prefix+choice)
		}
	}
	return all
}
