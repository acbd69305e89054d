package fsm

import (
	"encoding/binary"
	"fmt"
	"math"

	"holdfast/fsm/internal/rdbenc"
	"holdfast/internal/keytext"
)

// writeRDB writes the members in order, each with its score as a double.
func (z *zset) writeRDB(w *rdbenc.Writer) {
	w.Length(z.len())
	for e := range z.all() {
		w.Buf = rdbenc.AppendString(w.Buf, e.member)
		w.Buf = binary.LittleEndian.AppendUint64(w.Buf, math.Float64bits(e.score))
		w.FlushIfLarge()
	}
}

func loadZset(r *rdbReader) (value, error)  { return r.zset((*rdbReader).textScore) }
func loadZset2(r *rdbReader) (value, error) { return r.zset((*rdbReader).score) }

// zset reads a sorted set in the plain RDB encoding: a count, then members and scores. The function score reads one
// score.
func (r *rdbReader) zset(score func(*rdbReader) (float64, error)) (value, error) {
	n, err := r.Length()
	if err != nil {
		return nil, err
	}
	var items []scored
	for range n {
		member, err := r.String()
		if err != nil {
			return nil, err
		}
		score, err := score(r)
		if err != nil {
			return nil, err
		}
		if math.IsNaN(score) {
			return nil, fmt.Errorf("member %q: the score is not a number", keytext.Words(string(member)))
		}
		items = append(items, scored{score, string(member)})
	}
	z, err := newZsetFrom(items)
	if err != nil {
		return nil, err
	}
	return z, nil
}

// loadZsetOf returns the loader for sorted sets that are serialized as one string (a ziplist or a listpack), which
// unpack decodes. Each member is followed by its score as text.
func loadZsetOf(unpack rdbenc.Unpacker) func(r *rdbReader) (value, error) {
	return func(r *rdbReader) (value, error) {
		z := newZset()
		err := r.PackedGroups(2, unpack, func(pair [][]byte) error {
			score, ok := strtod(string(pair[1]))
			if !ok {
				return fmt.Errorf("member %q has invalid score %q", keytext.Words(string(pair[0])), pair[1])
			}
			member := string(pair[0])
			if _, there := z.score(member); there {
				return errDuplicateMember
			}
			z.add(member, score)
			return nil
		})
		if err != nil {
			return nil, err
		}
		return z, notEmpty(z.len())
	}
}

// score reads a score as a double.
func (r *rdbReader) score() (float64, error) {
	b, err := r.Fixed(8)
	if err != nil {
		return 0, err
	}
	return math.Float64frombits(binary.LittleEndian.Uint64(b)), nil
}

// textScore reads a score that is stored as a length byte and text. The lengths 253, 254 and 255 stand for NaN, +inf
// and -inf.
func (r *rdbReader) textScore() (float64, error) {
	n, err := r.Byte()
	if err != nil {
		return 0, err
	}
	switch n {
	case 253:
		return math.NaN(), nil
	case 254:
		return math.Inf(1), nil
	case 255:
		return math.Inf(-1), nil
	}
	text, err := r.Raw(nil, uint64(n))
	if err != nil {
		return 0, err
	}
	score, ok := strtod(string(text))
	if !ok {
		return 0, fmt.Errorf("%q is not a score", text)
	}
	return score, nil
}

func (z *zset) rdbType() byte { return rdbZset2 }
