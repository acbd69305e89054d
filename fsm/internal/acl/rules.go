package acl

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
)

// ruleError says what is wrong with an ACL rule, in Redis's wording.
type ruleError string

func (e ruleError) Error() string { return string(e) }

// ErrSyntax is the error for a malformed rule.
const ErrSyntax ruleError = "Syntax error"

const (
	errRuleCommand  ruleError = "Unknown command or category name in ACL"
	errRuleHash     ruleError = "The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters"
	errRulePassword ruleError = "The password you are trying to remove from the user does not exist"

	errRuleKeys ruleError = "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not have any effect. " +
		"Try 'resetkeys' to start with an empty list of patterns"
	errRuleChannels ruleError = "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and does not have any effect. " +
		"Try 'resetchannels' to start with an empty list of channels"
)

// CommandNames knows the commands and categories that rules may name.
type CommandNames interface {
	HasCommand(name string) bool // name is a full name: "get", "config|get"
	HasCategory(name string) bool
}

// Dialect says how ACL rules are parsed. The zero value is the current dialect, in which rules may name any command.
type Dialect struct {
	Names CommandNames // the commands that rules may name; nil allows any

	// Version3 reproduces two bugs of cluster versions 1 to 3, whose log entries must replay as they were first
	// applied: see parseKeys and addKeys.
	Version3 bool

	NoDatabases bool // the rules for databases are syntax errors, as before cluster version 7
}

// With returns a copy of the user with the given rules applied. If err is not nil, bad is the offending rule.
func (u *User) With(rules []string, d Dialect) (changed *User, bad string, err error) {
	changed = u.clone()
	for _, rule := range rules {
		if err := changed.apply(rule, d); err != nil {
			return nil, rule, err
		}
	}
	changed.derive()
	return changed, "", nil
}

func (s *Selector) allowsAll() bool {
	return s.AllKeys && s.AllChannels && !s.LimitsDatabases && len(s.Commands) == 1 && s.Commands[0] == "+@all"
}

// IsWord reports whether a name or a rule can be one word of a line of ACL LIST.
func IsWord(text string) bool { return text != "" && !strings.ContainsAny(text, " \t\r\n\v\f\x00") }

// PasswordRule replaces the password in a rule ">password" or "<password" by its hash. It
// returns other rules as they are.
func PasswordRule(rule string) string {
	if rule == "" || rule[0] != '>' && rule[0] != '<' {
		return rule
	}
	prefix := "#"
	if rule[0] == '<' {
		prefix = "!"
	}
	return prefix + PasswordHash(rule[1:])
}

// PasswordHash returns the form in which a password is stored: its SHA-256 in hexadecimal digits.
func PasswordHash(password string) string {
	sum := sha256.Sum256([]byte(password))
	return hex.EncodeToString(sum[:])
}

func (u *User) apply(rule string, d Dialect) error {
	switch word := strings.ToLower(rule); {
	case word == "on":
		u.Enabled = true
	case word == "off":
		u.Enabled = false
	case word == "nopass":
		u.NoPass, u.Passwords = true, nil
	case word == "resetpass":
		u.NoPass, u.Passwords = false, nil
	case word == "sanitize-payload", word == "skip-sanitize-payload":
		u.Sanitize = word
	case word == "clearselectors":
		u.Selectors = u.Selectors[:1]
	case word == "reset":
		*u = User{Name: u.Name, Sanitize: "sanitize-payload", Selectors: []Selector{newSelector()}}
	case strings.HasPrefix(rule, ">"), strings.HasPrefix(rule, "<"):
		return u.apply(PasswordRule(rule), d)
	case strings.HasPrefix(rule, "#"):
		return u.addPassword(rule[1:])
	case strings.HasPrefix(rule, "!"):
		return u.removePassword(rule[1:])
	case strings.HasPrefix(rule, "("):
		return u.addSelector(rule, d)
	default:
		return u.Selectors[0].apply(rule, d)
	}
	return nil
}

func validHash(hash string) bool {
	return len(hash) == 64 && strings.Trim(hash, "0123456789abcdef") == ""
}

func (u *User) addPassword(hash string) error {
	if !validHash(hash) {
		return errRuleHash
	}
	if !slices.Contains(u.Passwords, hash) {
		u.Passwords = append(u.Passwords, hash)
	}
	u.NoPass = false
	return nil
}

func (u *User) removePassword(hash string) error {
	if !validHash(hash) {
		return errRuleHash
	}
	i := slices.Index(u.Passwords, hash)
	if i < 0 {
		return errRulePassword
	}
	u.Passwords = slices.Delete(u.Passwords, i, i+1)
	return nil
}

func (u *User) addSelector(rule string, d Dialect) error {
	inner, closed := strings.CutSuffix(rule[1:], ")")
	if !closed {
		return ErrSyntax
	}
	s := newSelector()
	for _, word := range strings.Fields(inner) {
		if err := s.apply(word, d); err != nil {
			return err
		}
	}
	u.Selectors = append(u.Selectors, s)
	return nil
}

