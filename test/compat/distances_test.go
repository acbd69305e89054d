package compat

import (
	"slices"
	"strings"

	"holdfast/test/kit/conversation"
)

// distanceKeys tracks the keys whose scores may be stored distances, which need sameDistances. The geo commands store at keys
// that begin with g. The map has the other keys to which their scores were copied.
type distanceKeys map[string]bool

func (k distanceKeys) areAmong(args []string) bool {
	return slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "g") || k[arg] })
}

// follow adds the destination of a command that has copied such scores.
func (k distanceKeys) follow(args []string, reply conversation.Value) {
	if reply.Kind == '-' || reply.Text == "0" || !k.areAmong(args[1:]) {
		return
	}
	switch strings.ToLower(args[0]) {
	case "copy", "rename", "renamenx":
		k[args[2]] = true
	case "zunionstore", "zinterstore", "zdiffstore", "zrangestore", "geosearchstore":
		k[args[1]] = true
	}
}
