package fsm_test

import (
	"bytes"
	"compress/gzip"
	"encoding/gob"
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"holdfast/fsm"
)

var recordRelease = flag.Bool("record-release", false, "record the latest cluster version in testdata/released; run this at the commit of a release")

// firstRecorded is the first cluster version with a record. The outline of a version also covers all earlier ones.
const firstRecorded = fsm.Version7

// releasedVersions returns the cluster versions from firstRecorded on for which the manual names a release.
func releasedVersions(t *testing.T) (versions []fsm.Version) {
	page := readFile(t, "../docs/internals/formats.md")
	for _, row := range regexp.MustCompile(`(?m)^\| (\d+) \| \d+\.\d+\.\d+`).FindAllSubmatch(page, -1) {
		if v, _ := strconv.Atoi(string(row[1])); fsm.Version(v) >= firstRecorded {
			versions = append(versions, fsm.Version(v))
		}
	}
	if len(versions) == 0 {
		t.Fatal("docs/internals/formats.md names no release")
	}
	return versions
}

// Nodes of a release stop or diverge if an entry of their cluster version has another meaning at a newer node. So a
// released version keeps its commands, options and rules, and its entries keep their outcomes.
func TestReleasedVersionsAreClosed(t *testing.T) {
	t.Parallel()
	if *recordRelease {
		writeRecord(t)
	}
	released := releasedVersions(t)
	for _, v := range released {
		recorded := strings.Split(strings.TrimSpace(string(readFile(t, recordPath(v, ".txt")))), "\n")
		changes := outlineChanges(v, recorded, outline(t, v))
		if err := replay(readHistories(t, v)); err != nil {
			changes = append(changes, err.Error())
		}
		if len(changes) > 0 {
			t.Errorf("cluster version %d is released, and must not change:\n\t%s\n%s", v, strings.Join(changes, "\n\t"), whereToChange(slices.Max(released)))
		}
	}
}

func whereToChange(lastReleased fsm.Version) string {
	const steps = "see docs/internals/formats.md#adding-a-version"
	if fsm.LatestVersion > lastReleased {
		return fmt.Sprintf("Put the change into Version%d, which is open: %s.", fsm.LatestVersion, steps)
	}
	return fmt.Sprintf("Open the next version: add Version%d to fsm/version.go, raise fsm.LatestVersion and storage.LatestVersion, "+
		"and put the change there: %s.", lastReleased+1, steps)
}

