package fsm

import (
	"encoding/binary"
	"fmt"

	"holdfast/fsm/internal/rdbenc"
	"holdfast/fsm/wire"
)

func (s *stream) rdbType() byte { return rdbStream2 }

// writeRDB writes a stream in the RDB format of Redis 7.0 (type 19). Braces mark a repeated part, whose count precedes
// it:
//
//	block count | { first id | listpack }
//	entry count | last id | first id | last deleted id | entries-added
//	group count | { name | last id | entries-read |
//	                pending count | { id | delivery time | delivery count } |
//	                consumer count | { name | seen-time | [active-time] | pending count | { id } } }
//
// A block's first id is a string of 16 bytes, and the id of a pending entry is 16 raw bytes. Every other id is two RDB
// lengths. Times take 8 bytes.
//
// Type 15, of Redis 5.0, lacks the stream's first id, the last deleted id, entries-added and entries-read. The later
// types, which Holdfast only reads, add:
//
//   - 21, of Redis 7.2: active-time
//   - 26, of Redis 8.6: the state of XADD IDMP, at the end; see rdbenc.Reader.SkipProducers
//   - 27, of Redis 8.8: count | { id } of the entries that XNACK has released, at the end of each group
func (s *stream) writeRDB(w *rdbenc.Writer) {
	w.Length(s.blocks.Len())
	for b := range s.blocks.From(0) {
		w.String(appendStreamKey(nil, b.first))
		w.String(b.listpack())
		w.FlushIfLarge()
	}
	w.Length(s.n)
	writeStreamID(w, s.last)
	writeStreamID(w, s.firstID())
	writeStreamID(w, s.deleted)
	w.Length(int(s.added))
	w.Length(s.groups.len())
	for group := range s.groups.all() {
		s.groups.writeGroup(w, group)
	}
}

func (g *streamGroups) writeGroup(w *rdbenc.Writer, group streamGroup) {
	w.String([]byte(group.name))
	writeStreamID(w, group.last)
	w.Length(int(group.read))
	w.Length(g.countPending(group))
	for p := range g.pendingIn(group, streamID{}) {
		w.Buf = appendStreamKey(w.Buf, p.id)
		w.Buf = binary.LittleEndian.AppendUint64(w.Buf, uint64(p.delivered))
		w.Length(int(p.deliveries))
		w.FlushIfLarge()
	}
	w.Length(g.countConsumers(group))
	for c := range g.consumersOf(group) {
		w.String([]byte(c.name))
		w.Buf = binary.LittleEndian.AppendUint64(w.Buf, uint64(c.seen))
		w.Length(g.countOwned(c))
		for p := range g.ownedBy(c.consumerName, streamID{}) {
			w.Buf = appendStreamKey(w.Buf, p.id)
			w.FlushIfLarge()
		}
	}
}

// appendStreamKey appends a stream id as 16 big-endian bytes, which sort in the same order as the ids.
func appendStreamKey(buf []byte, id streamID) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(buf, id.ms), id.seq)
}

func streamKey(b []byte) streamID {
	return streamID{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])}
}

func writeStreamID(w *rdbenc.Writer, id streamID) {
	w.Buf = rdbenc.AppendLength(rdbenc.AppendLength(w.Buf, id.ms), id.seq)
}

func (r *rdbReader) streamID() (id streamID, err error) {
	id.ms, err = r.Length()
	if err == nil {
		id.seq, err = r.Length()
	}
	return id, err
}

// loadStream returns the loader for one of the five RDB types of streams. version numbers these types from 1
// (rdbStream) to 5 (rdbStream5).
func loadStream(version int) func(r *rdbReader) (value, error) {
	return func(r *rdbReader) (value, error) {
		s := newStream()
		if err := r.Repeat(func() error { return r.streamBlock(s) }); err != nil {
			return nil, err
		}
		if err := r.streamNumbers(s, version); err != nil {
			return nil, err
		}
		first := s.firstID()
		if err := r.Repeat(func() error { return r.streamGroup(s, first, version) }); err != nil {
			return nil, err
		}
		if version >= 4 {
			return s, r.SkipProducers()
		}
		return s, nil
	}
}

