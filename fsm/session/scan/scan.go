package scan

// A value beyond one of these limits is Unreadable.
const (
	MaxUserBytes  = 256     // length of a user id
	MaxValueBytes = 1 << 20 // length of a value, before and after decompression
	MaxDepth      = 128     // nesting depth of containers
	MaxItems      = 1 << 17 // number of values, of members and of back-reference targets; JSON has no such limit
)

// Outcome is what a session value says about its user.
type Outcome uint8

const (
	None       Outcome = iota // the path leads to nothing, null, false or ""
	User                      // the path leads to a string or an integer, which is the user id
	Unreadable                // the value is malformed, or the path leads to anything else; must never count as a logout
)

func (o Outcome) String() string { return [...]string{"none", "user", "unreadable"}[o] }

// Reason says why a value is Unreadable.
type Reason uint8

const (
	Malformed Reason = iota + 1 // the value is in none of the path's formats, or exceeds a limit
	Unfit                       // the path leads to something that is not a user id
	Stray                       // no framework would store such a value as a session: see Scanner.Find
)

// Result is what Scanner.Find has found in a session value.
type Result struct {
	Outcome Outcome
	Reason  Reason // 0 unless the Outcome is Unreadable
	// User is the user id; an integer id is in decimal. It aliases the scanned value or the Scanner's memory, so copy
	// it before either changes.
	User []byte
	// Work is the effort of the scan, in units of about one byte read. Each decoding pass counts the length of its
	// input, plus itemWork for each item that it indexes.
	Work int
}

// Scanner scans session values. It holds scratch memory, so that scans do not allocate once that has grown. The zero
// value is ready to use. It is not safe for concurrent use, and no result depends on earlier scans.
type Scanner struct {
	outline
	// made is a buffer for unescaped, inflated and formatted text. It is only appended to while the scanner follows one
	// of a path's alternatives.
	made []byte

	parent      ref // the container that was searched by the last step of the most recently followed path
	jsonMembers int // number of members of the JSON container that a path's last step has searched

	reached     ref // the item at which the most recently followed path has ended
	jsonReached int // offset of the JSON value at which the most recently followed path has ended

	inner *Scanner // decodes the strings that IDs finds; nil until it is needed
}

// leaf is the result of following the steps of a path: the kind of value found at their end, and its text if it has
// one.
type leaf struct {
	kind leafKind
	text []byte
}

// leafKind classifies a leaf. Among a path's alternatives the greatest kind wins: a value that is malformed for one
// alternative may merely be in another's format, whereas a leaf that exists but is not a user id (unfit) shows that
// somebody may be logged in.
type leafKind uint8

const (
	malformed leafKind = iota // the value is not in the format, or exceeds a limit
	absent
	unfit // the path leads to something that is not an id, or through a non-container
	stray // the path expects a string that wraps a second format, and the whole value is something else
	found
)

func textLeaf(text []byte) leaf {
	if len(text) == 0 {
		return leaf{kind: absent}
	}
	return leaf{found, text}
}

// Find returns the user that value names at path. The first alternative to yield a user wins. Failing that, the value
// is Unreadable if no alternative could decode it, or if one has found something that is not a user id. With the zero
// Path, every value is Unreadable.
//
// An unreadable value is Stray if it is a bare number, as counters are, or if the path expects a string that wraps a
// second format and the value is of another type, as Laravel's cache entries are. Any other unreadable value may be an
// encrypted or compressed session.
func (s *Scanner) Find(path Path, value []byte) Result {
	if len(value) > MaxValueBytes {
		return Result{Outcome: Unreadable, Reason: Malformed, Work: 1}
	}
	s.work = 1
	var best leaf
	for _, stages := range path.alternatives {
		if l := s.follow(stages, value); l.kind > best.kind {
			best = l
			if l.kind == found {
				break
			}
		}
	}
	s.in = nil // do not keep the caller's value alive
	reason := Malformed
	switch {
	case best.kind == found:
		return Result{Outcome: User, User: best.text, Work: s.work}
	case best.kind == absent:
		return Result{Outcome: None, Work: s.work}
	case best.kind == stray || len(value) > 0 && jsonNumber(value, 0) == len(value):
		reason = Stray
	case best.kind == unfit:
		reason = Unfit
	}
	return Result{Outcome: Unreadable, Reason: reason, Work: s.work}
}

// JavaZero reports whether value is a serialized Java 0, and returns the work done. Spring Session stores such a 0 in
// the field maxInactiveInterval of a session that is logged out.
func (s *Scanner) JavaZero(value []byte) (zero bool, work int) {
	r := s.Find(javaRoot, value)
	return string(r.User) == "0", r.Work
}

var javaRoot = Path{alternatives: [][]stage{{{format: formatJava}}}}

func (s *Scanner) follow(stages []stage, value []byte) leaf {
	s.made = s.made[:0]
	l := leaf{found, value}
	for i, stage := range stages {
		l = s.decode(stage, l.text)
		if l.kind == unfit && i == 0 && len(stage.steps) == 0 && len(stages) > 1 {
			return leaf{kind: stray}
		}
		if l.kind != found {
			return l
		}
	}
	if len(l.text) > MaxUserBytes {
		return leaf{kind: unfit}
	}
	return l
}

func (s *Scanner) decode(stage stage, in []byte) leaf {
	s.reset(in)
	s.reached, s.jsonReached = 0, 0
	var root ref
	switch stage.format {
	case formatText:
		return textLeaf(in)
	case formatJSON:
		return s.json(stage.steps)
	case formatJWT:
		return s.jwt(stage.steps)
	case formatPHP:
		root = s.php()
	case formatPHPSession:
		root = s.phpSession()
	case formatPickle:
		root = s.pickle()
	case formatMsgpack:
		root = s.msgpack()
	case formatMarshal:
		root = s.marshal()
	case formatRails:
		root = s.rails()
	case formatGob:
		root = s.gob()
	case formatJava:
		root = s.java()
	}
	if !s.finished() {
		return leaf{kind: malformed}
	}
	return s.walk(root, stage.steps)
}
