package sim

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"holdfast/test/internal/consistency"
)

// question is a line of the history: what a client asked, and the outcome.
type question struct {
	call, end int64 // in microseconds since the start
	client    string
	node      string
	commands  [][]string
	replies   []any
	outcome   consistency.Outcome
}

func (q question) String() string {
	words := make([]string, len(q.commands))
	for i, args := range q.commands {
		words[i] = strings.Join(args, " ")
	}
	line := fmt.Sprintf("%12.6f %12.6f client %s at %s: %s", float64(q.call)/1e6, float64(q.end)/1e6, q.client, q.node, strings.Join(words, "; "))
	switch q.outcome {
	case consistency.Done:
		return fmt.Sprintf("%s -> %.200q", line, q.replies)
	case consistency.Refused:
		return line + " -> did not run"
	}
	return line + " -> nobody knows"
}

// asked adds a question to the history, in the order of the answers.
func (w *world) asked(q question) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.history = append(w.history, q)
}

// keep writes two files into a directory: the history of the clients, and the log of the nodes and
// faults. If dir is empty, it makes a directory.
func (w *world) keep(dir string) (string, error) {
	var err error
	if dir == "" {
		if dir, err = os.MkdirTemp("", fmt.Sprintf("holdfast-sim-%d-", w.seed)); err != nil {
			return "", err
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	var history strings.Builder
	for _, q := range w.history {
		fmt.Fprintln(&history, q)
	}
	return dir, errors.Join(
		os.WriteFile(filepath.Join(dir, "history"), []byte(history.String()), 0o600),
		os.WriteFile(filepath.Join(dir, "log"), []byte(w.log.String()), 0o600),
	)
}