func (r *rdbReader) streamNumbers(s *stream, version int) error {
	n, err := r.Length()
	if err != nil {
		return err
	}
	newest := s.last // id of the last live entry in the blocks that were read
	s.last, err = r.streamID()
	if err != nil {
		return err
	}
	if r.recounts && n != uint64(s.n) {
		n, r.recounted = uint64(s.n), true
	}
	if n != uint64(s.n) || s.last.before(newest) {
		return fmt.Errorf("stream declares %d entries up to %s, found %d up to %s", n, s.last, s.n, newest)
	}
	s.added = n
	if version == 1 {
		return nil
	}
	if _, err := r.streamID(); err != nil { // skip the stored first id, which is derived from the entries
		return err
	}
	s.deleted, err = r.streamID()
	if err != nil {
		return err
	}
	s.added, err = r.Length()
	if r.recounted {
		s.added = max(s.added, n)
	}
	return err
}

// streamBlock reads one block from RDB data, validates it and appends it to s. It sets s.last to the id of the last
// live entry so far, until streamNumbers reads the stored last id.
func (r *rdbReader) streamBlock(s *stream) error {
	key, err := r.String()
	if err != nil {
		return err
	}
	if len(key) != 16 {
		return fmt.Errorf("stream with an id of %d bytes", len(key))
	}
	blob, err := r.String()
	if err != nil {
		return err
	}
	b, err := readStreamBlock(streamKey(key), blob)
	if err != nil {
		return err
	}
	if n := s.blocks.Len(); n > 0 && (!s.last.before(b.first) || s.blocks.At(n-1).Compare(b) >= 0) {
		return fmt.Errorf("stream blocks out of order: %s after %s", b.first, s.last)
	}
	// Keep the block unchanged, unless it has several entries and is longer than any setting allows; such a block is
	// rebuilt by adding its entries one by one. The factor 8 is a margin, because an encoded entry can be several times
	// larger than the size that streamBlock.hasRoom counts for it.
	n := b.live + b.deleted
	keepBlock := n == 1 || len(b.b) < 8*maxStreamBlockBytes
	last := s.last
	for e := range b.entries() {
		if e.deleted {
			continue
		}
		if !last.before(e.id) {
			return fmt.Errorf("stream ids out of order: %s after %s", e.id, last)
		}
		last = e.id
		// Also rebuild a block that breaks an assumption of stream.add and stream.find: that no live entry precedes the
		// block's first id, and that a sole entry has that id.
		keepBlock = keepBlock && !e.id.before(b.first) && (n > 1 || e.id == b.first)
	}
	if keepBlock {
		b.owner = s.blocks.Owner()
		s.put(b)
		s.n += b.live
		s.last = last
		return nil
	}
	limits := settings(nil).encodingLimits()
	for e := range b.entries() {
		if !e.deleted {
			s.add(e.id, e.copyPairs(), &limits)
		}
	}
	return nil
}

func (e *streamEntry) copyPairs() (pairs [][]byte) {
	e.pairs(func(name, value []byte) { pairs = append(pairs, append([]byte{}, name...), append([]byte{}, value...)) })
	return pairs
}

// readStreamBlock validates the structure of a stream block's listpack, and returns the block with a copy of the bytes.
// The caller must check the order of the ids.
func readStreamBlock(first streamID, blob []byte) (b streamBlock, err error) {
	elements := 0
	if err := rdbenc.UnpackListpack(blob, func([]byte) error { elements++; return nil }); err != nil {
		return b, err
	}
	c := blockChecker{d: wire.Decoder{Buf: blob[:len(blob)-1], At: 6}}
	b = streamBlock{first: first, live: c.number(), deleted: c.number(), elements: elements - 2}
	b.b = append([]byte{}, c.d.Buf[c.d.At:]...)
	fields := c.number()
	c.skip(fields)
	c.expect(0)
	live, deleted := 0, 0
	for c.d.Left() > 0 && !c.failed {
		start := c.d.At
		flags := c.number()
		if c.d.Buf[start] > isDeleted|sharesNames {
			c.failed = true
		}
		c.number()
		c.number()
		if flags&isDeleted != 0 {
			deleted++
		} else {
			live++
		}
		if flags&sharesNames != 0 {
			c.skip(fields)
			c.expect(3 + fields)
			continue
		}
		own := c.number()
		c.skip(2 * own)
		c.expect(4 + 2*own)
	}
	if c.failed || live != b.live || deleted != b.deleted || live+deleted == 0 {
		return b, rdbenc.Corrupt("stream block", blob, c.d.At, "malformed entries")
	}
	return b, nil
}

// blockChecker reads the elements of a valid listpack that is not yet known to be a well-formed stream block. It sets
// failed at the first element that does not fit.
type blockChecker struct {
	d      wire.Decoder
	failed bool
}