func (s *Selector) apply(rule string, d Dialect) error {
	switch word := strings.ToLower(rule); {
	case rule == "": // Redis accepts an empty rule
	case !IsWord(rule):
		return ErrSyntax
	case word == "allkeys" || rule == "~*":
		s.AllKeys, s.Keys = true, nil
	case word == "resetkeys":
		s.AllKeys, s.Keys = false, nil
	case word == "allchannels" || rule == "&*":
		s.AllChannels, s.Channels = true, nil
	case word == "resetchannels":
		s.AllChannels, s.Channels = false, nil
	case word == "allcommands":
		s.Commands = []string{"+@all"}
	case word == "nocommands":
		s.Commands = []string{"-@all"}
	case isDatabaseRule(word) && !d.NoDatabases:
		return s.setDatabases(word)
	case isKeyRule(rule):
		k, err := parseKeys(rule, d)
		if err != nil {
			return err
		}
		return s.addKeys(k, d)
	case strings.HasPrefix(rule, "&"):
		if s.AllChannels {
			return errRuleChannels
		}
		if !slices.Contains(s.Channels, rule[1:]) {
			s.Channels = append(s.Channels, rule[1:])
		}
	case strings.HasPrefix(rule, "+"), strings.HasPrefix(rule, "-"):
		return s.addCommand(word, d.Names)
	default:
		return ErrSyntax
	}
	return nil
}

func isKeyRule(rule string) bool { return strings.HasPrefix(rule, "~") || strings.HasPrefix(rule, "%") }

// parseKeys parses a key rule such as ~a:* or %R~a:*.
func parseKeys(rule string, d Dialect) (KeyPattern, error) {
	if rule[0] == '~' {
		return KeyPattern{rule[1:], true, true}, nil
	}
	uses, pattern, found := strings.Cut(rule[1:], "~")
	uses = strings.ToLower(uses)
	if !found || uses == "" || strings.Trim(uses, "rw") != "" {
		return KeyPattern{}, ErrSyntax
	}
	if d.Version3 {
		// Cluster versions 1 to 3 locate the pattern in the rule by its lower-cased length, which differs from the real
		// length for some letters and invalid bytes.
		start := len(rule) - len(strings.ToLower(pattern))
		if start < 0 {
			return KeyPattern{}, ErrSyntax
		}
		pattern = rule[start:]
	}
	return KeyPattern{pattern, strings.Contains(uses, "r"), strings.Contains(uses, "w")}, nil
}

// everyKey is the pattern that Selector.AllKeys stands for.
var everyKey = KeyPattern{"*", true, true}

// addKeys adds a key pattern, or widens the permissions of an equal pattern in the list. If %R~* and %W~* combine to
// everyKey, cluster version 3 leaves that pattern in the list instead of setting AllKeys. ACL LIST prints both forms
// identically, so the current dialect treats them alike.
func (s *Selector) addKeys(k KeyPattern, d Dialect) error {
	if s.AllKeys || !d.Version3 && slices.Contains(s.Keys, everyKey) {
		return errRuleKeys
	}
	merged := k
	i := slices.IndexFunc(s.Keys, func(other KeyPattern) bool { return other.Pattern == k.Pattern })
	if i >= 0 {
		merged.Read = k.Read || s.Keys[i].Read
		merged.Write = k.Write || s.Keys[i].Write
	}
	switch {
	case k == everyKey, merged == everyKey && !d.Version3:
		s.AllKeys, s.Keys = true, nil
	case i >= 0:
		s.Keys[i] = merged
	default:
		s.Keys = append(s.Keys, k)
	}
	return nil
}

// addCommand appends a command rule, and drops the earlier rules that it overrides.
func (s *Selector) addCommand(rule string, names CommandNames) error {
	name := rule[1:]
	if name == "" {
		return errRuleCommand
	}
	if category, ok := strings.CutPrefix(name, "@"); ok {
		if category == "all" {
			s.Commands = []string{rule}
			return nil
		}
		if names != nil && !names.HasCategory(category) {
			return errRuleCommand
		}
	} else if names != nil && !names.HasCommand(name) {
		// As in older Redis versions, a rule such as +select|0 may allow a command with one specific first argument, if
		// the command has no subcommands.
		command, argument, found := strings.Cut(name, "|")
		if !found || argument == "" || rule[0] == '-' || !names.HasCommand(command) || names.HasCommand(command+"|help") {
			return errRuleCommand
		}
	}
	s.Commands = slices.DeleteFunc(s.Commands, func(other string) bool {
		return other != "+@all" && other != "-@all" && (other[1:] == name || strings.HasPrefix(other[1:], name+"|"))
	})
	s.Commands = append(s.Commands, rule)
	return nil
}

// MergeSelectors joins the words of selectors that were sent as several arguments: "(+get"
// "~a)" becomes "(+get ~a)". bad is the first word of a selector that is not closed, or "".
func MergeSelectors(words []string) (rules []string, bad string) {
	for i := 0; i < len(words); i++ {
		rule := words[i]
		for strings.HasPrefix(rule, "(") && !strings.HasSuffix(rule, ")") {
			i++
			if i == len(words) {
				first, _, _ := strings.Cut(rule, " ")
				return nil, first
			}
			rule += " " + words[i]
		}
		rules = append(rules, rule)
	}
	return rules, ""
}
