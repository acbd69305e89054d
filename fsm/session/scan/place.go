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
	last := stages[len(stages)-1]
	isInString := len(stages) == 2 && stages[0].format.isPHP() && len(stages[0].steps) > 0
	switch {
	case len(path.alternatives) > 1 || path.hasEnvelope:
		err = errors.New("the place of the mark has neither alternatives nor @data")
	case len(stages) > 1 && !isInString:
		err = errors.New("a second format can take the mark only in an entry of @php or @phpsession")
	case len(last.steps) > 0 && !last.format.nestsTokens():
		err = errors.New("a nested map can take the mark only under @json, @msgpack, @php and @phpsession")
	default:
		return Path{text: text, roots: []root{rootAt(stages[:len(stages)-1], last.format, last.steps)}}, nil
	}
	return Path{}, fmt.Errorf("path %q: %w", text, err)
}

func (f format) isPHP() bool { return f == formatPHP || f == formatPHPSession }

// nestsTokens reports whether a fencing token can be inserted into a nested map of the format.
func (f format) nestsTokens() bool {
	return f.hasEnvelopes() || f.isPHP()
}
