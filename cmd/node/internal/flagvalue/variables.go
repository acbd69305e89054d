package flagvalue

import (
	"fmt"
	"strings"

	"holdfast/resp/text"
)

// Variables parses lines of NAME=VALUE, as in an env file or one profile of ~/.aws/credentials. It converts the names
// to upper case.
func Variables(data []byte) (map[string]string, error) {
	lines, err := text.Lines(data)
	values := map[string]string{}
	for _, line := range lines {
		name, value, _ := strings.Cut(strings.TrimPrefix(line.Text, "export "), "=")
		name = strings.ToUpper(Clean(name))
		if _, twice := values[name]; twice && strings.HasPrefix(name, "AWS_") {
			return nil, fmt.Errorf("line %d repeats a name: keep one set of keys", line.Number)
		}
		value, _, _ = strings.Cut(value, " #") // cut off a trailing comment; no S3 key contains a space
		values[name] = Clean(value)
	}
	return values, err
}
