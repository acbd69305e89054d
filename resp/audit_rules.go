package resp

import (
	"log/slog"
	"slices"
	"strings"

	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/fsm/session"
	"holdfast/internal/audit"
	"holdfast/internal/keytext"
)

// auditRule says how a command appears in the audit trail.
type auditRule struct {
	class audit.Class
	// applies reports whether a command line is audited; nil means that all are. The line may have the wrong arity.
	applies func(args [][]byte) bool
	// details returns what the line says about the arguments of a call that has or may have run; it may be nil.
	details func(call fsm.Call, reply fsm.Reply) []slog.Attr
	// actsAnyway reports whether a command line changes something even if its reply is 0; nil means that none does.
	actsAnyway func(args [][]byte) bool
	// recordsItself means that the handler records the command, unless it returns an error.
	recordsItself bool
}

// auditRules has the commands that change the cluster or a server, that destroy keys or sessions wholesale, or that read
// passwords or the keys of other clients. TestEveryCommandIsAudited in test/e2e has the reasons for leaving the others out.
var auditRules = map[string]*auditRule{
	"acl|deluser":       {class: audit.Change, details: userNamesAs("names")},
	"acl|getuser":       {class: audit.Poll, details: userNamesAs("name")},
	"acl|list":          {class: audit.Poll},
	"acl|load":          {class: audit.Change},
	"acl|log":           {class: audit.Poll, details: wordsAs("option")},
	"acl|save":          {},
	"acl|setuser":       {class: audit.Change, details: aclRuleDetails},
	"bgsave":            {},
	"client|kill":       {details: wordsAs("filter"), actsAnyway: hasWord("USER")},
	"client|pause":      {details: wordsAs("options")},
	"client|unblock":    {details: wordsAs("options")},
	"client|unpause":    {},
	"cluster|failover":  {class: audit.Change, details: wordsAs("option")},
	"cluster|forget":    {class: audit.Change, details: wordsAs("id")},
	"cluster|meet":      {},
	"config|get":        {class: audit.Poll, applies: readsPassword},
	"config|resetstat":  {},
	"config|rewrite":    {},
	"config|set":        {class: audit.Change, details: settingDetails},
	"debug":             {details: func(call fsm.Call, _ fsm.Reply) []slog.Attr { return textDetail("subcommand", call.Args[1]) }},
	"flushall":          {},
	"flushdb":           {details: func(call fsm.Call, _ fsm.Reply) []slog.Attr { return []slog.Attr{slog.Int("db", int(call.DB))} }},
	"function|delete":   {details: wordsAs("library")},
	"function|flush":    {},
	"function|load":     {details: libraryDetails},
	"function|restore":  {},
	"latency|reset":     {},
	"migration|changes": {class: audit.Poll},
	"migration|fence":   {class: audit.Change},
	"migration|set":     {class: audit.Change, details: migrationDetails},
	"monitor":           {},
	"policy|del":        {class: audit.Change, details: wordsAs("policy")},
	"policy|preset":     {class: audit.Change, details: wordsAs("preset")},
	"policy|set":        {class: audit.Change, details: wordsAs("policy")},
	"psync":             {recordsItself: true},
	"save":              {},
	"script|flush":      {},
	"session|revoke":    {applies: startsRevoke, details: sessionDetails, actsAnyway: hasWord("BLOCK")},
	"session|revokeall": {class: audit.Change, applies: startsRevoke, details: sessionDetails},
	"session|unfence":   {details: sessionDetails},
	"shutdown":          {class: audit.Change},
	"slowlog|get":       {class: audit.Poll},
	"slowlog|reset":     {},
	"swapdb":            {details: func(call fsm.Call, _ fsm.Reply) []slog.Attr { return textDetail("dbs", call.Args[1:]...) }},
	"sync":              {recordsItself: true},
}

// hasNoEffect reports whether a command has found nothing to change. Every audited command whose reply is a number counts
// what it has changed.
func (r *auditRule) hasNoEffect(args [][]byte, reply fsm.Reply) bool {
	count, isCounted := countIn(reply)
	return isCounted && count == 0 && (r.actsAnyway == nil || !r.actsAnyway(args))
}

// hasWord returns a function that reports whether the arguments of a subcommand include a word, in any case.
func hasWord(word string) func(args [][]byte) bool {
	return func(args [][]byte) bool {
		return slices.ContainsFunc(args[2:], func(arg []byte) bool { return strings.EqualFold(string(arg), word) })
	}
}

// readsPassword reports whether a CONFIG GET names a secret parameter. Many clients read other parameters whenever they
// connect.
func readsPassword(args [][]byte) bool {
	return slices.ContainsFunc(args[2:], func(pattern []byte) bool {
		return slices.ContainsFunc(secretParameters, func(name string) bool {
			_, shown := shownAs(name, string(pattern))
			return shown
		})
	})
}

