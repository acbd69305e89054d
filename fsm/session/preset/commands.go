package preset

import "slices"

// Commands returns the commands that set the session policies for a finding: POLICY PRESET, followed by a POLICY SET if
// the finding has a Shape.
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

// Command returns a single POLICY SET with the same effect as Commands. It is for a finding with a Shape, and needs
// cluster version 5. With two commands, the preset would apply to every key under the prefix until the second had run.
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
