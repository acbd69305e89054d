// Package bugreport collects a node's part of the archive that holdfast debug writes: its status, settings, metrics,
// recent log lines and profiles.
//
// People attach that archive to public bug reports, so it must have no key, value, user id or secret. A node removes
// those itself, before anything leaves it, by one rule: numbers, times and truth values are kept, and a text is kept only
// if an allow-list in this package names it. A new flag, log attribute, metric label or finding is therefore withheld
// until somebody has checked what it can contain. The profiles have only function names and counts.
package bugreport

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"runtime/pprof"
	"slices"
	"time"

	"golang.org/x/sync/singleflight"

	"holdfast/cluster"
	"holdfast/resp"
)

// Collector collects the files of one node.
type Collector struct {
	Node    *cluster.Node
	Server  *resp.Server
	Release string
	Flags   map[string]any // the result of Flags
	Log     *Log
	Metrics http.Handler // serves the node's /metrics

	running singleflight.Group
}

const (
	// Timeout is the longest that Collect waits for any file.
	Timeout = 8 * time.Second

	cpuProfileTime = 3 * time.Second
)

// source writes the content of one file. Its error appears in the archive, so it must not quote any data.
type source func(io.Writer) error

// Collect returns the node's files as a zip archive. Concurrent calls share one result, because a process can record only
// one CPU profile at a time.
func (c *Collector) Collect() []byte {
	archive, _, _ := c.running.Do("", func() (any, error) {
		return collect(map[string]source{
			"status.json":    c.writeStatus,
			"settings.json":  c.writeSettings,
			"metrics.txt":    c.writeMetrics,
			"log.jsonl":      c.Log.write,
			"cpu.pprof":      writeCPUProfile,
			"heap.pprof":     profile("heap", 0),
			"goroutines.txt": profile("goroutine", 1), // level 2 would print the arguments of each call
		}), nil
	})
	return archive.([]byte)
}

// collect runs the sources concurrently, and returns a zip archive of the files that are complete within Timeout. It lists
// the others in errors.txt. A deadlock, which blocks some sources for ever, thus still yields the goroutines' stacks.
func collect(sources map[string]source) []byte {
	type result struct {
		name    string
		content []byte
		err     error
	}
	results := make(chan result, len(sources))
	failures := map[string]error{}
	for name, write := range sources {
		failures[name] = errors.New("not ready within " + Timeout.String())
		go func() {
			var content bytes.Buffer
			err := write(&content)
			results <- result{name, content.Bytes(), err}
		}()
	}
	ctx, cancel := context.WithTimeout(context.Background(), Timeout)
	defer cancel()
	files := map[string][]byte{}
	for range sources {
		select {
		case r := <-results:
			failures[r.name] = r.err
			if r.err == nil {
				files[r.name] = r.content
			}
		case <-ctx.Done():
		}
	}
	for _, name := range slices.Sorted(maps.Keys(failures)) {
		if err := failures[name]; err != nil {
			files[ErrorsFile] = fmt.Appendf(files[ErrorsFile], "%s: %v\n", name, err)
		}
	}
	return zipFiles(files)
}

// ErrorsFile has a line for each file that a node could not collect. It exists only if there is such a file.
const ErrorsFile = "errors.txt"

func zipFiles(files map[string][]byte) []byte {
	var archive bytes.Buffer
	w := zip.NewWriter(&archive)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		// errors are ignored, because writing to memory cannot fail
		file, _ := w.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Deflate, Modified: time.Now()})
		file.Write(files[name])
	}
	w.Close()
	return archive.Bytes()
}

func writeCPUProfile(w io.Writer) error {
	if err := pprof.StartCPUProfile(w); err != nil {
		return err
	}
	time.Sleep(cpuProfileTime)
	pprof.StopCPUProfile()
	return nil
}

func profile(name string, level int) source {
	return func(w io.Writer) error { return pprof.Lookup(name).WriteTo(w, level) }
}

func writeJSON(w io.Writer, value any) error {
	encoder := json.NewEncoder(w)
	encoder.SetIndent("", "  ")
	return encoder.Encode(value)
}