// startsRevoke reports whether a revoke is more than an agent's question for the result of a job: see fsm.PollJob.
func startsRevoke(args [][]byte) bool { return polledJob(args) == 0 }

// maxDetailBytes is how much of a detail an audit line keeps.
const maxDetailBytes = 4096

// textDetail returns one detail with the words, or none if there are no words.
func textDetail[T string | []byte](name string, words ...T) []slog.Attr {
	if len(words) == 0 {
		return nil
	}
	var text strings.Builder
	for _, word := range words {
		if text.Len() <= maxDetailBytes {
			text.WriteString(" " + truncated(word, maxDetailBytes))
		}
	}
	return []slog.Attr{slog.String(name, truncated(text.String()[1:], maxDetailBytes))}
}

// wordsAs returns the details of a subcommand whose arguments may all be shown.
func wordsAs(name string) func(fsm.Call, fsm.Reply) []slog.Attr {
	return func(call fsm.Call, _ fsm.Reply) []slog.Attr { return textDetail(name, call.Args[2:]...) }
}

func settingDetails(call fsm.Call, _ fsm.Reply) []slog.Attr {
	var words [][]byte
	for pair := range slices.Chunk(call.Args[2:], 2) {
		if slices.Contains(secretParameters, strings.ToLower(string(pair[0]))) {
			pair = [][]byte{pair[0], hidden}
		}
		words = append(words, pair...)
	}
	return textDetail("settings", words...)
}

func libraryDetails(call fsm.Call, _ fsm.Reply) []slog.Attr {
	name, err := fsm.LibraryName(string(call.Args[len(call.Args)-1]))
	if err != nil {
		return nil
	}
	return textDetail("library", name)
}

func migrationDetails(call fsm.Call, _ fsm.Reply) []slog.Attr {
	record, _ := status.ParseMigration(string(call.Args[3])) // MIGRATION SET has accepted the record
	return textDetail("phase", string(record.Phase))
}

// aclRuleDetails shows the rules of ACL SETUSER without passwords and their hashes, and without the patterns that name a
// single key or channel.
func aclRuleDetails(call fsm.Call, _ fsm.Reply) []slog.Attr {
	var rules []string
	for _, arg := range call.Args[3:] {
		for rule := range strings.FieldsSeq(withoutPassword(arg)) { // a selector is one argument with several rules
			rules = append(rules, withoutName(rule))
		}
	}
	return append(textDetail("name", withoutPassword(call.Args[2])), textDetail("rules", rules...)...)
}

// userNamesAs returns the details of a subcommand whose arguments name ACL users.
func userNamesAs(name string) func(fsm.Call, fsm.Reply) []slog.Attr {
	return func(call fsm.Call, _ fsm.Reply) []slog.Attr {
		var names []string
		for _, arg := range call.Args[2:] {
			names = append(names, withoutPassword(arg))
		}
		return textDetail(name, names...)
	}
}

// withoutPassword hides the rest of an ACL rule that adds or removes a password. It is applied to users' names too, because
// such a rule becomes the name if ACL SETUSER lacks one.
func withoutPassword(rule []byte) string {
	if len(rule) > 0 && strings.IndexByte("><#!", rule[0]) >= 0 {
		return string(rule[:1]) + string(hidden)
	}
	return string(rule)
}

// withoutName hides the pattern of an ACL rule for keys or channels, unless it ends in a wildcard.
func withoutName(rule string) string {
	at := strings.IndexAny(rule, "~&")
	if at < 0 || strings.HasSuffix(strings.TrimSuffix(rule, ")"), "*") {
		return rule
	}
	return rule[:at+1] + string(hidden)
}

// sessionDetails shows the options of a revoke or of SESSION UNFENCE, and how many sessions it has affected.
func sessionDetails(call fsm.Call, reply fsm.Reply) (details []slog.Attr) {
	count, isFinal := countIn(reply)
	for pair := range slices.Chunk(call.Args[2:], 2) {
		option := strings.ToLower(string(pair[0]))
		if len(pair) < 2 || !slices.Contains(sessionOptions, option) {
			continue
		}
		value := string(pair[1])
		_, isHandle := session.ParseHandle(pair[1])
		if !isHandle && (reply.IsError() || option == "user" && isFinal && count == 0) {
			value = keytext.Words(value) // what has matched no session may be a key that was pasted by mistake
		}
		details = append(details, textDetail(option, value)...)
	}
	if isFinal {
		details = append(details, slog.Int64(audit.Affected, count))
	}
	return details
}

var sessionOptions = []string{"user", "handle", "except", "before", "block", "prefix", "db"}

// countIn returns the number of an integer reply.
func countIn(reply fsm.Reply) (count int64, ok bool) {
	if len(reply) < 3 || reply[0] != ':' {
		return 0, false
	}
	return fsm.ParseInt(reply[1 : len(reply)-2])
}
