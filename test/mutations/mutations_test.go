package main

import (
	"os"
	"path/filepath"
	"testing"

	"holdfast/test/kit/harness"
)

// Each mutation still has its place in the source.
func TestMutationsApply(t *testing.T) {
	for _, m := range mutations {
		for _, e := range m.edits() {
			text, err := os.ReadFile(filepath.Join(harness.Root(), e.file))
			if err == nil {
				_, err = e.apply(string(text))
			}
			if err != nil {
				t.Errorf("%s: %v", m.name, err)
			}
		}
	}
}