func (c *blockChecker) number() int {
	if c.d.Left() <= 0 {
		c.failed = true
		return 0
	}
	from := c.d.At
	text, n, _ := rdbenc.ListpackValue(&c.d)
	c.d.At += rdbenc.ListpackBackBytes(c.d.At - from)
	c.failed = c.failed || text != nil
	return int(n)
}

func (c *blockChecker) expect(n int) {
	if c.number() != n {
		c.failed = true
	}
}

func (c *blockChecker) skip(elements int) {
	if elements < 0 || elements > c.d.Left() {
		c.failed = true
		return
	}
	for range elements {
		if c.d.Left() <= 0 {
			c.failed = true
			return
		}
		rdbenc.ListpackSkip(&c.d, 1)
	}
}

// streamGroup reads a consumer group with its pending entries and consumers, and adds it to s. first is the stream's
// firstID, and version is that of loadStream.
func (r *rdbReader) streamGroup(s *stream, first streamID, version int) error {
	name, err := r.String()
	if err != nil {
		return err
	}
	last, err := r.streamID()
	if err != nil {
		return err
	}
	read := uint64(s.position(last, first))
	if version > 1 {
		read, err = r.Length()
		if err != nil {
			return err
		}
	}
	if _, there := s.groups.group(name); there {
		return fmt.Errorf("duplicate group %q", name)
	}
	group := s.groups.createGroup(name, last, int64(read))
	if err := r.Repeat(func() error { return r.pendingEntry(s, group) }); err != nil {
		return err
	}
	owned := s.groups.owned.Len()
	if err := r.Repeat(func() error { return r.streamConsumer(s, group, version) }); err != nil {
		return err
	}
	if version >= 5 {
		if err := r.Repeat(func() error { return r.releasedEntry(s, group) }); err != nil {
			return err
		}
	}
	if s.groups.owned.Len()-owned != s.groups.countPending(group) {
		return fmt.Errorf("group %q has pending entries without a consumer", name)
	}
	return nil
}

// pendingEntry reads one pending entry of a group. The entry has no consumer yet, because the consumers come later in
// the file.
func (r *rdbReader) pendingEntry(s *stream, group streamGroup) error {
	b, err := r.Fixed(16)
	if err != nil {
		return err
	}
	p := pendingEntry{group: group.number, id: streamKey(b)}
	b, err = r.Fixed(8)
	if err != nil {
		return err
	}
	p.delivered = Millis(binary.LittleEndian.Uint64(b))
	deliveries, err := r.Length()
	if err != nil {
		return err
	}
	p.deliveries = int64(deliveries)
	if _, twice := s.groups.pending.Set(p); twice {
		return fmt.Errorf("group %q has duplicate pending entry %s", group.name, p.id)
	}
	return nil
}

// streamConsumer reads a consumer with the ids of its pending entries.
func (r *rdbReader) streamConsumer(s *stream, group streamGroup, version int) error {
	name, err := r.String()
	if err != nil {
		return err
	}
	b, err := r.Fixed(8)
	if err != nil {
		return err
	}
	seen := Millis(binary.LittleEndian.Uint64(b))
	if version > 2 {
		if _, err := r.Fixed(8); err != nil {
			return err
		}
	}
	if _, there := s.groups.consumer(group, name); there {
		return fmt.Errorf("duplicate consumer %q", name)
	}
	c := s.groups.createConsumer(group, name, seen)
	return r.Repeat(func() error { return r.ownedEntry(s, c) })
}

// releasedEntry reads the id of a pending entry that Redis's XNACK has released from its consumer. In Holdfast every
// pending entry has a consumer, so it is assigned to the consumer with the empty name, which is also what Redis's
// XPENDING shows for it. Other consumers can claim it at once.
func (r *rdbReader) releasedEntry(s *stream, group streamGroup) error {
	c, there := s.groups.consumer(group, nil)
	if !there {
		c = s.groups.createConsumer(group, nil, 0)
	}
	return r.ownedEntry(s, c)
}

// ownedEntry reads the id of a pending entry that was loaded earlier, and assigns that entry to the consumer c.
func (r *rdbReader) ownedEntry(s *stream, c streamConsumer) error {
	b, err := r.Fixed(16)
	if err != nil {
		return err
	}
	p, ok := s.groups.pending.Get(pendingEntry{group: c.group, id: streamKey(b)})
	if !ok || p.consumer != nil {
		return fmt.Errorf("consumer %q claims entry %s, which is not pending or belongs to another consumer", c.name, streamKey(b))
	}
	p.consumer = c.consumerName
	s.groups.pending.Set(p)
	s.groups.owned.Set(ownedEntry{c.number, p.id})
	return nil
}
