package cli

import (
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// suggest returns "; did you mean NAME?" for the flag that a word resembles most, or "". It never repeats the word, which may be
// a password.
func suggest(word string, flags []*kong.Flag, dashes string) string {
	flags = slices.DeleteFunc(slices.Clone(flags), func(flag *kong.Flag) bool { return flag.Hidden })
	var names []string
	for _, flag := range nearest(word, flags, func(flag *kong.Flag) string { return flag.Name }) {
		names = append(names, dashes+flag.Name)
	}
	return didYouMean(names)
}

// nearestCommands returns the subcommands, up to two levels below parent, whose names word resembles most, such as
// "local up" for "up". Among equally close matches it prefers parent's direct children.
func nearestCommands(word string, parent *kong.Node) (paths []string) {
	candidates := slices.Clone(parent.Children)
	for _, child := range parent.Children {
		candidates = append(candidates, child.Children...)
	}
	found := nearest(word, candidates, func(command *kong.Node) string { return command.Name })
	for _, command := range found {
		if command.Parent == found[0].Parent || found[0].Parent != parent {
			paths = append(paths, command.FullPath())
		}
	}
	return paths
}

// nearest returns the candidates whose names are closest to word, in their original order, or none if no name is close.
func nearest[T any](word string, candidates []T, nameOf func(T) string) (best []T) {
	word = strings.ReplaceAll(strings.ToLower(word), "_", "-")
	word = strings.TrimPrefix(strings.Trim(word, `-"'`), "holdfast-")
	least := 2
	for _, candidate := range candidates {
		name := nameOf(candidate)
		d := editDistance(word, name)
		isExtended := len(name) > 4 && strings.HasPrefix(word, name)
		isShortened := len(word) > 2 && strings.HasPrefix(name, word)
		switch {
		case isExtended, isShortened:
			d = min(d, 2)
		case d > (len(name)+1)/3:
			continue
		}
		if d < least {
			best, least = nil, d
		}
		if d == least {
			best = append(best, candidate)
		}
	}
	return best
}

// editDistance counts the insertions, deletions, substitutions and swaps of neighbours that turn the first 64 bytes of a into b
// (the optimal string alignment distance).
func editDistance(a, b string) int {
	a = a[:min(len(a), 64)]
	d := make([][]int, len(a)+1)
	for i := range d {
		d[i] = make([]int, len(b)+1)
		for j := range d[i] {
			switch {
			case i == 0 || j == 0:
				d[i][j] = i + j
			case a[i-1] == b[j-1]:
				d[i][j] = d[i-1][j-1]
			case i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1]:
				d[i][j] = 1 + min(d[i-2][j-2], d[i-1][j], d[i][j-1])
			default:
				d[i][j] = 1 + min(d[i-1][j-1], d[i-1][j], d[i][j-1])
			}
		}
	}
	return d[len(a)][len(b)]
}

// didYouMean returns "; did you mean a, b or c?" for names, or "" if there are none.
func didYouMean(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return "; did you mean " + either(names) + "?"
}

// either lists names as "a, b or c".
func either(names []string) string {
	last := len(names) - 1
	if last < 1 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:last], ", ") + " or " + names[last]
}
