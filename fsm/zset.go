package fsm

import (
	"cmp"
	"encoding/binary"
	"errors"
	"iter"
	"math"
	"slices"
	"strings"

	"holdfast/fsm/internal/container"

	"github.com/cespare/xxhash/v2"
)

// scored is a member of a sorted set with its score. Members are ordered by score, and those
// with equal scores by their bytes.
type scored struct {
	score  float64 // the member's score; never NaN
	member string
}

func (a scored) Compare(b scored) int {
	if a.score != b.score { // a float comparison, so the scores -0 and 0 are equal
		return cmp.Compare(a.score, b.score)
	}
	return strings.Compare(a.member, b.member)
}

// hashedMember is a member of a sorted set, ordered by the hash of its bytes. That order serves to look up a member's
// score, and for ZSCAN.
type hashedMember struct {
	hash uint64
	scored
}

func (a hashedMember) Compare(b hashedMember) int {
	if a.hash != b.hash {
		return cmp.Compare(a.hash, b.hash)
	}
	return strings.Compare(a.member, b.member)
}

func hashMember(e scored) hashedMember { return hashedMember{xxhash.Sum64String(e.member), e} }

func (a hashedMember) hashOf() uint64 { return a.hash }

// zset is the value of a Redis sorted set. A small one is packed in score order, with each member followed by its
// score. A large one has two trees of the same members, ordered by score and by hash. The form depends only on the
// members. A large set of few members, some of which are long, may lack the tree by hash, which no command can tell.
type zset struct {
	packed  container.Packed
	byScore *container.Tree[scored]       // the members in score order; nil while the set is packed
	byHash  *container.Tree[hashedMember] // the same members; may be nil up to maxUnhashed of them
	long    int                           // number of members that are longer than maxPackedBytes
	bytes   int                           // memory of a large set's member strings, rounded up to Go's size classes
}

// maxUnhashed is the number of members up to which a large sorted set is searched without the tree by hash. For so few, that
// tree would take much more memory than is counted for it.
const maxUnhashed = 8

func newZset() *zset { return &zset{} }

var errDuplicateMember = errors.New("duplicate member")

// newZsetFrom builds a sorted set from items. It sorts items in place, and may retain their strings without copying. It
// returns an error if items is empty or has a member twice.
func newZsetFrom(items []scored) (*zset, error) {
	if err := notEmpty(len(items)); err != nil {
		return nil, err
	}
	slices.SortFunc(items, scored.Compare)
	z := newZset()
	for _, e := range items {
		if len(e.member) > maxPackedBytes {
			z.long++
		}
	}
	if z.long == 0 && len(items) <= maxPacked {
		for _, e := range items {
			if _, there := z.score(e.member); there {
				return nil, errDuplicateMember
			}
			z.packed.Push([]byte(e.member), encodeScore(e.score))
		}
		return z, nil
	}
	z.byScore = container.NewTree[scored]()
	for _, e := range items {
		if z.put(e) {
			return nil, errDuplicateMember
		}
	}
	return z, nil
}

func (z *zset) kind() string { return "zset" }

func (z *zset) clone() value {
	if z.byScore == nil {
		return &zset{packed: z.packed.Clone()}
	}
	c := &zset{byScore: z.byScore.Clone(), long: z.long, bytes: z.bytes}
	if z.byHash != nil {
		c.byHash = z.byHash.Clone()
	}
	return c
}

func (z *zset) len() int {
	if z.byScore == nil {
		return z.packed.Len() / 2
	}
	return z.byScore.Len()
}

func (z *zset) shape() shape {
	if z.byScore != nil {
		return shape{treeForm, z.len()}
	}
	return shape{packedForm, z.len()}
}

// score returns a member's score.
func (z *zset) score(member string) (score float64, ok bool) {
	if z.byHash != nil {
		e, ok := z.byHash.Get(hashMember(scored{member: member}))
		return e.score, ok
	}
	if z.byScore != nil {
		for e := range z.byScore.From(0) {
			if e.member == member {
				return e.score, true
			}
		}
		return 0, false
	}
	offset, ok := z.packed.Find([]byte(member), 2)
	if !ok {
		return 0, false
	}
	_, score, _ = z.pair(offset)
	return score, true
}

