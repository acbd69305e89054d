// Package retry has what loops that try again share: polling, and the mark of an error that ends them.
package retry

import "errors"

// Final marks an error as one that another attempt would repeat.
func Final(err error) error { return finalError{err} }

// IsFinal reports whether an error, or one that it wraps, comes from Final.
func IsFinal(err error) bool { return errors.As(err, new(finalError)) }

type finalError struct{ error }

func (f finalError) Unwrap() error { return f.error }
