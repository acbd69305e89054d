package main

import (
	"regexp"
	"slices"
	"testing"
)

func TestManualHasTheScriptsItLinks(t *testing.T) {
	files, err := readManual("../..")
	if err != nil {
		t.Fatal(err)
	}
	links := regexp.MustCompile(`\]\([./]*(scripts/[^)#]+)`)
	for _, page := range files {
		for _, link := range links.FindAllSubmatch(page.data, -1) {
			if !slices.ContainsFunc(files, func(f file) bool { return f.name == string(link[1]) }) {
				t.Errorf("%s links %s, which the archive lacks", page.name, link[1])
			}
		}
	}
}
