package certs

import (
	"slices"
	"sync"
)

// ReloadErrors records why changed certificate or secret files could not be reloaded. The process keeps using the old
// contents, so without this record only its next start would reveal that the files are broken. A nil *ReloadErrors
// records nothing.
type ReloadErrors struct {
	byLoader sync.Map // maps each watched load function to the text of its last error
}

// Watched wraps a load function for Reloaded, so that a failure is recorded in r and a later success clears it.
func Watched[T any](r *ReloadErrors, load func() (T, error)) func() (T, error) {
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

// All returns the sorted error messages of the loaders whose last attempt failed.
func (r *ReloadErrors) All() (reasons []string) {
	for _, reason := range r.byLoader.Range {
		reasons = append(reasons, reason.(string))
	}
	slices.Sort(reasons)
	return reasons
}
