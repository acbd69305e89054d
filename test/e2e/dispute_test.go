//go:build long

package e2e

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"hash/crc64"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// A wrong leader and its copy are in dispute with the right node, and the status's advice settles that.
func TestDisputeIsSettled(t *testing.T) {
	t.Parallel()
	c := suite.Start(t, "--trailing-logs", "1", "--digest-interval", "24h")
	wrong, copied, right := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	at := " --http " + right.HTTP
	restart := func(n *harness.Node, meanwhile func() error) {
		t.Helper()
		if err := errors.Join(n.Stop(), meanwhile(), n.Start(), c.WaitReady(2*time.Minute)); err != nil {
			t.Fatal(err)
		}
	}
	wantStatus := func(want ...string) {
		t.Helper()
		wait.For(t, func() error {
			out, _ := printed(t, "status", "--http", right.HTTP)
			if slices.ContainsFunc(want, func(text string) bool { return !strings.Contains(out, text) }) {
				return fmt.Errorf("want %q in\n%s", want, out)
			}
			return nil
		})
	}
	suite.MustDo(t, wrong, "SET", "k", "RIGHT")
	suite.Agree(t, c)
	suite.MustDo(t, wrong, "SAVE")
	restart(wrong, func() error { return falsifySnapshot(wrong) })
	wantPrinted(t, true, "member handover "+wrong.Name+at, wrong.Name+" leads")
	restart(copied, copied.Wipe)
	wantStatus("states differ", "holdfast member handover ID")

	for _, n := range c.Nodes {
		n.Flags[slices.Index(n.Flags, "24h")] = "1s" // checks cannot harm the set-up any more
	}
	restart(right, func() error { return nil })
	wantPrinted(t, true, "member handover "+right.Name+at, right.Name+" leads")
	for _, n := range c.Others(right) {
		wantPrinted(t, true, "may-stop "+n.Name+" --wait 5m"+at, "may stop")
		restart(n, n.Wipe)
	}
	wantStatus("Healthy")
	for _, n := range c.Nodes {
		if got := suite.MustDo(t, n, "GET", "k"); got != "RIGHT" {
			t.Errorf("%s has %v", n, got)
		}
	}
}

// falsifySnapshot changes a value in the newest snapshot of a stopped node, and gives the snapshot fitting checksums.
func falsifySnapshot(n *harness.Node) error {
	dirs, _ := filepath.Glob(filepath.Join(n.Dir, "raft", "snapshots", "*"))
	path := func(name string) string { return filepath.Join(slices.Max(dirs), name) }
	state, stateErr := os.ReadFile(path("state.bin"))
	meta, metaErr := os.ReadFile(path("meta.json"))
	var old struct{ CRC string }
	if err := errors.Join(stateErr, metaErr, json.Unmarshal(meta, &old)); err != nil {
		return err
	}
	const rdbPolynomial = 0x95AC9329AC4BC9B5
	state = bytes.ReplaceAll(state[:len(state)-crc64.Size], []byte("RIGHT"), []byte("WRONG"))
	state = binary.LittleEndian.AppendUint64(state, ^crc64.Update(^uint64(0), crc64.MakeTable(rdbPolynomial), state))
	sum := binary.BigEndian.AppendUint64(nil, crc64.Checksum(state, crc64.MakeTable(crc64.ECMA)))
	meta = bytes.Replace(meta, []byte(old.CRC), []byte(base64.StdEncoding.EncodeToString(sum)), 1)
	metaSum := fmt.Appendf(nil, "%08x", crc32.Checksum(meta, crc32.MakeTable(crc32.Castagnoli)))
	return errors.Join(os.WriteFile(path("state.bin"), state, 0o600), os.WriteFile(path("meta.json"), meta, 0o600), os.WriteFile(path("meta.sum"), metaSum, 0o600))
}
