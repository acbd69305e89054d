package e2e

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// tableRow is a command or subcommand, as COMMAND and COMMAND DOCS describe it.
type tableRow struct {
	name      string
	arity     int64
	hasKeys   bool
	isAdmin   bool
	arguments []any
}

// fieldsOf returns the pairs of a map reply.
func fieldsOf(reply any) map[string]any {
	fields := map[string]any{}
	list, _ := reply.([]any)
	for pair := range slices.Chunk(list, 2) {
		fields[pair[0].(string)] = pair[1]
	}
	return fields
}

func (s *sharedCluster) rows() []tableRow { return tableRows(s.t, s.leader) }

// tableRows returns the commands and subcommands of a server.
func tableRows(t *testing.T, n *harness.Node) (rows []tableRow) {
	var add func(infos []any, docs map[string]any)
	add = func(infos []any, docs map[string]any) {
		for _, entry := range infos {
			info := entry.([]any)
			name, subcommands := info[0].(string), info[9].([]any)
			doc := fieldsOf(docs[name])
			add(subcommands, fieldsOf(doc["subcommands"]))
			if len(subcommands) == 0 {
				arguments, _ := doc["arguments"].([]any)
				rows = append(rows, tableRow{name: name, arity: info[1].(int64), arguments: arguments,
					hasKeys: len(info[8].([]any)) > 0, isAdmin: slices.Contains(info[2].([]any), "admin")})
			}
		}
	}
	add(suite.MustDo(t, n, "COMMAND").([]any), fieldsOf(suite.MustDo(t, n, "COMMAND", "DOCS")))
	slices.SortFunc(rows, func(a, b tableRow) int { return strings.Compare(a.name, b.name) })
	return rows
}

// shortestLine returns the command with as few arguments as its arity allows.
func (r tableRow) shortestLine() []string {
	line := strings.Split(r.name, "|")
	for int64(len(line)) < max(r.arity, -r.arity) {
		line = append(line, "1")
	}
	return line
}

// blogMayRun reports whether blog has the permission for a command, at least with some keys.
func (s *sharedCluster) blogMayRun(r tableRow) bool {
	verdict := suite.MustDo(s.t, s.leader, append([]string{"ACL", "DRYRUN", "blog"}, r.shortestLine()...)...)
	return !strings.Contains(verdict.(string), "no permissions to run")
}

// optionsOf returns the tokens in a tree of arguments, such as EX and NX.
func optionsOf(arguments []any) (tokens []string) {
	for _, argument := range arguments {
		fields := fieldsOf(argument)
		if token, ok := fields["token"].(string); ok {
			tokens = append(tokens, token)
		}
		inner, _ := fields["arguments"].([]any)
		tokens = append(tokens, optionsOf(inner)...)
	}
	return tokens
}

// randomArguments returns words that follow a tree of arguments, and include an option unless that is "".
func (s *sharedCluster) randomArguments(dice *rand.Rand, arguments []any, option string) (words []string) {
	hasOption := func(argument any) bool { return slices.Contains(optionsOf([]any{argument}), option) }
	for _, argument := range arguments {
		fields := fieldsOf(argument)
		flags, _ := fields["flags"].([]any)
		if slices.Contains(flags, "optional") && !hasOption(argument) && dice.IntN(3) > 0 {
			continue
		}
		if token, ok := fields["token"].(string); ok {
			words = append(words, token)
		}
		inner, _ := fields["arguments"].([]any)
		switch kind := fields["type"].(string); kind {
		case "pure-token":
		case "block":
			words = append(words, s.randomArguments(dice, inner, option)...)
		case "oneof":
			i := slices.IndexFunc(inner, hasOption)
			if i < 0 {
				i = dice.IntN(len(inner))
			}
			words = append(words, s.randomArguments(dice, inner[i:i+1], option)...)
		default:
			values := s.valuesFor(fields["name"].(string), kind)
			words = append(words, values[dice.IntN(len(values))])
		}
	}
	return words
}

func (s *sharedCluster) valuesFor(name, kind string) []string {
	for _, by := range []string{name, kind} {
		if values := s.guesses[by]; values != nil {
			return values
		}
	}
	return s.guesses["anything"]
}

// guessesFor returns sharedCluster.guesses, given some of wiki's keys, its subscriber's id and the handle of a session.
func guessesFor(ofWiki []string, client, handle string) map[string][]string {
	keys := slices.Sorted(slices.Values(ofWiki))
	for _, key := range slices.Sorted(maps.Keys(wikiKeys)) {
		keys = append(keys, strings.Replace(key, "wiki:", "blog:", 1), "blog:sess:ada")
	}
	channels := []string{"wiki:news", "blog:news", "__redis__:invalidate", "__keyevent@0__:set"}
	return map[string][]string{
		"anything": {"ada", "1", "*", "wiki:string", "blog:string"},
		"key":      keys, "channel": channels, "shardchannel": channels,
		"pattern": {"*", "wiki:*", "blog:*"}, "library-name-pattern": {"*"},
		"prefix": {"", "wiki:sess:", "blog:sess:"},
		"user":   {"ada"}, "handle": {handle}, "duration": {"5m"}, "client-id": {client},
		"function": {"wiki"}, "library-name": {"wiki"},
		"function-code": {"#!lua name=wiki\nredis.register_function('wiki', function() end)"},
		"script":        {"return redis.call('SCAN', 0, 'COUNT', 1000)", "return redis.call('GET', 'wiki:string')", "return _G"},
		"cursor":        {"0"}, "count": {"1", "1000"}, "type": {"string"},
		"timeout": {"0.001"}, "milliseconds": {"1"}, "integer": {"1"}, "double": {"1"}, "unix-time": {"4000000000000"},
	}
}
