package transfer

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc64"
	"io"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// maxDocument limits a BSON document, in bytes: MongoDB's limit of 16 MiB, plus room for what its tools add.
const maxDocument = 16<<20 + 16<<10

// isBSON reports whether the input begins like a BSON document: with a length of at most maxDocument, and a first field
// whose name is not empty. Four bytes of ordinary text, read as a length, far exceed maxDocument. UTF-16 text can pass
// that test, but its zero bytes make the field name empty.
func isBSON(in *input) bool {
	head, _ := in.Peek(6)
	return len(head) == 6 && binary.LittleEndian.Uint32(head) <= maxDocument && head[5] != 0
}

// nextBSON reads and validates the next document from a sequence of BSON documents. It returns errors as Source.Next
// does.
func nextBSON(in *input) (bson.Raw, error) {
	at := in.offset()
	raw, err := frameBSON(in)
	if err != nil {
		return nil, err
	}
	return raw, validate(raw, at)
}

func validate(raw bson.Raw, at int64) error {
	if err := raw.Validate(); err != nil {
		return &Skip{Name: fmt.Sprintf("the document at byte %d", at), Reason: Unreadable, Err: err}
	}
	return nil
}

// frameBSON reads the bytes of the next BSON document, without validating them.
func frameBSON(in *input) (bson.Raw, error) {
	at := in.offset()
	head, err := in.Peek(4)
	if err == io.EOF && len(head) == 0 {
		return nil, io.EOF
	}
	var document bytes.Buffer // grows only as data arrives, because a damaged length could be huge
	if err == nil {
		if length := binary.LittleEndian.Uint32(head); length < 5 || length > maxDocument {
			err = fmt.Errorf("a length of %d, want 5 bytes to 16 MiB", length)
		} else {
			_, err = io.CopyN(&document, in, int64(length))
		}
	}
	if err == io.EOF {
		err = errors.New("cut off")
	}
	if err != nil {
		return nil, fmt.Errorf("the document at byte %d: %w", at, err)
	}
	return document.Bytes(), nil
}

// Markers in the output of mongodump --archive, whose format is specified in common/archive/spec.md of mongo-tools:
//
//	magic | header | { metadata of a collection } | end | { namespace | { document } | end }
//
// Each group of a namespace and its documents is a segment, and the segments of different collections interleave. The
// last segment of each collection is empty, and its namespace has EOF set and carries a checksum.
const (
	archiveMagic = "\x6d\xe2\x99\x81"
	archiveEnd   = "\xff\xff\xff\xff"
)

// namespace is the header of a segment in a mongodump archive, which names the segment's collection. The metadata of a
// collection also begins with the fields DB and Collection.
type namespace struct {
	DB         string
	Collection string
	EOF        bool
	CRC        int64
}

func (n namespace) String() string { return n.DB + "." + n.Collection }

// archive reads the documents of one collection from a mongodump archive, or from each of several concatenated
// archives.
type archive struct {
	in     *input
	choose func(collections []string) (string, error)

	chosen  string
	segment string // collection of the segment that is being read; "" between segments
	crc     uint64 // CRC-64 of the chosen collection's documents so far
	whole   bool   // the chosen collection's last segment has been read
}

// prelude reads an archive's header and metadata, up to the first segment, and chooses the collection to import.
func (a *archive) prelude() error {
	a.in.Discard(len(archiveMagic))
	if _, err := a.namespace(); err != nil { // skip the archive's header document
		return err
	}
	var collections []string
	for !a.ends() {
		n, err := a.namespace()
		if err != nil {
			return err
		}
		collections = append(collections, n.String())
	}
	var err error
	a.chosen, err = a.choose(collections)
	a.crc, a.whole = 0, false
	return err
}

// ends reports whether the input continues with the marker that ends a segment or the metadata, and consumes the marker
// if so.
func (a *archive) ends() bool {
	if !a.in.startsWith(archiveEnd) {
		return false
	}
	a.in.Discard(len(archiveEnd))
	return true
}

func (a *archive) cutOff() error {
	return fmt.Errorf("the archive is cut off at byte %d", a.in.offset())
}

func (a *archive) namespace() (n namespace, err error) {
	at := a.in.offset()
	raw, err := frameBSON(a.in)
	if err == io.EOF {
		return n, a.cutOff()
	} else if err != nil {
		return n, err
	}
	if err := raw.Validate(); err != nil {
		return n, fmt.Errorf("the archive's header at byte %d: %v", at, err)
	}
	n.DB, _ = raw.Lookup("db").StringValueOK()
	n.Collection, _ = raw.Lookup("collection").StringValueOK()
	n.EOF, _ = raw.Lookup("EOF").BooleanOK()
	n.CRC, _ = raw.Lookup("CRC").Int64OK()
	return n, nil
}

// next returns the next document of the chosen collection. It returns errors as Source.Next does.
func (a *archive) next() (bson.Raw, error) {
	for {
		if a.segment == "" {
			if err := a.nextSegment(); err != nil {
				return nil, err
			}
			continue
		}
		if a.ends() {
			a.segment = ""
			continue
		}
		at := a.in.offset()
		raw, err := frameBSON(a.in)
		switch {
		case err == io.EOF:
			return nil, a.cutOff()
		case err != nil:
			return nil, err
		case a.segment == a.chosen:
			a.crc = crc64.Update(a.crc, crc64.MakeTable(crc64.ECMA), raw)
			return raw, validate(raw, at)
		}
	}
}

// nextSegment reads the header of the next segment or, if another archive is appended, that archive's header and
// metadata.
func (a *archive) nextSegment() error {
	_, err := a.in.Peek(1)
	if another := a.in.startsWith(archiveMagic); err == io.EOF || another {
		if !a.whole {
			return a.cutOff()
		}
		if another {
			return a.prelude()
		}
	}
	if err != nil {
		return err
	}
	n, err := a.namespace()
	if err != nil {
		return err
	}
	a.segment = n.String()
	if n.EOF && a.segment == a.chosen {
		a.whole = true
		if uint64(n.CRC) != a.crc {
			return fmt.Errorf("the checksum of %s is wrong: the archive is damaged", a.chosen)
		}
	}
	return nil
}
