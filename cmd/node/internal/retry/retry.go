// Package retry has helpers for retry loops: polling, and a wrapper for errors that must not be retried.
package retry

import "errors"

// Final marks an error as permanent: another attempt would fail in the same way.
func Final(err error) error { return finalError{err} }

// IsFinal reports whether an error, or one that it wraps, comes from Final.
func IsFinal(err error) bool { return errors.As(err, new(finalError)) }

type finalError struct{ error }

func (f finalError) Unwrap() error { return f.error }
