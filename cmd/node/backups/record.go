package backups

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"holdfast/fsm"
)

// Record is the status of the scheduled backups and the log archive. It is stored as a replicated setting, so every
// node knows it, even after a restart. A leader of release 0.1.0 preserves only Name, At, Bytes, Error and Pending.
type Record struct {
	Name  string    `json:"name,omitempty"` // file name of the last backup that was verified by reading it back
	At    time.Time `json:"at,omitzero"`    // when the last verified backup's snapshot was taken
	Bytes int64     `json:"bytes,omitempty"`
	Error string    `json:"error,omitempty"` // error of the last backup attempt; "" if it succeeded

	// Pending is the file name of the backup in progress, recorded before the upload begins. It moves to Record.Name
	// only after a leader has read the backup back.
	Pending string `json:"pending,omitempty"`

	// Cluster is the id of the cluster that wrote this record. A recovered cluster inherits its predecessor's record,
	// and detects that by this id.
	Cluster string `json:"cluster,omitempty"`
	To      string `json:"to,omitempty"`  // address of the destination
	Key     string `json:"key,omitempty"` // fingerprint of the encryption key of the last attempt
	// Former names another backup of this cluster that may be the newest file in the destination: the predecessor of
	// Name, or an abandoned attempt.
	Former    string `json:"former,omitempty"`
	Redo      bool   `json:"redo,omitempty"`      // a backup is due regardless of the schedule
	Answered  uint64 `json:"answered,omitempty"`  // Request.Number of the last request for which a backup was attempted
	Retention string `json:"retention,omitempty"` // why retention could not remove old files; "" if it succeeded

	Cloned bool `json:"cloned,omitempty"` // a clone of this cluster, with the same Record, has written to the archive
	// Claims means that the leader has asked to take over the backup destination from another cluster, and awaits an
	// answer.
	Claims bool `json:"claims,omitempty"`
	Barred bool `json:"barred,omitempty"` // another cluster has refused to let this cluster take over the destination
	// Follows names the backup that was newest when this cluster took over the destination. It is cleared once this
	// cluster has verified a backup of its own.
	Follows string `json:"follows,omitempty"`
	// Lacks says that this cluster may lack writes contained in the backup named by Follows, or in that backup's
	// archive.
	Lacks bool `json:"lacks,omitempty"`

	Lost Incident `json:"lost,omitzero"` // the last time that a verified backup was found missing
	Gap  Incident `json:"gap,omitzero"`  // the last time that the log archive broke off and had to start anew
	Log  Chain    `json:"log,omitzero"`
}

// Incident is a fault that was repaired automatically, but that the operator should still be told about.
type Incident struct {
	At   time.Time `json:"at"`
	What string    `json:"what"`
}

// Chain describes the current log chain: the unbroken run of archive segments to which the leader appends. It is the
// zero value while there is none.
type Chain struct {
	ID          string    `json:"id"`
	Base        uint64    `json:"base,omitempty"`        // log index of the log chain's last verified backup; 0 if none
	PendingBase uint64    `json:"pendingBase,omitempty"` // log index of the pending backup if it is in this log chain; else 0
	Since       time.Time `json:"since,omitzero"`        // earliest time that can be restored from this log chain
	Position              // position of the last archived entry
	Mark        uint32    `json:"mark,omitempty"` // CRC-32 checksum of the last archived entry; 0 if unknown
}

// Settings provides a cluster's replicated settings, either from a running node or from a state machine without a node.
type Settings interface {
	Setting(name string) (string, bool)
}

// decodeSetting decodes a replicated setting from JSON. It returns the zero value if the setting is unset or malformed.
func decodeSetting[T any](from Settings, name string) T {
	var value, zero T
	text, _ := from.Setting(name)
	if err := json.Unmarshal([]byte(text), &value); err != nil {
		return zero
	}
	return value
}

// RecordOf returns the backup Record according to the log entries that the node has applied so far.
func RecordOf(node Settings) Record { return decodeSetting[Record](node, fsm.BackupRecordSetting) }

// owns reports whether this cluster is still the destination's only writer: either there is no backup, or the record
// names the newest backup and no clone of the cluster has been detected. backups must be sorted newest first.
func (r Record) owns(backups []backupFile) bool {
	return len(backups) == 0 || !r.Cloned && slices.Contains([]string{r.Name, r.Pending, r.Former, r.Follows}, backups[0].name)
}

// endLogChain ends the current log chain and records the gap with its reason. The archive then restarts from a new
// backup.
func (r *Record) endLogChain(why string) {
	if r.Log.ID != "" {
		r.Gap = Incident{time.Now().UTC(), fmt.Sprintf("it ends at %s, since %.500s", FormatTime(r.Log.Time), why)}
	}
	r.Log = Chain{}
}

// Request asks the leader for a backup outside the schedule. It is stored as a replicated setting, so any node can make
// one.
type Request struct {
	Number   uint64 `json:"number"`
	TakeOver bool   `json:"takeOver,omitempty"` // try again to take over the destination, despite an earlier refusal
}

// Ask requests a backup outside the schedule, and returns the Number of the new Request. The backup that answers the
// request begins after the call.
func (s *Schedule) Ask(ctx context.Context, takeOver bool) (uint64, error) {
	if err := s.catchUp(ctx); err != nil {
		return 0, err
	}
	number := max(s.request().Number, s.Record().Answered) + 1
	return number, s.set(ctx, fsm.BackupRequestSetting, encodeJSON(Request{number, takeOver}))
}

func (s *Schedule) request() Request { return decodeSetting[Request](s.node, fsm.BackupRequestSetting) }

func encodeJSON(value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err) // encoding fails only for a time beyond the year 9999
	}
	return string(text)
}

func (s *Schedule) set(ctx context.Context, name, value string) error {
	set := fsm.Call{Args: [][]byte{[]byte("CONFIG"), []byte("SET"), []byte(name), []byte(value)}}
	replies, err := s.node.Write(ctx, []fsm.Request{{Calls: []fsm.Call{set}}}, 0)
	if err == nil && replies[0].IsError() {
		err = errors.New(strings.TrimSpace(string(replies[0][1:])))
	}
	return err
}

// catchUp waits until the cluster has bootstrapped and this node has applied every committed entry.
func (s *Schedule) catchUp(ctx context.Context) error {
	_, err := s.node.Read(ctx, []fsm.Call{{Args: [][]byte{[]byte("DBSIZE")}}}, 0)
	return err
}
