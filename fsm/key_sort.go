package fsm

import (
	"bytes"
	"math"
	"slices"
	"strings"

	"holdfast/fsm/lua"
)

type sortOptions struct {
	by            []byte // pattern of BY, which names the keys to sort by; nil to sort by the elements
	unsorted      bool   // skip the sorting, because the pattern of BY has no '*'
	offset, count int64  // arguments of LIMIT; a negative count means no limit
	gets          [][]byte
	descending    bool
	alpha         bool
	store         []byte // destination key of STORE; nil without that option
}

// parseSort reads the options of SORT. BY and GET read keys that are not in the command line,
// so only users who may read every key may use them.
func parseSort(args [][]byte, readOnly, mayReadAll bool) (o sortOptions, err error) {
	o.count = -1
	for i := 2; i < len(args); i++ {
		more := len(args) - 1 - i
		switch arg := args[i]; {
		case is(arg, "ASC"):
			o.descending = false
		case is(arg, "DESC"):
			o.descending = true
		case is(arg, "ALPHA"):
			o.alpha = true
		case is(arg, "LIMIT") && more >= 2:
			o.offset, err = intArg(args[i+1])
			if err != nil {
				return o, err
			}
			o.count, err = intArg(args[i+2])
			if err != nil {
				return o, err
			}
			i += 2
		case is(arg, "STORE") && more >= 1 && !readOnly:
			o.store = args[i+1]
			i++
		case is(arg, "BY") && more >= 1:
			o.by = args[i+1]
			if bytes.IndexByte(o.by, '*') < 0 {
				o.unsorted = true
			} else if !mayReadAll {
				return o, errSortDenied("BY")
			}
			i++
		case is(arg, "GET") && more >= 1:
			if !mayReadAll {
				return o, errSortDenied("GET")
			}
			o.gets = append(o.gets, args[i+1])
			i++
		default:
			return o, ErrSyntax
		}
	}
	return o, nil
}

func errSortDenied(option string) error {
	return NewError("ERR", option+" option of SORT denied due to insufficient ACL permissions.")
}

var errSortWeight = NewError("ERR", "One or more scores can't be converted into double")

func sortCommand(tx *Tx, args [][]byte) (Reply, error) {
	o, err := parseSort(args, is(args[0], "SORT_RO"), tx.mayReadAll(args))
	if err != nil {
		return nil, err
	}
	var elements [][]byte
	if s := tx.lookup(args[1]); !s.missing() {
		elements, err = o.elements(s.value(), tx.script != nil)
		if err != nil {
			return nil, err
		}
	}
	if !o.unsorted {
		if err := tx.sort(elements, o); err != nil {
			return nil, err
		}
	}
	first, end := o.limit(len(elements))
	if o.store != nil {
		return tx.storeSorted(o, elements[first:end])
	}
	var b Builder
	b.Array((end - first) * max(1, len(o.gets)))
	tx.sortResults(o, elements[first:end], func(s []byte, ok bool) {
		if ok {
			b.Bulk(s)
		} else {
			b.Nil()
		}
	})
	return b.Reply(), nil
}

// mayReadAll reports whether the client may read every key.
func (tx *Tx) mayReadAll(args [][]byte) bool {
	if tx.user == nil {
		return true
	}
	cmd, err := tx.m.lookupCommand(args)
	return err == nil && tx.user.readsAllKeys(tx.db, cmd, args)
}

// elements returns the elements of the list, set or sorted set v, in the order in which SORT returns them if a BY
// pattern without '*' disables sorting. A set has no order that clients can rely on. So if v is a set and the result is
// stored or goes to a script, the method turns sorting back on in o, in lexicographical order.
func (o *sortOptions) elements(v value, script bool) (elements [][]byte, err error) {
	switch v := v.(type) {
	case *list:
		v.forward(0, func(_ int, element []byte) bool {
			elements = append(elements, element)
			return true
		})
	case *set:
		v.each(func(m []byte) bool {
			elements = append(elements, bytes.Clone(m))
			return true
		})
		if o.unsorted && (o.store != nil || script) {
			o.unsorted, o.alpha, o.by = false, true, nil
		}
		return elements, nil
	case *zset:
		for e := range v.all() {
			elements = append(elements, []byte(e.member))
		}
	default:
		return nil, ErrWrongType
	}
	if o.unsorted && o.descending {
		slices.Reverse(elements)
	}
	return elements, nil
}

// limit applies LIMIT to a result of n elements, and returns the half-open range of indexes that remains.
func (o *sortOptions) limit(n int) (first, end int) {
	first = int(min(max(o.offset, 0), int64(n)))
	if o.count < 0 || o.count > int64(n-first) {
		return first, n
	}
	return first, first + int(o.count)
}

