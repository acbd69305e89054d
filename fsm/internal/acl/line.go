package acl

import (
	"cmp"
	"slices"
	"strings"
)

// String returns the user's line in ACL LIST. Read is its inverse.
func (u *User) String() string {
	words := []string{"user", u.Name, "off"}
	if u.Enabled {
		words[2] = "on"
	}
	if u.NoPass {
		words = append(words, "nopass")
	}
	if u.Sanitize != "" {
		words = append(words, u.Sanitize)
	}
	for _, hash := range u.Passwords {
		words = append(words, "#"+hash)
	}
	for i := range u.Selectors {
		words = append(words, u.Selectors[i].describe(i > 0))
	}
	return strings.Join(words, " ")
}

func (s *Selector) describe(inParentheses bool) string {
	var words []string
	if keys := s.KeyList(); keys != "" {
		words = append(words, keys)
	}
	if !s.AllChannels {
		words = append(words, "resetchannels")
	}
	if channels := s.ChannelList(); channels != "" {
		words = append(words, channels)
	}
	if s.LimitsDatabases {
		words = append(words, cmp.Or(s.DatabaseList(), "resetdbs"))
	}
	text := strings.Join(append(words, s.CommandList()), " ")
	if inParentheses {
		return "(" + text + ")"
	}
	return text
}

// KeyList, ChannelList and CommandList return the rules as ACL GETUSER shows them.
func (s *Selector) KeyList() string {
	if s.AllKeys {
		return "~*"
	}
	var words []string
	for _, k := range s.Keys {
		words = append(words, k.String())
	}
	return strings.Join(words, " ")
}

func (s *Selector) ChannelList() string {
	if s.AllChannels {
		return "&*"
	}
	var words []string
	for _, channel := range s.Channels {
		words = append(words, "&"+channel)
	}
	return strings.Join(words, " ")
}

func (s *Selector) CommandList() string { return strings.Join(s.Commands, " ") }

// Read parses a line that User.String has written. It returns nil if String cannot have written the line.
//
// Such a line cannot simply be split into words and applied as rules: a name or a pattern may contain Unicode white
// space, a pattern may end in a parenthesis that closes no selector, and cluster version 3 may have left the pattern
// "~*" (everyKey) before other key patterns.
func Read(line string) *User {
	name, rest, _ := strings.Cut(strings.TrimPrefix(line, "user "), " ")
	texts := strings.Split(rest, " (") // this splits only at selectors, because no other rule begins with "("
	u := NewUser(name)
	keys := readWords(texts[0], u.apply)
	u.Selectors[0].setKeys(keys)
	for _, text := range texts[1:] {
		s := newSelector()
		keys = readWords(strings.TrimSuffix(text, ")"), s.apply)
		s.setKeys(keys)
		u.Selectors = append(u.Selectors, s)
	}
	if !IsWord(name) || u.String() != line {
		return nil
	}
	u.derive()
	return u
}

// readWords returns the key patterns in text, and passes its other words to the callback apply. It ignores invalid
// words; Read notices those because the resulting user prints differently.
func readWords(text string, apply func(rule string, d Dialect) error) (keys []KeyPattern) {
	for word := range strings.SplitSeq(text, " ") {
		if !isKeyRule(word) {
			_ = apply(word, Dialect{})
		} else if k, err := parseKeys(word, Dialect{}); err == nil && IsWord(word) {
			keys = append(keys, k)
		}
	}
	return keys
}

func (s *Selector) setKeys(keys []KeyPattern) {
	s.AllKeys = slices.Equal(keys, []KeyPattern{everyKey})
	if !s.AllKeys {
		s.Keys = keys
	}
}
