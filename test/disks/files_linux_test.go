package disks

import (
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

const blockBytes = 4096

// files tracks, by inode, what a disk knows of the files that were written: which blocks are allocated, and what is durable.
// Directories are not tracked, so a power cut loses no name; the simulation covers that.
type files map[uint64]*file

type file struct {
	*os.File  // stays open, so that no other file gets its inode
	allocated map[int64]bool
	dirty     map[int64]bool // the blocks that pwrite has changed since the last fsync
	appended  bool           // write has been called since the last fsync
	durable   map[int64][]byte
}

// of returns the regular file to which a call's descriptor leads, or nil.
func (all files) of(c diskCall) *file {
	var info unix.Stat_t
	if unix.Stat(c.descriptor, &info) != nil || info.Mode&unix.S_IFMT != unix.S_IFREG {
		return nil
	}
	if all[info.Ino] == nil {
		opened, err := os.OpenFile(c.descriptor, os.O_RDWR, 0)
		if err != nil {
			return nil // the process has ended
		}
		all[info.Ino] = &file{File: opened, allocated: map[int64]bool{}, dirty: map[int64]bool{}, durable: map[int64][]byte{}}
	}
	return all[info.Ino]
}

// blocks yields the numbers of the blocks that a call covers.
func (c diskCall) blocks(yield func(int64) bool) {
	for block := c.offset / blockBytes; block*blockBytes < c.offset+c.length && yield(block); block++ {
	}
}

// needsRoom reports whether a full file system that overwrites in place, such as ext4, refuses a call.
func (all files) needsRoom(c diskCall) bool {
	switch c.name {
	case "create", "mkdir", "write":
		return true
	case "pwrite", "fallocate":
		f := all.of(c)
		for block := range c.blocks {
			if f == nil || !f.allocated[block] {
				return true
			}
		}
	}
	return false
}

// record notes the effect of a call. As on Linux, a failed fsync leaves its blocks readable, but no later fsync writes them.
func (all files) record(c diskCall, failed bool) {
	if c.hasPath || !c.stores || failed && c.name != "fsync" {
		return
	}
	f := all.of(c)
	if f == nil {
		return
	}
	for block := range c.blocks {
		f.allocated[block] = true
		if c.name == "pwrite" {
			f.dirty[block] = true
		}
	}
	f.appended = f.appended || c.name == "write"
	if c.name == "fsync" {
		if !failed {
			f.sync()
		}
		f.appended = false
		clear(f.dirty)
	}
}

func (f *file) size() int64 {
	size, _ := f.Seek(0, io.SeekEnd)
	return size
}

func (f *file) sync() {
	if f.appended {
		for block := range (diskCall{length: f.size()}).blocks {
			f.dirty[block] = true
		}
	}
	for block := range f.dirty {
		f.durable[block] = make([]byte, blockBytes)
		f.ReadAt(f.durable[block], block*blockBytes) // the last block may be short
	}
}

// cutPower replaces whatever is not durable with the blocks' earlier content, or with zeros.
func (all files) cutPower() (err error) {
	for _, f := range all {
		content := make([]byte, f.size())
		for block, data := range f.durable {
			copy(content[min(int(block*blockBytes), len(content)):], data)
		}
		_, writeErr := f.WriteAt(content, 0)
		err = errors.Join(err, writeErr)
	}
	return err
}

func (all files) close() {
	for _, f := range all {
		f.Close()
	}
}
