package console

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/gomodule/redigo/redis"

	"holdfast/internal/errcode"
)

// apiError is a refusal. Like an error reply, its text begins with a code.
type apiError struct {
	status int
	text   string
}

func (e *apiError) Error() string { return e.text }

func badRequest(format string, args ...any) error {
	return &apiError{http.StatusBadRequest, "ERR " + fmt.Sprintf(format, args...)}
}

// explain gives an error of the server, or an error reply, its HTTP status.
func explain(err error) *apiError {
	if known, ok := errors.AsType[*apiError](err); ok {
		return known
	}
	text := err.Error()
	if reply, ok := errors.AsType[redis.Error](err); ok { // what wraps it would hide its code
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
	case "CLUSTERDOWN", "UNCERTAIN", "TRYAGAIN", "OOM":
		return &apiError{http.StatusServiceUnavailable, text}
	}
	return &apiError{http.StatusServiceUnavailable, "UNCERTAIN " + text} // the connection broke
}
