package preset

import "slices"

// Commands returns the commands that set the session policies of a finding: the preset, and then any SHAPE.
func (f Finding) Commands() [][]string {
	words := []string{"POLICY", "PRESET", f.Preset.Name}
	if f.Prefix != f.Preset.Prefix {
		words = append(words, "PREFIX", f.Prefix)
	}
	if f.Guess != "" {
		words = append(words, "PATH", f.Guess)
	}
	if f.Guest != "" {
		words = append(words, "GUEST", f.Guest)
	}
	if f.Shape == "" {
		return [][]string{words}
	}
	return [][]string{words, {"POLICY", "SET", f.Prefix, "SHAPE", f.Shape}}
}

// Command returns one POLICY SET with the result of Commands, for a finding with a Shape and from cluster version 5 on. Between two
// commands, the preset would apply to every key under the prefix.
func (f Finding) Command() ([]string, error) {
	policies, err := f.Preset.MarkedPolicies(f.Guess)
	words := []string{"POLICY", "SET", f.Prefix, "shape", f.Shape}
	if f.Guest != "" {
		words = append(words, "guest", f.Guest)
	}
	words = append(words, "PRESET", f.Preset.Name)
	for pair := range slices.Chunk(policies, 2) {
		if pair[0] != "shape" {
			words = append(words, pair...)
		}
	}
	return words, err
}
