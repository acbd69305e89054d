package certs

import (
	"log/slog"
	"os"
	"os/signal"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Reloaded calls load, and returns a getter for its latest successful result. load runs again on SIGHUP, and when the
// getter finds that one of the files has changed, which it checks at most once a second. If a reload fails, the last
// good value stays in use, the error is logged once, and every check retries, because only one of several files may
// have been replaced so far.
//
// The getter is safe for concurrent use. While one caller checks the files, other callers get the current value without
// waiting.
func Reloaded[T any](log *slog.Logger, files []string, load func() (T, error)) (func() T, error) {
	get, reload, err := reloaded(log, files, load)
	if err != nil {
		return nil, err
	}
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	go func() { // this goroutine never stops, because the loaded value is used for the life of the process
		for range hangups {
			reload()
		}
	}()
	return get, nil
}

func reloaded[T any](log *slog.Logger, files []string, load func() (T, error)) (get func() T, reload func(), err error) {
	seen := statAll(files) // stat before loading, so that a change during the load is noticed
	first, err := load()
	if err != nil {
		return nil, nil, err
	}
	var value atomic.Pointer[T]
	value.Store(&first)
	var looking sync.Mutex // guards seen, looked and failure
	looked, failure := time.Now(), ""
	look := func(always bool) {
		looked = time.Now()
		now := statAll(files)
		if !always && failure == "" && slices.EqualFunc(seen, now, unchanged) {
			return
		}
		seen = now
		fresh, err := load()
		switch {
		case err == nil:
			value.Store(&fresh)
			failure = ""
			log.Info("files read again", "files", files)
		case always || err.Error() != failure:
			failure = err.Error()
			log.Error("changed files are not used", "files", files, "error", err)
		}
	}
	reload = func() {
		looking.Lock()
		defer looking.Unlock()
		look(true)
	}
	return func() T {
		if looking.TryLock() {
			if time.Since(looked) >= time.Second {
				look(false)
			}
			looking.Unlock()
		}
		return *value.Load()
	}, reload, nil
}

// statAll returns the FileInfo of each file, with a nil element for a file that cannot be found.
func statAll(files []string) []os.FileInfo {
	infos := make([]os.FileInfo, len(files))
	for i, file := range files {
		if info, err := os.Stat(file); err == nil {
			infos[i] = info
		}
	}
	return infos
}

func unchanged(a, b os.FileInfo) bool {
	if a == nil || b == nil {
		return a == b
	}
	return os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}
