package backups

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"testing"
	"time"
	"unicode/utf16"

	"filippo.io/age"
	"filippo.io/age/armor"
)

func TestKeyFileAsPeopleSaveIt(t *testing.T) {
	//lint:ignore SA1019 holdfast init makes this kind of key.
	identity, _ := age.GenerateX25519Identity()
	key := identity.String()
	powerShell, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune("\ufeff# created\r\n"+key+"\r\n")))
	for name, content := range map[string]string{
		"UTF-16": string(powerShell), "BOM": "\ufeff# created\n" + key, "indented": "  # created\n \n  " + key + " \n", "CR": "# created\r" + key,
	} {
		a := destination{keyFile: filepath.Join(t.TempDir(), "key")}
		os.WriteFile(a.keyFile, []byte(content), 0o600)
		if all, _, err := a.identities(); err != nil || all[0].(*age.X25519Identity).String() != key {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestRestoreFromArmoredFile(t *testing.T) {
	identity, _ := age.GenerateHybridIdentity()
	c, path := withKey(t, "c1"), filepath.Join(t.TempDir(), "monday.rdb.age")
	var file bytes.Buffer
	armored := armor.NewWriter(&file)
	if err := encode(armored, c.machine.Snapshot().WriteBackup, identity.Recipient()); err != nil || armored.Close() != nil {
		t.Fatal(err)
	}
	os.WriteFile(path, file.Bytes(), 0o600)
	if m, err := load(t, path, keyFile(t, identity.String())); err != nil || m.Snapshot().Digest() != c.machine.Snapshot().Digest() {
		t.Error(err)
	}
	_, err := load(t, path, Access{})
	wantError(t, err, "set backup-key-file")
}

func TestLoggerIsOptional(t *testing.T) {
	restore, err := NewRestore(filepath.Join(t.TempDir(), "missing.rdb"), Point{}, Access{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := restore.Read(t.Context()); err == nil {
		t.Error("a missing backup was read")
	}
	schedule, err := NewSchedule(Config{To: t.TempDir(), Every: time.Hour, Keep: 1}, nil)
	if err != nil || schedule.log == nil {
		t.Errorf("the schedule has no logger: %v", err)
	}
}
