package backups

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"holdfast/fsm"
)

// Record is the outcome of the scheduled backups. It is a replicated setting, so every node knows it, also after a restart.
type Record struct {
	Name  string    `json:"name,omitempty"` // of the last backup that was read back
	At    time.Time `json:"at,omitzero"`    // of its snapshot
	Bytes int64     `json:"bytes,omitempty"`
	Error string    `json:"error,omitempty"` // of the last attempt

	// Pending is recorded before a file is written. It does not count until a leader has read it back.
	Pending string `json:"pending,omitempty"`
}

// Record returns the outcome as far as this node has applied it.
func (s *Schedule) Record() (r Record) {
	if text, ok := s.node.Setting(fsm.BackupRecordSetting); ok && json.Unmarshal([]byte(text), &r) != nil {
		return Record{}
	}
	return r
}

var errDeposed = errors.New("this node has lost the leadership")

func (s *Schedule) save(ctx context.Context, r Record) error {
	if !s.leads() {
		return errDeposed
	}
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	set := fsm.Call{Args: [][]byte{[]byte("CONFIG"), []byte("SET"), []byte(fsm.BackupRecordSetting), text}}
	replies, err := s.node.Write(ctx, []fsm.Request{{Calls: []fsm.Call{set}}}, 0)
	if err == nil && replies[0].IsError() {
		err = errors.New(strings.TrimSpace(string(replies[0][1:])))
	}
	if err != nil {
		return fmt.Errorf("record the backup: %w", err)
	}
	return nil
}
