package compat

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// Clients match on syntax and error messages, so those are Redis's. No client matches on an explanation, so each is written for Holdfast.
func TestProseIsOurOwn(t *testing.T) {
	t.Parallel()
	need.ReferenceRedis(t)
	checkProse(t)
}

// checkProse compares the explanations of a node with those of the redis-server in the PATH.
func checkProse(t *testing.T) {
	// Without these flags, Redis refuses DEBUG HELP and CLUSTER HELP.
	redis := suite.StartRedis(t, "--enable-debug-command", "yes", "--cluster-enabled", "yes", "--cluster-port", suite.UnusedPort(t))
	theirs := explanationsOf(t, redis)
	for _, ours := range explanationsOf(t, suite.Start(t).Nodes[0]) {
		if i := slices.IndexFunc(theirs, ours.resembles); i >= 0 {
			t.Errorf("%s: %q resembles %q of Redis's %s", ours.source, ours.text, theirs[i].text, theirs[i].source)
		}
	}
}

func TestResemblance(t *testing.T) {
	const original = "Feeds the oldest cats of a shelter before dawn, unless they are asleep."
	for text, want := range map[string]bool{
		original: true,
		"Feed an oldest cat of the shelter before dawn unless they are asleep":             true,
		"Feeds the oldest dogs in a shelter before dawn, unless they are asleep.":          true,
		"Opens all doors, counts the bowls, and is feeding the oldest cat of each shelter": false,
		"Opens all doors, counts bowls, and is feeding the oldest cat of a shelter before": true,
		"Wakes no cat, but feeds those of a shelter that are up early.":                    false,
	} {
		if got := sentencesOf("", text)[0].resembles(sentencesOf("", original)[0]); got != want {
			t.Errorf("%q: got %v, want %v", text, got, want)
		}
	}
}

// explanationsOf returns the sentences of a server's summaries, complexities and replies to HELP.
func explanationsOf(t *testing.T, n *harness.Node) (sentences []sentence) {
	t.Helper()
	docs := docsOf(t, n)
	for _, name := range slices.Sorted(maps.Keys(docs)) {
		for _, field := range []string{"summary", "complexity"} {
			text, _ := docs[name][field].(string)
			sentences = append(sentences, sentencesOf(name+" "+field, text)...)
		}
		if docs[name+"|help"] == nil && name != "debug" {
			continue
		}
		var text strings.Builder
		for _, line := range suite.MustDo(t, n, name, "HELP").([]any) {
			if line := line.(string); strings.HasPrefix(line, " ") && !strings.HasPrefix(line, "    * ") {
				text.WriteString(line)
			} else { // the syntax of a subcommand or of an option
				text.WriteString(". ")
			}
		}
		sentences = append(sentences, sentencesOf(name+" HELP", text.String())...)
	}
	if len(sentences) < len(docs) {
		t.Fatalf("got %d sentences for %d commands", len(sentences), len(docs))
	}
	return sentences
}

type sentence struct {
	source, text string
	stems        []string // the words without their inflections, and without determiners and formulas such as O(N)
}

var (
	sentenceEnd = regexp.MustCompile(`\.+(\s+|$)`)
	ignored     = regexp.MustCompile(`\bo\(([^()]|\([^()]*\))*\)|\b(a|an|the|given|specified|one or more|multiple)\b|'s\b`)
	word        = regexp.MustCompile(`[a-z0-9]+`)
	inflection  = regexp.MustCompile(`\B(ies|ing|e?s|ed?|y)$`)
)

func sentencesOf(source, text string) (sentences []sentence) {
	for _, text := range sentenceEnd.Split(text, -1) {
		s := sentence{source: source, text: strings.Join(strings.Fields(text), " ")}
		for _, w := range word.FindAllString(ignored.ReplaceAllString(strings.ToLower(text), " "), -1) {
			s.stems = append(s.stems, inflection.ReplaceAllString(w, ""))
		}
		if len(s.stems) > 0 {
			sentences = append(sentences, s)
		}
	}
	return sentences
}

// resembles reports whether two sentences share a run of six words, or three quarters of their words in the same order.
func (s sentence) resembles(other sentence) bool {
	// For the prefixes compared so far, shared is the length of the longest common subsequence, and run that of the common suffix.
	type match struct{ shared, run int }
	above, row := make([]match, len(other.stems)+1), make([]match, len(other.stems)+1)
	for _, ours := range s.stems {
		for j, theirs := range other.stems {
			row[j+1] = match{shared: max(row[j].shared, above[j+1].shared)}
			if ours == theirs {
				row[j+1] = match{above[j].shared + 1, above[j].run + 1}
			}
			if row[j+1].run == 6 {
				return true
			}
		}
		above, row = row, above
	}
	return float64(2*above[len(other.stems)].shared) >= 0.75*float64(len(s.stems)+len(other.stems))
}
