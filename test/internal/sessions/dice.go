package sessions

import (
	"math/bits"
	"math/rand/v2"
	"strconv"
	"time"
)

const (
	hexadecimal    = "0123456789abcdef"
	lower          = "abcdefghijklmnopqrstuvwxyz"
	lowerAndDigits = lower + "0123456789"
	alphanumeric   = lowerAndDigits + "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
	base64URL      = alphanumeric + "-_"
)

// The independent sequences of random numbers. Each version of a session has its own, from ofSave on.
const (
	ofKey = iota
	ofUserID
	ofUser
	ofSession
	ofSave
)

// dice append random text to a buffer. They allocate nothing, because a load generator shares the processors with the servers.
type dice struct{ pcg rand.PCG }

func newDice(sequence, number int) (d dice) {
	const spread = 0x9e3779b97f4a7c15 // neighbouring seeds would give similar first numbers
	d.pcg.Seed(uint64(number+1)*spread, uint64(sequence+1)*spread)
	return d
}

// below returns a number from 0 to n-1.
func (d *dice) below(n int) int { return int(d.pcg.Uint64() % uint64(n)) }

// percent returns true so often.
func (d *dice) percent(chance int) bool { return d.below(100) < chance }

// text appends so many characters of an alphabet, which has at most 64.
func (d *dice) text(b []byte, alphabet string, length int) []byte {
	var index, rest uint64
	for i := range length {
		if i%8 == 0 {
			rest = d.pcg.Uint64()
		}
		index, rest = bits.Mul64(rest, uint64(len(alphabet)))
		b = append(b, alphabet[index])
	}
	return b
}

func (d *dice) word(b []byte) []byte { return d.text(b, lower, 3+d.below(8)) }

func (d *dice) uuid(b []byte) []byte {
	b = d.text(b, hexadecimal, 36)
	id := b[len(b)-36:]
	id[8], id[13], id[18], id[23] = '-', '-', '-', '-'
	id[14], id[19] = '4', "89ab"[d.below(4)] // the version and the variant
	return b
}

func (d *dice) ip(b []byte) []byte {
	b = appendInt(b, 1+d.below(223))
	for range 3 {
		b = appendInt(append(b, '.'), d.below(256))
	}
	return b
}

// path appends the path of a shop's page.
func (d *dice) path(b []byte) []byte {
	switch d.below(5) {
	case 0:
		return d.word(append(b, "/search?for="...))
	case 1:
		return appendInt(append(b, "/invoices/"...), d.below(5_000_000))
	}
	b = append(b, "/catalog"...)
	for range 1 + d.below(4) {
		b = d.word(append(b, '/'))
	}
	return b
}

func appendInt(b []byte, n int) []byte { return strconv.AppendInt(b, int64(n), 10) }

// source has what one version of a session is made of.
type source struct {
	i, version        int
	user              dice // the same for all sessions of the user
	session           dice // the same for all versions
	save              dice
	loggedIn, savedAt time.Time
}

func newSource(i, version int) source {
	const firstLogin, day = 1_700_000_000_000, 86_400_000 // in Unix milliseconds
	s := source{i: i, version: version, user: newDice(ofUser, i/PerUser), session: newDice(ofSession, i), save: newDice(ofSave+version, i)}
	loggedIn := firstLogin + s.session.below(30*day)
	s.loggedIn = time.UnixMilli(int64(loggedIn)).UTC()
	s.savedAt = time.UnixMilli(int64(loggedIn + s.save.below(day))).UTC()
	return s
}
