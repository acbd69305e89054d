package main

import (
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"holdfast/test/kit/wait"
)

// logWork is what a leader has written: since its start, or per second of a run.
type logWork struct {
	entries, fsyncs, fsyncSeconds float64
	archivedBytes                 float64 // only with --archive
}

// logWorkDuring calls run, and returns the work per second of a store's leader. A Redis has none.
func (w *world) logWorkDuring(s zoneStore, run func() error) (logWork, error) {
	if s.redis != "" {
		return logWork{}, run()
	}
	begin, err := w.logWork(s)
	if err != nil {
		return logWork{}, err
	}
	begun := time.Now()
	err = run()
	if err != nil {
		return logWork{}, err
	}
	seconds := time.Since(begun).Seconds()
	end, err := w.logWork(s)
	return logWork{
		entries:       (end.entries - begin.entries) / seconds,
		fsyncs:        (end.fsyncs - begin.fsyncs) / seconds,
		fsyncSeconds:  (end.fsyncSeconds - begin.fsyncSeconds) / seconds,
		archivedBytes: (end.archivedBytes - begin.archivedBytes) / seconds,
	}, err
}

func (w *world) logWork(s zoneStore) (work logWork, err error) {
	lead := w.placed[s.build()].nodes[0]
	if w.o.archive {
		work.archivedBytes, err = archivedBytes(filepath.Dir(lead.Dir))
		if err != nil {
			return work, err
		}
	}
	err = scrape(lead.HTTP, map[string]*float64{
		"holdfast_commit_index":                 &work.entries,
		"holdfast_fsync_duration_seconds_count": &work.fsyncs,
		"holdfast_fsync_duration_seconds_sum":   &work.fsyncSeconds,
	})
	return work, err
}

// scrape reads metrics without labels. It skips those that the node lacks, as an earlier release may.
func scrape(addr string, into map[string]*float64) error {
	client := http.Client{Timeout: wait.Timeout}
	text, err := bodyOf(client.Get("http://" + addr + "/metrics"))
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(line, " ")
		if into[name] == nil {
			continue
		}
		_, err = fmt.Sscan(value, into[name])
		if err != nil {
			return fmt.Errorf("read %s: %w", name, err)
		}
	}
	return nil
}

// bodyOf returns the body of a successful response.
func bodyOf(response *http.Response, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s: %s", response.Request.URL, response.Status, body)
	}
	return body, err
}

var logHeadings = []string{"Entries/s", "Leader's fsyncs/s", "Mean fsync, ms", "Archive, bytes/s"}

// logCells returns the medians of some rounds, under logHeadings.
func logCells(o options, s zoneStore, rounds []outcome) []string {
	cells := make([]string, len(logHeadings))
	if s.redis != "" || len(rounds) == 0 {
		return cells
	}
	entries := median(rounds, func(o outcome) float64 { return o.log.entries })
	fsyncs := median(rounds, func(o outcome) float64 { return o.log.fsyncs })
	seconds := median(rounds, func(o outcome) float64 { return o.log.fsyncSeconds })
	archived := median(rounds, func(o outcome) float64 { return o.log.archivedBytes })
	cells[0] = fmt.Sprintf("%.0f", entries)
	cells[1] = fmt.Sprintf("%.0f", fsyncs)
	if fsyncs > 0 {
		cells[2] = fmt.Sprintf("%.2f", 1000*seconds/fsyncs)
	}
	if o.archive {
		cells[3] = fmt.Sprintf("%.0f", archived)
	}
	return cells
}
