// Package sessions generates the sessions of web frameworks for benchmarks and drills.
//
// Uniform data flatters a store: equal sizes are overwritten in place, sequential keys keep an index in the processor's cache,
// and padding compresses away. Here ids, tokens, times and sizes vary as on a real site. Each session is a function of its
// number and version alone, so a load generator keeps no state, and every store gets the same bytes.
package sessions

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Kind is a framework in its default configuration.
type Kind int

// The sessions of Spring are hashes, and all others are strings.
const (
	Express Kind = iota
	Laravel
	PHP
	Django
	Spring
)

// TTL is that of every session. It outlasts any benchmark.
const TTL = 24 * time.Hour

// PerUser is the number of a user's sessions. Their numbers are consecutive, and begin at a multiple of PerUser.
const PerUser = 3

var (
	ttlSeconds = strconv.Itoa(int(TTL.Seconds()))
	ttlMillis  = strconv.Itoa(int(TTL.Milliseconds()))
)

var frameworks = [...]struct{ name, prefix string }{
	Express: {"express", "sess:"},
	Laravel: {"laravel", "laravel-database-laravel-cache-"},
	PHP:     {"php", "PHPREDIS_SESSION:"},
	Django:  {"django", ":1:django.contrib.sessions.cache"},
	Spring:  {"spring", "spring:session:sessions:"},
}

// All returns every kind.
func All() []Kind { return []Kind{Express, Laravel, PHP, Django, Spring} }

// Parse returns the kind with a name, such as "express".
func Parse(name string) (Kind, error) {
	for _, k := range All() {
		if strings.EqualFold(name, k.String()) {
			return k, nil
		}
	}
	return 0, fmt.Errorf("%q is no kind of session: want one of %v", name, All())
}

// String returns the kind's name, which is also that of its preset.
func (k Kind) String() string { return frameworks[k].name }

// Prefix returns the beginning of the kind's keys.
func (k Kind) Prefix() string { return frameworks[k].prefix }

// Preset returns the command POLICY PRESET that recognizes the kind.
func (k Kind) Preset() []string {
	if k == PHP {
		return []string{"POLICY", "PRESET", k.String(), "PATH", "user_id"}
	}
	return []string{"POLICY", "PRESET", k.String()}
}

// Key returns the key of session i.
func (k Kind) Key(i int) string {
	d := newDice(ofKey, i)
	key := append(make([]byte, 0, 80), k.Prefix()...)
	switch k {
	case Express:
		key = d.text(key, base64URL, 32)
	case Laravel:
		key = d.text(key, alphanumeric, 40)
	case PHP:
		key = d.text(key, hexadecimal, 32)
	case Django:
		key = d.text(key, lowerAndDigits, 32)
	case Spring:
		key = d.uuid(key)
	}
	return string(key)
}

// User returns the user of session i, as the kind's preset finds it.
func (k Kind) User(i int) string { return string(k.appendUser(nil, i)) }

func (k Kind) appendUser(b []byte, i int) []byte {
	d := newDice(ofUserID, i/PerUser)
	switch k {
	case Express:
		return d.text(b, hexadecimal, 24)
	case Spring:
		b = d.word(b)
		b = appendInt(b, userNumber(i))
		return append(b, "@example.com"...)
	}
	return appendInt(b, userNumber(i))
}

// userNumber scatters the users, who do not log in in the order of their ids. An odd factor keeps 2^26 of them distinct.
func userNumber(i int) int { return 1 + i/PerUser*40_503_913%(1<<26) }

// Value returns session i after its version-th save, or after its login for version 0. It panics for Spring.
func (k Kind) Value(i, version int) string {
	s := newSource(i, version)
	value := make([]byte, 0, 768)
	switch k {
	case Express:
		return string(s.express(value))
	case Laravel:
		return string(s.laravel(value))
	case PHP:
		return string(s.php(value))
	case Django:
		return string(s.django(value))
	}
	panic("sessions: a session of Spring is a hash")
}

// Create returns the commands that store session i with its TTL.
func (k Kind) Create(i int) [][]string {
	if k != Spring {
		return k.Save(i, 0)
	}
	key, s := k.Key(i), newSource(i, 0)
	return [][]string{append([]string{"HMSET", key}, s.spring()...), {"PEXPIRE", key, ttlMillis}}
}

// Read returns the command that reads session i.
func (k Kind) Read(i int) []string {
	if k == Spring {
		return []string{"HGETALL", k.Key(i)}
	}
	return []string{"GET", k.Key(i)}
}

// Save returns the commands of the version-th save of session i. Spring saves only the time of the access, and the TTL.
func (k Kind) Save(i, version int) [][]string {
	key := k.Key(i)
	switch k {
	case Spring:
		s := newSource(i, version)
		return [][]string{{"HMSET", key, "lastAccessedTime", javaTime(s.savedAt)}, {"PEXPIRE", key, ttlMillis}}
	case Laravel, PHP:
		return [][]string{{"SETEX", key, ttlSeconds, k.Value(i, version)}}
	}
	return [][]string{{"SET", key, k.Value(i, version), "EX", ttlSeconds}}
}
