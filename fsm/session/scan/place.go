package scan

import (
	"errors"
	"fmt"
)

// ParsePlace compiles the path to the map that is to hold a session's fencing token, such as @php.data. The result serves
// Scanner.Mark and Scanner.WithMark, and finds no user.
func ParsePlace(text string) (Path, error) {
	path, err := ParsePath(text)
	if err != nil {
		return Path{}, err
	}
	stages := path.alternatives[0]
	switch first := stages[0]; {
	case len(path.alternatives) > 1 || len(stages) > 1 || path.hasEnvelope:
		err = errors.New("the place of the mark has one format, and neither alternatives nor @data")
	case len(first.steps) > 0 && !first.format.nestsTokens():
		err = errors.New("a nested map can take the mark only under @json, @msgpack, @php and @phpsession")
	default:
		return Path{text: text, roots: withRootOf(stages, len(first.steps), nil)}, nil
	}
	return Path{}, fmt.Errorf("path %q: %w", text, err)
}

// nestsTokens reports whether a fencing token can be inserted into a nested map of the format.
func (f format) nestsTokens() bool {
	return f.hasEnvelopes() || f == formatPHP || f == formatPHPSession
}
