package cli

import (
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"holdfast/internal/atomicfile"
	"holdfast/internal/audit"
)

// Recovery is what holdfast recover has done to a data directory. The tool has no log, so it leaves this note in the
// directory, and the node's next start moves it into the audit trail.
type Recovery struct {
	At      time.Time `json:"at"`
	Lost    string    `json:"lost"`    // the id of the lost cluster
	Removed []string  `json:"removed"` // its other members; empty if the tool has finished an interrupted run
}

const recoveryFile = "recovered.json"

// Save stores the note in a data directory.
func (r Recovery) Save(dir string) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(dir, recoveryFile), text)
}

// AuditRecovery writes the audit line for the note in a data directory, if there is one, and then removes the note.
func AuditRecovery(dir, node, cluster string, log *slog.Logger) error {
	path := filepath.Join(dir, recoveryFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var r Recovery
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	if err != nil {
		return err
	}
	audit.Write(log, audit.OfCluster(node, "cluster|recover", slog.String("member", node), slog.String("cluster", cluster),
		slog.String("previous", r.Lost), slog.Any("removed", r.Removed), slog.Time("at", r.At)))
	return os.Remove(path)
}
