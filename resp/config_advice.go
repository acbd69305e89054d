package resp

import "cmp"

// ParameterAdvice tells an operator what to do in place of a parameter's line in redis.conf. It returns "" if CONFIG
// GET knows no such parameter.
func ParameterAdvice(name string) string {
	p := findParameter(name)
	switch {
	case p == nil:
		return ""
	case p.kind == replicated || p.kind == agreed:
		return "use CONFIG SET " + p.name
	}
	return "remove it: " + cmp.Or(p.note, "it has no counterpart")
}
