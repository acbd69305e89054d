package fsm

import (
	"fmt"
	"strings"
)

// Error is an error for a client, with the code that Redis uses for it: ERR, WRONGTYPE,
// NOAUTH, ...
type Error struct {
	code, text string
	outcome    Fate // FateUnstated in most errors, which FateOf reports as FateAnswered
}

// NewError returns an error that clients see as "-code text".
func NewError(code, text string) *Error { return &Error{code: code, text: text} }

func (e *Error) Code() string  { return e.code }
func (e *Error) Error() string { return e.code + " " + e.text }

// Errors that clients recognize by their text, which is the same as in Redis 7.
var (
	ErrSyntax     = NewError("ERR", "syntax error")
	ErrWrongType  = NewError("WRONGTYPE", "Operation against a key holding the wrong kind of value")
	ErrNotInteger = NewError("ERR", "value is not an integer or out of range")
	ErrNotFloat   = NewError("ERR", "value is not a valid float")
	ErrNoSuchKey  = NewError("ERR", "no such key")
	ErrDBIndex    = NewError("ERR", "DB index is out of range")
	ErrOverflow   = NewError("ERR", "increment or decrement would overflow")
	ErrNaN        = NewError("ERR", "increment would produce NaN or Infinity")
	ErrTooLong    = NewError("ERR", "string exceeds maximum allowed size (proto-max-bulk-len)")
	ErrOffset     = NewError("ERR", "offset is out of range")
	ErrNegative   = NewError("ERR", "value is out of range, must be positive")
)

// ErrArity answers a command with too few or too many arguments. name is the full name, such
// as "config|get".
func ErrArity(name string) error {
	return NewError("ERR", fmt.Sprintf("wrong number of arguments for '%s' command", strings.ToLower(name)))
}

// ErrUnknownCommand answers an unknown command. Like Redis, it quotes the beginning of the
// command line.
func ErrUnknownCommand(args [][]byte) error {
	var quoted strings.Builder
	for _, arg := range args[1:] {
		if quoted.Len() >= 128 {
			break
		}
		fmt.Fprintf(&quoted, "'%.*s' ", 128-quoted.Len(), arg)
	}
	return NewError("ERR", fmt.Sprintf("unknown command '%.128s', with args beginning with: %s", args[0], quoted.String()))
}

// ErrUnknownSubcommand answers a container command, such as OBJECT, with an unknown
// subcommand.
func ErrUnknownSubcommand(container string, sub []byte) error {
	return NewError("ERR", fmt.Sprintf("unknown subcommand '%.128s'. Try %s HELP.", sub, container))
}

// ErrSubcommandSyntax answers a subcommand whose arguments are invalid although their number satisfies Command.Arity.
func ErrSubcommandSyntax(container string, sub []byte) error {
	return NewError("ERR", fmt.Sprintf("unknown subcommand or wrong number of arguments for '%.128s'. Try %s HELP.", sub, container))
}

// ErrInvalidExpire answers a time to live that is not positive, or too large. name is the name
// of the command.
func ErrInvalidExpire(name string) error {
	return NewError("ERR", fmt.Sprintf("invalid expire time in '%s' command", strings.ToLower(name)))
}
