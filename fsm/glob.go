package fsm

import "holdfast/fsm/internal/glob"

// Match reports whether s matches a glob-style pattern of Redis, as in KEYS: see glob.Match.
func Match(pattern, s []byte) bool { return glob.Match(pattern, s) }

// MatchWithin is like Match, but gives up and returns false when *steps reaches 0. Each pattern byte compared subtracts
// one from *steps.
func MatchWithin(pattern, s []byte, steps *int) bool { return glob.MatchWithin(pattern, s, steps) }
