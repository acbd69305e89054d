package console

import (
	"net/url"
	"strconv"
	"strings"
)

// exact has the bytes of those names in a JSON object whose text there differs from them, by field. JSON cannot carry
// every user id, key or prefix, and printable changes more. The bytes are percent-encoded, so a client can send them
// back as a parameter without decoding them.
type exact map[string]string

// with adds a field whose name appears as text, unless the two are the same. It may be called on nil.
func (e exact) with(field, name, text string) exact {
	if name == text {
		return e
	}
	if e == nil {
		e = exact{}
	}
	e[field] = strings.ReplaceAll(url.QueryEscape(name), "+", "%20")
	return e
}

// setName sets a field of an object to the printable form of a name, and adds the name to its field "exact" if that differs.
func setName(o object, field, name string) {
	text := printable(name)
	o[field] = text
	if text != name {
		known, _ := o["exact"].(exact)
		o["exact"] = known.with(field, name, text)
	}
}

// printable returns s, quoted if it has invalid UTF-8 or invisible characters, such as those that reverse the text
// direction.
func printable(s string) string {
	if isText(s) && !strings.ContainsAny(s, "\n\r\t") {
		return s
	}
	return strconv.QuoteToGraphic(s)
}
