package rpc

import (
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// EncodeUsers appends a count, and the line of ACL LIST for each user.
func EncodeUsers(e *wire.Encoder, users []*fsm.User) {
	e.Uint(uint64(len(users)))
	for _, user := range users {
		e.String(user.String())
	}
}

// DecodeUsers reads what EncodeUsers has appended.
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
