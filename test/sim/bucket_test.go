package sim

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"
)

// bucket is an object store in memory, with the faults of a real one.
type bucket struct {
	mu    sync.Mutex
	files map[string][]byte
	dice  *rand.Rand
	fault string // one of bucketFaults, or ""
	late  sync.WaitGroup
}

var bucketFaults = []string{"down", "slow", "hung", "flaky", "late"}

var errBucket = errors.New("the bucket fails")

func (b *bucket) setFault(fault string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.fault = fault
}

// disturb begins and ends faults until stop is closed.
func (b *bucket) disturb(w *world, dice *rand.Rand, stop <-chan struct{}) {
	for {
		for _, fault := range []string{bucketFaults[dice.IntN(len(bucketFaults))], ""} {
			w.Note("the bucket is %q", fault)
			b.setFault(fault)
			select {
			case <-time.After(upTo(dice, 15*time.Second)):
			case <-stop:
				b.setFault("")
				return
			}
		}
	}
}

// bucketClient is a bucket as a process reaches it; p is nil for the operator.
type bucketClient struct {
	*bucket
	p *process
}

// request runs do with the mutex held, perhaps after it has returned an error.
func (c bucketClient) request(ctx context.Context, do func()) error {
	c.mu.Lock()
	fault, chance, delay := c.fault, c.dice.IntN(4), upTo(c.dice, 4*time.Second)
	c.mu.Unlock()
	locked := func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		do()
	}
	wait := map[string]time.Duration{"slow": delay, "hung": 5 * delay}[fault] + time.Millisecond
	select {
	case <-time.After(wait):
	case <-ctx.Done():
		return ctx.Err()
	}
	switch {
	case c.p != nil && c.p.dead.Load(), fault == "down", fault == "hung", fault == "flaky" && chance == 0:
		return errBucket
	case fault == "flaky" && chance == 1: // the answer is lost
		locked()
		return errBucket
	case fault == "late" && chance == 0: // the request outlives its timeout
		c.late.Go(func() {
			time.Sleep(delay)
			locked()
		})
		return errBucket
	}
	locked()
	return nil
}

func (c bucketClient) Put(ctx context.Context, name string, r io.Reader, _ int64) error {
	data, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	return c.request(ctx, func() { c.files[name] = data })
}

func (c bucketClient) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	found := make(chan []byte, 1)
	if err := c.request(ctx, func() { found <- c.files[name] }); err != nil {
		return nil, err
	}
	if data := <-found; data != nil {
		return io.NopCloser(bytes.NewReader(data)), nil
	}
	return nil, fs.ErrNotExist
}

func (c bucketClient) List(ctx context.Context, folder, after string) ([]string, error) {
	all := make(chan []string, 1)
	if err := c.request(ctx, func() { all <- slices.Sorted(maps.Keys(c.files)) }); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(<-all, func(name string) bool {
		rest, inside := strings.CutPrefix(name, folder)
		return !inside || strings.Contains(rest, "/") || name <= after
	}), nil
}

func (c bucketClient) Remove(ctx context.Context, name string) error {
	return c.request(ctx, func() { delete(c.files, name) })
}

func (c bucketClient) Address(name string) string { return "bucket/" + name }