func TestChangesOfReleasedVersionAreFound(t *testing.T) {
	t.Parallel()
	const v = fsm.Version1
	for line, want := range map[string]string{
		"command DELIFEQ":    "added: command DELIFEQ",
		"option SET SOMEHOW": "added: option SET SOMEHOW",
		"option SET IFEQ":    "", // OptionsVersion keeps it out of the log
		"rule laterRule 1":   "added: rule laterRule 1",
	} {
		if got := strings.Join(outlineChanges(v, nil, []string{line}), ""); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
	if got := outlineChanges(v, []string{"command GET"}, nil); len(got) != 1 {
		t.Errorf("a removed command: got %q", got)
	}
	changed := readHistories(t, firstRecorded)[:1]
	changed[0].Outcomes[9]++
	if replay(changed) == nil {
		t.Error("another outcome goes unnoticed")
	}
}

func recordPath(v fsm.Version, suffix string) string {
	return fmt.Sprintf("testdata/released/version%d%s", v, suffix)
}

func readFile(t *testing.T, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

var (
	optionToken = regexp.MustCompile(`\b[A-Z][A-Z0-9_-]+\b`)
	ruleRow     = regexp.MustCompile(`(?m)^\t(\w+) += Version(\d+)`)
)

// outline returns a line for each command, option and rule that cluster version v has.
func outline(t *testing.T, v fsm.Version) (lines []string) {
	for _, container := range fsm.Commands() {
		for _, cmd := range append([]fsm.Command{container}, container.Subcommands...) {
			if cmd.Version > v {
				continue
			}
			name := strings.ToUpper(cmd.FullName())
			lines = append(lines, "command "+name)
			for _, option := range optionToken.FindAllString(cmd.Syntax, -1) {
				lines = append(lines, "option "+name+" "+option)
			}
		}
	}
	for _, row := range ruleRow.FindAllStringSubmatch(string(readFile(t, "version_rules.go")), -1) {
		if since, _ := strconv.Atoi(row[2]); fsm.Version(since) <= v {
			lines = append(lines, "rule "+row[1]+" "+row[2])
		}
	}
	slices.Sort(lines)
	return slices.Compact(lines)
}

func outlineChanges(v fsm.Version, recorded, current []string) (changes []string) {
	for _, line := range recorded {
		if !slices.Contains(current, line) {
			changes = append(changes, "removed: "+line)
		}
	}
	for _, line := range current {
		words := strings.Fields(line)
		if !slices.Contains(recorded, line) && !(words[0] == "option" && isLaterOption(v, words[1], words[2])) {
			changes = append(changes, "added: "+line)
		}
	}
	return changes
}

// isLaterOption reports whether an option, at some position, keeps a command out of the log of cluster version v.
func isLaterOption(v fsm.Version, command, option string) bool {
	const arguments = 8
	request := func(words ...string) fsm.Request { return callOf(0, append(strings.Split(command, "|"), words...)...) }
	for at := range arguments {
		words := slices.Repeat([]string{"1"}, arguments)
		words[at] = option
		cmd, err := fsm.Lookup(request(words...).Calls[0].Args)
		if err == nil && cmd.OptionsVersion != nil && cmd.OptionsVersion(request(words...).Calls[0].Args) > v {
			return true
		}
	}
	return false
}

// history is a random log, with what the release made of it.
type history struct {
	Entries  [][]byte
	Outcomes []uint32 // a checksum of each entry's replies and effects, and for every tenth entry of the snapshot that nodes compare
}

func outcomeOf(m *fsm.Machine, entry []byte) uint32 {
	sum := crc32.NewIEEE()
	for _, result := range m.Apply(m.Index()+1, entry) {
		sum.Write(result.Reply)
	}
	for _, event := range m.Events() {
		fmt.Fprintln(sum, event.DB, event.Name, event.Key)
	}
	fmt.Fprintln(sum, m.Effort(), m.Memory().Used)
	if m.Index()%10 == 0 {
		snapshot := m.Snapshot()
		defer snapshot.Release()
		snapshot.WriteTo(sum) // writing to a hash cannot fail
	}
	return sum.Sum32()
}

func replay(histories []history) error {
	for i, h := range histories {
		m := fsm.New()
		for j, entry := range h.Entries {
			if outcomeOf(m, entry) != h.Outcomes[j] {
				return fmt.Errorf("entry %d of history %d has another outcome: %.2000q", j+1, i, entry)
			}
		}
	}
	return nil
}

func readHistories(t *testing.T, v fsm.Version) (histories []history) {
	r, err := gzip.NewReader(bytes.NewReader(readFile(t, recordPath(v, ".gob.gz"))))
	if err == nil {
		err = gob.NewDecoder(r).Decode(&histories)
	}
	if err != nil {
		t.Fatal(err)
	}
	return histories
}

// newHistory returns a log like those of TestAgreement. For every other seed, it keeps sessions at the memory limit.
func newHistory(seed uint64) (h history) {
	l, m := newLog(seed), fsm.New()
	for i := range uint64(700) {
		if l.Sessions && i%10 == 0 {
			limit := l.call("CONFIG", "SET", "maxmemory", fmt.Sprint(m.Memory().Used))
			evict := l.call("POLICY", "SET", "s", "USER", "@text", "ANONYMOUS", "evict")
			guests := l.call("MSET", fmt.Sprint("s", l.IntN(9)), "", fmt.Sprint("s", l.IntN(9)), "")
			l.used = append(l.used, guests, []fsm.Call{limit, evict, l.call("CONFIG", "SET", "maxmemory", "0")}[l.IntN(3)])
		}
		entry := l.next(i + 1)
		h.Entries = append(h.Entries, entry)
		h.Outcomes = append(h.Outcomes, outcomeOf(m, entry))
	}
	return h
}

func writeRecord(t *testing.T) {
	var histories []history
	for seed := range uint64(4) {
		histories = append(histories, newHistory(seed))
	}
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	lines := strings.Join(outline(t, fsm.LatestVersion), "\n") + "\n"
	err := errors.Join(gob.NewEncoder(w).Encode(histories), w.Close(),
		os.WriteFile(recordPath(fsm.LatestVersion, ".gob.gz"), packed.Bytes(), 0o644),
		os.WriteFile(recordPath(fsm.LatestVersion, ".txt"), []byte(lines), 0o644))
	if err != nil {
		t.Fatal(err)
	}
}