// weighted is an element of SORT's input with the weight that it is sorted by.
type weighted struct {
	element, text []byte // text is the sort key if ALPHA is given; nil if the key that BY names does not exist
	number        float64
}

// sort sorts the elements in place as SORT's options require. The sort is stable. With ALPHA it compares strings
// bytewise, whereas Redis uses the locale.
func (tx *Tx) sort(elements [][]byte, o sortOptions) error {
	tx.visits(5 * len(elements))
	items := make([]weighted, len(elements))
	for i, element := range elements {
		weight, ok := element, true
		if o.by != nil {
			weight, ok = tx.resolvePattern(o.by, element)
		}
		items[i].element = element
		switch {
		case !ok:
		case o.alpha:
			items[i].text = weight[:len(weight):len(weight)]
			if weight == nil {
				items[i].text = []byte{}
			}
		default:
			tx.supplement(lua.NumberSteps(weight))
			items[i].number, ok = sortNumber(weight)
			if !ok {
				return errSortWeight
			}
		}
	}
	slices.SortStableFunc(items, func(a, b weighted) int {
		c := a.compare(b, o.alpha)
		if o.descending {
			return -c
		}
		return c
	})
	for i, item := range items {
		elements[i] = item.element
	}
	return nil
}

func (a weighted) compare(b weighted, alpha bool) int {
	switch {
	case !alpha && a.number < b.number:
		return -1
	case !alpha && a.number > b.number:
		return 1
	case !alpha:
		return bytes.Compare(a.element, b.element)
	case a.text == nil && b.text == nil:
		return 0
	case a.text == nil:
		return -1
	case b.text == nil:
		return 1
	}
	return bytes.Compare(a.text, b.text)
}

// sortNumber reads a number as C's strtod does: it skips white space and stops at a zero byte.
// An empty string is 0.
func sortNumber(b []byte) (float64, bool) {
	if end := bytes.IndexByte(b, 0); end >= 0 {
		b = b[:end]
	}
	if len(b) == 0 {
		return 0, true
	}
	f, ok := parseDouble(bytes.TrimLeft(b, " \t\n\v\f\r"))
	return f, ok && (f == 0 || math.Abs(f) >= 0x1p-1022) // C's strtod reports subnormal numbers as out of range
}

// resolvePattern returns what a pattern of BY or GET means for an element:
//
//   - "#" is the element itself.
//   - Otherwise the element replaces the first '*', which gives a key. The result is the string
//     at this key.
//   - If the pattern ends with "->field", the result is this field of the hash at the key.
func (tx *Tx) resolvePattern(pattern, element []byte) (v []byte, ok bool) {
	if string(pattern) == "#" {
		return element, true
	}
	tx.copies(2 * (len(pattern) + len(element)))
	prefix, suffix, found := strings.Cut(string(pattern), "*")
	if !found {
		return nil, false
	}
	field := ""
	if before, after, found := strings.Cut(suffix, "->"); found && after != "" {
		suffix, field = before, after
	}
	s := tx.lookup(slices.Concat([]byte(prefix), element, []byte(suffix)))
	if s.missing() {
		return nil, false
	}
	if field == "" {
		return bytesOf(s.value())
	}
	h, ok := s.value().(*hash)
	if !ok {
		return nil, false
	}
	f, ok := h.liveField(tx, []byte(field))
	return f.value, ok
}

// sortResults calls visit with each output value of SORT: for every element, the element itself, or one value for each
// GET pattern. ok is false if a pattern names a missing key or field.
func (tx *Tx) sortResults(o sortOptions, elements [][]byte, visit func(s []byte, ok bool)) {
	for _, element := range elements {
		if len(o.gets) == 0 {
			visit(element, true)
		}
		for _, pattern := range o.gets {
			visit(tx.resolvePattern(pattern, element))
		}
	}
}

// storeSorted implements SORT's STORE option: it stores the output values as a list, with empty strings for missing
// ones. An empty result deletes the destination key.
func (tx *Tx) storeSorted(o sortOptions, elements [][]byte) (Reply, error) {
	result := newList()
	fits := true
	tx.sortResults(o, elements, func(s []byte, _ bool) {
		fits = fits && tx.m.hasRoom(result.bytes+len(s))
		if fits { // memory is checked for each value, because a GET pattern may yield a long string for every element
			result.push(right, s)
		}
	})
	if !fits {
		return nil, errOOM
	}
	if result.n > 0 {
		tx.put(o.store, result, 0)
		tx.changed(listEvent, "sortstore", o.store)
	} else {
		tx.delAndNotify(o.store)
	}
	return Int(int64(result.n)), nil
}
