// Package gorilla tells a failure of redistore's server from a cookie or a session that cannot be decoded. Get returns an
// error and an empty session for both, but only after the second may that session be used.
// See docs/guide/frameworks.md#gorilla in Holdfast's source.
package gorilla

import (
	"errors"

	"github.com/boj/redistore"
	"github.com/gorilla/sessions"
)

// StoreFailed reports whether an error of Get means that the session could not be read. The store must have a Serializer.
func StoreFailed(err error) bool {
	var decoding interface{ IsDecode() bool } // the errors of securecookie, and decodeError
	return err != nil && !errors.As(err, &decoding)
}

// Serializer wraps one of redistore's serializers, and marks its errors for StoreFailed.
type Serializer struct{ redistore.SessionSerializer }

// Deserialize decodes a stored session.
func (s Serializer) Deserialize(data []byte, session *sessions.Session) error {
	if err := s.SessionSerializer.Deserialize(data, session); err != nil {
		return decodeError{err}
	}
	return nil
}

type decodeError struct{ error }

func (decodeError) IsDecode() bool { return true }
