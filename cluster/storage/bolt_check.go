package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"io/fs"
	"os"
	"runtime/debug"
	"syscall"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"github.com/hashicorp/raft-wal/metadb"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

// openBolt checks a Bolt file and opens it. Bolt can use every file that passes the check, so any error of Bolt itself
// comes from the operating system. openBolt wraps those in an fs.PathError where Bolt does not.
func openBolt(path string, options *bbolt.Options) (*raftboltdb.BoltStore, error) {
	if err := checkBolt(path); err != nil {
		return nil, err
	}
	store, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: options})
	if errors.Is(err, bolterrors.ErrInvalid) {
		err = syscall.EIO // Bolt hides why it could not read the file's first pages
	}
	if err != nil && !errors.As(err, new(*fs.PathError)) {
		err = &fs.PathError{Op: "open", Path: path, Err: err}
	}
	return store, err
}

// withBoltRecovery calls read, which opens and reads the Bolt file at path, and reports its error as damage unless it
// comes from the operating system. If checkBolt has missed damage, Bolt may panic or read outside its memory map; that
// is reported as damage too.
func withBoltRecovery(path string, read func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if problem := recover(); problem != nil {
			err = fmt.Errorf("%v", problem)
		} else if errors.As(err, new(*fs.PathError)) {
			return
		} else if errors.As(err, new(syscall.Errno)) {
			err = fmt.Errorf("open %s: %w", path, err)
			return
		}
		if err != nil {
			err = errDamaged("%s is damaged (%v)", path, err)
		}
	}()
	return read()
}

// boltCheck verifies all pages of a Bolt file that are in use. Bolt itself has checksums only for the two meta pages,
// and reads the other pages when it needs them. After one flipped bit it may
//
//   - continue from the second-to-last transaction;
//   - miss the keys that follow a key which is out of order;
//   - follow pages in a cycle;
//   - overwrite a page that is in use.
//
// boltCheck checks all structure that Bolt relies on. The values have checksums of their own: see summedStore.
//
//	file:   meta 0 | meta 1 | page ...
//	page:   id u64 | flags u16 | count u16 | overflow u32 | content
//	meta:   magic u32 | version u32 | page size u32 | flags u32 | bucket | free pages' id u64
//	        | number of pages u64 | transaction u64 | FNV-1a of all before u64
//	branch: (offset u32 | key size u32 | id u64) ... | key ...
//	leaf:   (flags u32 | offset u32 | key size u32 | value size u32) ... | key and value ...
//	free:   id u64 ...; if count is 65535, the first is their number
//	bucket: root page's id u64 | sequence u64 | if the id is 0: a leaf page
//
// An offset is relative to its element. overflow is the number of further pages on which the content continues. Bolt
// writes numbers in the machine's byte order; all machines that Holdfast runs on are little-endian.
type boltCheck struct {
	file     *os.File
	pageSize int
	pages    uint64
	used     map[uint64]bool // ids of the pages seen so far, to detect a page that is used twice
}

const (
	boltPageHeader = 16
	boltElement    = 16
	boltMeta       = 64

	boltBranch   = 0x01
	boltLeaf     = 0x02
	boltMetaPage = 0x04
	boltFree     = 0x10

	boltMagic     = 0xED0CDAED
	boltNoFree    = 1<<64 - 1
	maxBoltPage   = 1 << 31
	boltBucketBit = 0x01
)

// checkBolt returns an error if a Bolt file is damaged or cannot be read. A missing or empty file passes.
func checkBolt(path string) error {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || info.Size() == 0 {
		return err
	}
	c := boltCheck{file: f, used: map[uint64]bool{0: true, 1: true}}
	first, err := c.read(0, boltPageHeader+boltMeta)
	if err != nil {
		return err
	}
	c.pageSize = int(binary.LittleEndian.Uint32(first[boltPageHeader+8:]))
	if c.pageSize < 512 || c.pageSize > 1<<16 {
		return fmt.Errorf("its page size is %d bytes", c.pageSize)
	}
	meta, err := c.newestMeta()
	if err != nil {
		return err
	}
	c.pages = binary.LittleEndian.Uint64(meta[40:])
	if most := uint64(info.Size()) / uint64(c.pageSize); c.pages > most {
		return fmt.Errorf("it is truncated: %d of %d pages are left", most, c.pages)
	}
	if err := c.tree(binary.LittleEndian.Uint64(meta[16:]), boltBounds{}); err != nil {
		return err
	}
	if free := binary.LittleEndian.Uint64(meta[32:]); free != boltNoFree {
		return c.free(free)
	}
	return nil
}