// pair decodes the member and the score at a byte offset of a packed sorted set, and returns the offset of the next
// member.
func (z *zset) pair(offset int) (member []byte, score float64, next int) {
	member, offset = z.packed.At(offset)
	b, next := z.packed.At(offset)
	return member, decodeScore(b), next
}

// add adds a member that is not in the set.
func (z *zset) add(member string, score float64) {
	if len(member) > maxPackedBytes {
		z.long++
	}
	if z.byScore == nil && (z.long > 0 || z.len() == maxPacked) {
		z.toTrees()
	}
	if z.byScore != nil {
		z.put(scored{score, member})
		return
	}
	offset := 0
	for offset < len(z.packed.Bytes()) {
		m, s, next := z.pair(offset)
		if s > score || s == score && string(m) > member {
			break
		}
		offset = next
	}
	z.packed.Splice(offset, 0, []byte(member), encodeScore(score))
}

// move changes the score of an existing member. The parameter from must be its current score, and to is the new one.
func (z *zset) move(member string, from, to float64) {
	if z.byScore == nil {
		z.remove(member, from)
		z.add(member, to)
		return
	}
	e, _ := z.byScore.Delete(scored{from, member})
	z.put(scored{to, e.member})
	z.bytes -= sizeClass(len(member))
}

// put adds a member to both trees of a large sorted set, and reports whether the member already existed.
func (z *zset) put(e scored) bool {
	z.bytes += sizeClass(len(e.member))
	if z.len() == maxUnhashed {
		z.byHash = z.hashed()
	}
	var there bool
	if z.byHash != nil {
		_, there = z.byHash.Set(hashMember(e))
	} else {
		_, there = z.score(e.member)
	}
	z.byScore.Set(e)
	return there
}

// hashed returns the members of a large sorted set in the order of their hashes. It builds that tree if the set lacks it.
func (z *zset) hashed() *container.Tree[hashedMember] {
	if z.byHash != nil {
		return z.byHash
	}
	tree := container.NewTree[hashedMember]()
	for e := range z.byScore.From(0) {
		tree.Set(hashMember(e))
	}
	return tree
}

// remove removes an existing member, whose current score must be passed as score.
func (z *zset) remove(member string, score float64) {
	if z.byScore == nil {
		offset, _ := z.packed.Find([]byte(member), 2)
		z.packed.Splice(offset, 2)
		return
	}
	z.take(scored{score, member})
	z.packIfSmall()
}

// take removes a member from both trees of a large sorted set, without converting the set to the packed form.
func (z *zset) take(e scored) {
	z.byScore.Delete(e)
	if z.len() <= maxUnhashed/2 {
		z.byHash = nil
	}
	if z.byHash != nil {
		z.byHash.Delete(hashMember(e))
	}
	z.bytes -= sizeClass(len(e.member))
	if len(e.member) > maxPackedBytes {
		z.long--
	}
}

// removeRange removes the members with ranks from first up to but not including end.
func (z *zset) removeRange(first, end int) {
	if z.byScore == nil {
		z.packed.Splice(z.packed.Skip(0, 2*first), 2*(end-first))
		return
	}
	for _, e := range z.slice(first, end) {
		z.take(e)
	}
	z.packIfSmall()
}

// toTrees converts a packed sorted set to the form with two trees.
func (z *zset) toTrees() {
	items := z.list(0, z.len())
	z.packed, z.byScore = container.Packed{}, container.NewTree[scored]()
	for _, e := range items {
		e.member = strings.Clone(e.member) // e.member is a substring of a copy of the whole packed set, and would keep that in memory
		z.put(e)
	}
}

// packIfSmall converts a sorted set from trees to the packed form, if it is within maxPacked and maxPackedBytes.
func (z *zset) packIfSmall() {
	if z.long > 0 || z.len() > maxPacked {
		return
	}
	items := z.slice(0, z.len())
	z.byScore, z.byHash, z.bytes = nil, nil, 0
	for _, e := range items {
		z.packed.Push([]byte(e.member), encodeScore(e.score))
	}
}

