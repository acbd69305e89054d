package main

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestManualHasWhatItLinks(t *testing.T) {
	files, err := readManual("../..")
	if err != nil {
		t.Fatal(err)
	}
	links := regexp.MustCompile(`\]\(([^)#: ]+)[)#]`)
	for _, page := range files {
		if strings.Contains(page.name, "node_modules") {
			t.Fatalf("the packages have %s", page.name)
		}
		if path.Ext(page.name) != ".md" {
			continue
		}
		for _, link := range links.FindAllStringSubmatch(string(page.data), -1) {
			target := path.Join(path.Dir(page.name), link[1])
			if !slices.ContainsFunc(files, func(f file) bool { return strings.HasPrefix(f.name+"/", target+"/") }) {
				t.Errorf("%s links %s, which the packages lack", page.name, target)
			}
		}
	}
}

// An example without a README is a directory of files for users to copy, so the guide must say what each is for.
func TestGuideLinksFilesToCopy(t *testing.T) {
	files, err := readManual("../..")
	if err != nil {
		t.Fatal(err)
	}
	texts := map[string]string{}
	for _, f := range files {
		texts[f.name] = string(f.data)
	}
	for name := range texts {
		isExample, _ := path.Match("examples/*/*", name)
		isToCopy := isExample && texts[path.Dir(name)+"/README.md"] == ""
		if isToCopy && !strings.Contains(texts["docs/guide/frameworks.md"], "](../../"+name+")") {
			t.Errorf("the frameworks guide does not link %s", name)
		}
	}
}

// The archive has neither the Makefile nor the scripts. TestExamplesFromArchive, in the part release, runs the commands.
func TestExamplesNeedNoClone(t *testing.T) {
	files, err := readManual("../..")
	if err != nil {
		t.Fatal(err)
	}
	advice := regexp.MustCompile(`In a clone,[^.]*\.`)
	ofClone := regexp.MustCompile("(?m)(^    |`).*\\b(make [a-z]+|scripts/\\w+|bin/holdfast)")
	for _, page := range files {
		if isExample, _ := path.Match("examples/*/README.md", page.name); !isExample {
			continue
		}
		if command := ofClone.Find(advice.ReplaceAll(page.data, nil)); command != nil {
			t.Errorf("%s has a command that needs a clone: %s", page.name, command)
		}
	}
}