// newestMeta returns the meta page of the last transaction. It fails unless both meta pages are intact.
func (c *boltCheck) newestMeta() ([]byte, error) {
	first, err := c.meta(0)
	if err != nil {
		return nil, err
	}
	second, err := c.meta(1)
	if err != nil {
		return nil, err
	}
	if binary.LittleEndian.Uint64(second[48:]) > binary.LittleEndian.Uint64(first[48:]) {
		return second, nil
	}
	return first, nil
}

func (c *boltCheck) read(at int64, size int) ([]byte, error) {
	data := make([]byte, size)
	if _, err := c.file.ReadAt(data, at); errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("it is truncated before offset %d", at+int64(size))
	} else if err != nil {
		return nil, err
	}
	return data, nil
}

func (c *boltCheck) meta(id uint64) ([]byte, error) {
	page, err := c.read(int64(id)*int64(c.pageSize), boltPageHeader+boltMeta)
	if err != nil {
		return nil, err
	}
	meta := page[boltPageHeader:]
	sum := fnv.New64a()
	sum.Write(meta[:56])
	if binary.LittleEndian.Uint64(page) != id || binary.LittleEndian.Uint16(page[8:]) != boltMetaPage ||
		binary.LittleEndian.Uint32(meta) != boltMagic || binary.LittleEndian.Uint64(meta[56:]) != sum.Sum64() {
		return nil, fmt.Errorf("checksum mismatch on page %d", id)
	}
	return meta, nil
}

// page reads a page together with its overflow pages, and records that all of them are in use.
func (c *boltCheck) page(id uint64) ([]byte, error) {
	if id < 2 || id >= c.pages {
		return nil, fmt.Errorf("page %d is not one of its %d pages", id, c.pages)
	}
	at := int64(id) * int64(c.pageSize)
	page, err := c.read(at, c.pageSize)
	if err != nil {
		return nil, err
	}
	storedID, overflow := binary.LittleEndian.Uint64(page), uint64(binary.LittleEndian.Uint32(page[12:]))
	if storedID != id || id+overflow >= c.pages || (overflow+1)*uint64(c.pageSize) > maxBoltPage {
		return nil, fmt.Errorf("page %d has the id %d and an overflow of %d pages", id, storedID, overflow)
	}
	for i := range overflow + 1 {
		if c.used[id+i] {
			return nil, fmt.Errorf("page %d is used twice", id+i)
		}
		c.used[id+i] = true
	}
	if overflow == 0 {
		return page, nil
	}
	return c.read(at, int(overflow+1)*c.pageSize)
}

// boltBounds says which keys may appear on a page of a Bolt file.
type boltBounds struct {
	least, below []byte // every key must satisfy least <= key < below; nil means no bound
	bucket       string // the bucket that holds the keys, or "" for the root, whose keys are bucket names
}

// tree checks a page and all pages below it. The recursion terminates because no page may be used twice.
func (c *boltCheck) tree(id uint64, in boltBounds) error {
	page, err := c.page(id)
	if err != nil {
		return err
	}
	return c.elements(id, page, in)
}