// list returns the members of a packed sorted set with ranks from first up to but not including end. The members are
// substrings of one shared string, so clone any that is kept.
func (z *zset) list(first, end int) []scored {
	items := make([]scored, 0, end-first)
	from := z.packed.Skip(0, 2*first)
	all := string(z.packed.Bytes()[from:z.packed.Skip(from, 2*(end-first))])
	for offset := from; offset < from+len(all); {
		member, score, next := z.pair(offset)
		start := offset - from + container.UvarintLen(len(member))
		items = append(items, scored{score, all[start : start+len(member)]})
		offset = next
	}
	return items
}

// slice returns the members with ranks from first up to but not including end.
func (z *zset) slice(first, end int) []scored {
	items := make([]scored, 0, end-first)
	for e := range z.walk(first, end, false) {
		items = append(items, e)
	}
	return items
}

// at returns the member with a rank from 0 to len-1.
func (z *zset) at(rank int) scored {
	if z.byScore != nil {
		return z.byScore.At(rank)
	}
	member, score, _ := z.pair(z.packed.Skip(0, 2*rank))
	return scored{score, string(member)}
}

// rank returns the number of members that sort before e.
func (z *zset) rank(e scored) int {
	return z.search(func(other scored) bool { return other.Compare(e) < 0 })
}

// search returns the number of members for which before is true. Those members must form a prefix of the score order.
// before must not retain the member's string.
func (z *zset) search(before func(scored) bool) int {
	if z.byScore != nil {
		return z.byScore.Search(before)
	}
	n := 0
	for offset := 0; offset < len(z.packed.Bytes()); n++ {
		member, score, next := z.pair(offset)
		if !before(scored{score, view(member)}) {
			break
		}
		offset = next
	}
	return n
}

// searcher returns a function that iterates over the members whose score is at least a given one. It decodes a packed
// set only once for several searches, so the set must not change while the function is in use.
func (z *zset) searcher() func(score float64) iter.Seq[scored] {
	if z.byScore != nil {
		return func(score float64) iter.Seq[scored] {
			return z.byScore.From(z.byScore.Search(func(e scored) bool { return e.score < score }))
		}
	}
	items := z.list(0, z.len())
	return func(score float64) iter.Seq[scored] {
		first, _ := slices.BinarySearchFunc(items, score, func(e scored, score float64) int { return cmp.Compare(e.score, score) })
		return slices.Values(items[first:])
	}
}

// walk iterates over the members with ranks from first up to but not including end, in descending order if backward is
// set. The set must not change meanwhile. The members of a packed set are substrings of one shared string, so clone any
// that is kept.
func (z *zset) walk(first, end int, backward bool) iter.Seq[scored] {
	return func(yield func(scored) bool) {
		left := end - first
		if left <= 0 {
			return
		}
		var items iter.Seq[scored]
		switch {
		case z.byScore != nil && backward:
			items = z.byScore.Backward(end - 1)
		case z.byScore != nil:
			items = z.byScore.From(first)
		default:
			list := z.list(first, end)
			if backward {
				slices.Reverse(list)
			}
			items = slices.Values(list)
		}
		for e := range items {
			if !yield(e) {
				return
			}
			left--
			if left == 0 {
				return
			}
		}
	}
}

func (z *zset) all() iter.Seq[scored] { return z.walk(0, z.len(), false) }

// encodeScore encodes a score for a packed sorted set. Most scores are integers, which take up to 7 bytes:
// zigzag-encoded, big-endian and without leading zeros. Other scores take the 8 bytes of the float. As in Redis, a
// packed set does not distinguish -0 from 0.
func encodeScore(score float64) []byte {
	b := make([]byte, 8)
	if n := int64(score); math.Abs(score) < 1<<54 && float64(n) == score {
		binary.BigEndian.PutUint64(b, uint64(n<<1^n>>63))
		for len(b) > 0 && b[0] == 0 {
			b = b[1:]
		}
		return b
	}
	binary.BigEndian.PutUint64(b, math.Float64bits(score))
	return b
}

func decodeScore(b []byte) float64 {
	var n uint64
	for _, c := range b {
		n = n<<8 | uint64(c)
	}
	if len(b) == 8 {
		return math.Float64frombits(n)
	}
	return float64(int64(n>>1) ^ -int64(n&1))
}
