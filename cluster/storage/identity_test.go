package storage

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// No flipped bit in node.json makes a member look like a node that has never been in a cluster. The
// log of such a node is removed when it joins one.
func TestDamagedIdentity(t *testing.T) {
	for _, version := range []uint64{0, LatestVersion} {
		testDamagedIdentity(t, version)
	}
}

func testDamagedIdentity(t *testing.T, version uint64) {
	config := testConfig(t)
	if err := (Identity{NodeID: "n1", ClusterID: "c", LogStore: logFormat, ClusterVersion: version}).Save(config); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(config.Dir, identityFile)
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	loaded := func(data []byte) (Identity, error) {
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}
		return LoadIdentity(config, "")
	}
	right, err := loaded(whole)
	if err != nil || right.ClusterID == "" || right.Sum == "" {
		t.Fatalf("%+v, %v", right, err)
	}
	for bit := range 8 * len(whole) {
		data := slices.Clone(whole)
		data[bit/8] ^= 1 << (bit % 8)
		got, err := loaded(data)
		got.Sum = right.Sum // the damage may be in the name "sum": the checksum is then missing
		if err == nil && got != right {
			t.Errorf("bit %d of byte %d: %+v", bit%8, bit/8, got)
		}
	}
}

// formatTwoIdentity is a node.json as the release of format 2 writes it.
const formatTwoIdentity = `{
  "node_id": "n1",
  "cluster_id": "c",
  "log_store": "wal",
  "sum": "90972166"
}
`

func TestRecordVersion(t *testing.T) {
	config := testConfig(t)
	stale := Identity{NodeID: "n1", ClusterID: "c", LogStore: logFormat}
	step := func(what string, err error, want uint64) {
		t.Helper()
		id, loadErr := LoadIdentity(config, "n1")
		if err != nil || loadErr != nil || id.ClusterVersion != want || id.LogStore != logFormat {
			t.Fatalf("%s: %v, then %+v, %v; want version %d", what, err, id, loadErr, want)
		}
	}
	step("admission", stale.Save(config), 0)
	step("version 2", RecordVersion(config, 2), 0)
	if data, _ := os.ReadFile(filepath.Join(config.Dir, identityFile)); string(data) != formatTwoIdentity {
		t.Errorf("before the version rises, node.json is\n%swant\n%s", data, formatTwoIdentity)
	}
	step("version 3", RecordVersion(config, 3), 3)
	step("version 2 again", RecordVersion(config, 2), 3)
	step("a stale copy", stale.Save(config), 3)
	if err := RecordVersion(config, LatestVersion+1); err == nil {
		t.Error("an unsupported version was recorded")
	}
	stale.ClusterID = "other"
	step("another cluster", stale.Save(config), 0)
	step("its version 3", RecordVersion(config, 3), 3)
	stale.ClusterID, stale.ClusterVersion = "", 3
	step("no member", stale.Save(config), 0)
}

func TestUnknownVersionOrFormat(t *testing.T) {
	for content, want := range map[string]string{
		`{"node_id": "n1", "cluster_id": "c", "cluster_version": 99, "checksum": {"new": 1}}`: "cluster version 99",
		`{"node_id": "n1", "cluster_id": "c", "log_store": "tape"}`:                           `format "tape"`,
	} {
		config := testConfig(t)
		path := filepath.Join(config.Dir, identityFile)
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		_, loadErr := LoadIdentity(config, "")
		_, recoverErr := OpenRecovery(config)
		for _, err := range []error{loadErr, recoverErr, Identity{NodeID: "n1"}.Save(config)} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v, want %s", content, err, want)
			}
		}
		names, _ := config.FS.List(config.Dir)
		if data, _ := os.ReadFile(path); string(data) != content || len(names) != 1 {
			t.Errorf("the directory was changed: %v, %s", names, data)
		}
	}
}