// elements checks the content of a branch or leaf page, or of a bucket that has no page of its own.
func (c *boltCheck) elements(id uint64, page []byte, in boltBounds) error {
	if len(page) < boltPageHeader {
		return fmt.Errorf("page %d is truncated", id)
	}
	kind, count := binary.LittleEndian.Uint16(page[8:]), int(binary.LittleEndian.Uint16(page[10:]))
	if kind != boltBranch && kind != boltLeaf || boltPageHeader+count*boltElement > len(page) {
		return fmt.Errorf("page %d has the kind %#x and %d keys", id, kind, count)
	}
	children := make([]uint64, 0, count)
	keys := make([][]byte, 0, count+1)
	for i := range count {
		element := page[boltPageHeader+i*boltElement:]
		field := func(n int) uint64 { return uint64(binary.LittleEndian.Uint32(element[4*n:])) }
		flags, offset, keySize, valueSize := field(0), field(1), field(2), field(3)
		if kind == boltBranch {
			offset, keySize, valueSize = field(0), field(1), 0
			children = append(children, binary.LittleEndian.Uint64(element[8:]))
		}
		if offset < boltElement || offset+keySize+valueSize > uint64(len(element)) {
			return fmt.Errorf("key %d of page %d is outside of the page", i, id)
		}
		key, value := element[offset:offset+keySize], element[offset+keySize:offset+keySize+valueSize]
		switch {
		case in.least != nil && bytes.Compare(key, in.least) < 0, in.below != nil && bytes.Compare(key, in.below) >= 0,
			i > 0 && bytes.Compare(key, keys[i-1]) <= 0:
			return fmt.Errorf("key %d on page %d is out of order", i, id)
		case kind == boltBranch:
		case flags > boltBucketBit || (flags == boltBucketBit) != (in.bucket == ""):
			return fmt.Errorf("key %d on page %d has flags %#x", i, id, flags)
		case !in.known(key):
			return fmt.Errorf("key %d on page %d is %q", i, id, key)
		case in.bucket == "":
			if err := c.bucket(string(key), value); err != nil {
				return err
			}
		}
		keys = append(keys, key)
	}
	keys = append(keys, in.below)
	for i, child := range children {
		if err := c.tree(child, boltBounds{keys[i], keys[i+1], in.bucket}); err != nil {
			return err
		}
	}
	return nil
}

func (c *boltCheck) bucket(name string, value []byte) error {
	if len(value) < 16 {
		return fmt.Errorf("the bucket %s has %d bytes", name, len(value))
	}
	in := boltBounds{bucket: name}
	if root := binary.LittleEndian.Uint64(value); root != 0 {
		return c.tree(root, in)
	}
	if len(value) < 16+boltPageHeader || binary.LittleEndian.Uint16(value[16+8:]) != boltLeaf {
		return fmt.Errorf("the bucket %s is not a leaf page", name)
	}
	return c.elements(0, value[16:], in)
}

// known reports whether a key is one that Holdfast uses in this bucket. After a flipped bit a key may still be in
// order, but no lookup would find it.
func (in boltBounds) known(key []byte) bool {
	if in.bucket == "logs" {
		return len(key) == 8 // the keys of the bucket "logs" are 8-byte log indexes
	}
	return boltKeys[in.bucket][string(key)]
}

// boltKeys lists the valid keys of each bucket. raft-boltdb also creates the bucket "logs", which is empty except in
// boltLogFile.
var boltKeys = map[string]map[string]bool{
	"": {"logs": true, "conf": true, metadb.MetaBucket: true, metadb.StableBucket: true},
	"conf": {
		string(clusterKey): true, string(begunKey): true, string(divergedKey): true, string(segmentsKey): true,
		string(termKey): true, string(voteTermKey): true, string(voteKey): true,
	},
	metadb.MetaBucket: {metadb.MetaKey: true},
}

// free checks that the free list, which is on the page with the given id, names no page that is in use, because Bolt
// would overwrite such a page.
func (c *boltCheck) free(id uint64) error {
	page, err := c.page(id)
	if err != nil {
		return err
	}
	count, list := uint64(binary.LittleEndian.Uint16(page[10:])), page[boltPageHeader:]
	if count == 0xFFFF {
		count, list = binary.LittleEndian.Uint64(list), list[8:]
	}
	if binary.LittleEndian.Uint16(page[8:]) != boltFree || count > uint64(len(list)/8) {
		return fmt.Errorf("page %d is not a list of %d free pages", id, count)
	}
	for i := range count {
		free := binary.LittleEndian.Uint64(list[8*i:])
		if free < 2 || free >= c.pages || c.used[free] {
			return fmt.Errorf("page %d is on the freelist, but cannot be free", free)
		}
		c.used[free] = true
	}
	return nil
}
