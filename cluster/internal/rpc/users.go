package rpc

import (
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// EncodeUsers appends the number of users to e, followed by each user's line as ACL LIST prints it.
func EncodeUsers(e *wire.Encoder, users []*fsm.User) {
	e.Uint(uint64(len(users)))
	for _, user := range users {
		e.String(user.String())
	}
}

// DecodeUsers decodes and parses the ACL users that EncodeUsers has written.
func DecodeUsers(d *wire.Decoder) (*fsm.Users, error) {
	lines := make([]string, d.Count())
	for i := range lines {
		lines[i] = d.String()
	}
	if d.Err != nil {
		return nil, d.Err
	}
	return fsm.ParseUsers(lines)
}
