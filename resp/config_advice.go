package resp

import (
	"cmp"
	"slices"
)

// ParameterAdvice says what replaces a parameter's line in redis.conf. It returns "" if Redis has no such parameter.
func ParameterAdvice(name string) string {
	name = cmp.Or(oldNames[name], name)
	at := slices.IndexFunc(parameters, func(p parameter) bool { return p.name == name })
	switch {
	case at < 0:
		return ""
	case parameters[at].kind == replicated || parameters[at].kind == agreed:
		return "use CONFIG SET " + name
	}
	return "remove it: " + cmp.Or(parameters[at].note, "it has no counterpart")
}
