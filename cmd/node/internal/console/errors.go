package console

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/gomodule/redigo/redis"

	"holdfast/internal/errcode"
)

// apiError is an error response of the API, with its HTTP status. Like a Redis error reply, its text begins with a code
// such as ERR.
type apiError struct {
	status int
	text   string
}

func (e *apiError) Error() string { return e.text }

func badRequest(format string, args ...any) error {
	return &apiError{http.StatusBadRequest, "ERR " + fmt.Sprintf(format, args...)}
}

// toAPIError converts an error, such as a Redis error reply, to an apiError whose HTTP status matches the error's code.
func toAPIError(err error) *apiError {
	if known, ok := errors.AsType[*apiError](err); ok {
		return known
	}
	text := err.Error()
	if reply, ok := errors.AsType[redis.Error](err); ok { // use the bare reply, because a wrapper's text would hide the leading code
		text = reply.Error()
	}
	if c, ok := errors.AsType[errcode.Error](err); ok && !strings.HasPrefix(text, c.Code()+" ") {
		text = c.Code() + " " + text
	}
	code, _, _ := strings.Cut(text, " ")
	switch code {
	case "NOAUTH", "WRONGPASS":
		return &apiError{http.StatusUnauthorized, text}
	case "NOPERM", "DENIED":
		return &apiError{http.StatusForbidden, text}
	case "ERR", "WRONGTYPE":
		return &apiError{http.StatusBadRequest, text}
	case "CLUSTERDOWN", "LOADING", "UNCERTAIN", "TRYAGAIN", "OOM":
		return &apiError{http.StatusServiceUnavailable, text}
	}
	// An error without a known code is taken for a broken connection, so the outcome is unknown.
	return &apiError{http.StatusServiceUnavailable, "UNCERTAIN " + text}
}
