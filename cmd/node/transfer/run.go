package transfer

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"holdfast/cmd/node/internal/typed"
)

// Options configure Run.
type Options struct {
	To         []string      // URLs of nodes; if one fails, the next is used
	TLS        *tls.Config   // for URLs that begin with rediss://
	Prefix     string        // text before every key
	DB         int           // database for all keys; if negative, the one in the URL, else the item's own
	Replace    bool          // overwrite existing keys
	DryRun     bool          // read, check which keys exist and count, but write nothing
	BatchKeys  int           // most keys in a pipeline
	BatchBytes int           // most bytes in a pipeline, unless one key is longer
	Patience   time.Duration // how long to wait for a cluster that does not answer
	Messages   io.Writer     // gets a line for each item that was left out unexpectedly
	Progress   func(done, total int64)
}

// Summary counts the items of a source.
type Summary struct {
	Taken   int
	Skipped map[string]int // items left out, by reason
	Notes   []string       // what the source did not find, did not read, or had to assume
}

// Read returns how many items were read.
func (s Summary) Read() int {
	n := s.Taken
	for _, skipped := range s.Skipped {
		n += skipped
	}
	return n
}

// Failed returns how many items were left out unexpectedly.
func (s Summary) Failed() int {
	n := 0
	for reason, skipped := range s.Skipped {
		if !expected(reason) {
			n += skipped
		}
	}
	return n
}

// Run copies a source into a cluster. If it fails, the summary counts what was done before. It
// is safe to run it again.
func Run(source Source, options Options) (Summary, error) {
	r := run{Options: options, summary: Summary{Skipped: map[string]int{}},
		target: target{secure: options.TLS, replace: options.Replace, dryRun: options.DryRun, patience: options.Patience}}
	defer r.target.Close()
	var err error
	if r.target.nodes, r.DB, err = ParseTargets(r.To, r.DB); err != nil {
		return r.summary, err
	}
	if err := r.target.dial(); err != nil { // to report a wrong address at once
		return r.summary, err
	}
	if r.DB >= 0 {
		if err := r.target.selects(r.DB); err != nil {
			return r.summary, err
		}
	}
	r.longest = r.target.longest()
	for {
		item, err := source.Next()
		if r.Progress != nil {
			r.Progress(source.Progress())
		}
		var skip *Skip
		switch {
		case errors.As(err, &skip):
			r.skip(*skip)
			continue
		case errors.Is(err, io.EOF):
			if n, ok := source.(noter); ok {
				r.summary.Notes = n.notes()
			}
			err = r.flush()
			return r.summary, err
		case err != nil:
			err = errors.Join(err, r.flush())
			return r.summary, err
		}
		if err := r.add(item); err != nil {
			return r.summary, err
		}
	}
}

type run struct {
	Options
	target  target
	longest int    // the longest value that the target accepts, in bytes
	batch   []Item // all of one database
	bytes   int    // size of batch
	summary Summary
}

// ParseTargets parses the URLs of --to. It returns db, or if that is negative the database that they name, or -1.
func ParseTargets(to []string, db int) (nodes []typed.URL, _ int, _ error) {
	if len(to) == 0 {
		return nil, 0, errors.New("no node to write to")
	}
	for _, url := range to {
		u, err := typed.ParseURL(url)
		if err != nil {
			return nil, 0, fmt.Errorf("--to is no URL: %w", err)
		}
		nodes = append(nodes, u)
	}
	if db >= 0 {
		return nodes, db, nil
	}
	for _, u := range nodes {
		if u.DB >= 0 && db >= 0 && u.DB != db {
			return nil, 0, fmt.Errorf("--to names the databases %d and %d", db, u.DB)
		}
		db = max(db, u.DB)
	}
	return nodes, db, nil
}

func (r *run) add(item Item) error {
	if item.Deadline != 0 && item.Deadline <= time.Now().UnixMilli() {
		r.skip(Skip{Reason: Expired})
		return nil
	}
	if !item.Library {
		item.Key = append([]byte(r.Prefix), item.Key...)
	}
	if len(item.Value) > r.longest {
		r.skip(Skip{fmt.Sprintf("%q", item.Key), tooLong, fmt.Errorf("%d bytes, %d are possible (proto-max-bulk-len)", len(item.Value), r.longest)})
		return nil
	}
	if r.DB >= 0 {
		item.DB = r.DB
	}
	size := len(item.Key) + len(item.Value)
	if len(r.batch) > 0 && (len(r.batch) == r.BatchKeys || r.bytes+size > r.BatchBytes || r.batch[0].DB != item.DB) {
		if err := r.flush(); err != nil {
			return err
		}
	}
	r.batch, r.bytes = append(r.batch, item), r.bytes+size
	return nil
}

func (r *run) flush() error {
	if len(r.batch) == 0 {
		return nil
	}
	outcomes, err := r.target.write(r.batch)
	for i, o := range outcomes {
		switch reason, detail, _ := strings.Cut(string(o), ": "); {
		case o == "":
			r.summary.Taken++
		case o.decided():
			skip := Skip{Name: fmt.Sprintf("%q", r.batch[i].Key), Reason: reason}
			if detail != "" {
				skip.Err = errors.New(detail)
			}
			r.skip(skip)
		}
	}
	r.batch, r.bytes = r.batch[:0], 0
	return err
}

// skip counts an item that is left out. If that was not expected, it prints a message.
func (r *run) skip(s Skip) {
	r.summary.Skipped[s.Reason]++
	if !expected(s.Reason) {
		fmt.Fprintf(r.Messages, "left out: %v\n", &s)
	}
}
