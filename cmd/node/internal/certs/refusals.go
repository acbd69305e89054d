package certs

import (
	"slices"
	"sync"
)

// Refusals collects why changed files are not in use. A process goes on with the old ones, so without this only its next start
// would show that they are broken. A nil *Refusals collects nothing.
type Refusals struct {
	byLoader sync.Map // of strings
}

// Watched returns load, which also keeps its last error in r. It is an argument for Reloaded.
func Watched[T any](r *Refusals, load func() (T, error)) func() (T, error) {
	if r == nil {
		return load
	}
	return func() (T, error) {
		value, err := load()
		if err != nil {
			r.byLoader.Store(&load, err.Error())
		} else {
			r.byLoader.Delete(&load)
		}
		return value, err
	}
}

// All returns the errors that still hold, sorted.
func (r *Refusals) All() (reasons []string) {
	for _, reason := range r.byLoader.Range {
		reasons = append(reasons, reason.(string))
	}
	slices.Sort(reasons)
	return reasons
}
