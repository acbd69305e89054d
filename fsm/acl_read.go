package fsm

import "slices"

// ReadAs returns the command line of a SESSION LIST, COUNT or HISTORY, or of a SCAN, with the option that applies the permissions of
// the named ACL user, which needs cluster version 7. The line can then run as a read, although a read has no
// Request.User. ok is false for other commands.
func (c *Command) ReadAs(args [][]byte, user string) (_ [][]byte, ok bool) {
	at := c.readerPosition()
	if at == 0 {
		return args, false
	}
	return slices.Concat(args[:at], [][]byte{[]byte("AS"), []byte(user)}, args[at:]), true
}

// ReadsAs reports whether a command line is one that ReadAs has returned for the named ACL user.
func (c *Command) ReadsAs(args [][]byte, user string) bool {
	at := c.readerPosition()
	return at > 0 && hasReaderAt(args, at) && string(args[at+1]) == user
}

// readerPosition returns the index in a command line at which ReadAs inserts its option, or 0 if the command has none.
func (c *Command) readerPosition() int {
	switch {
	case c.isSessionQuery():
		return 3
	case c.isScan():
		return 2
	}
	return 0
}

func hasReaderAt(args [][]byte, at int) bool { return len(args) > at+1 && is(args[at], "AS") }
