package scan

// A value beyond one of these limits is Unreadable.
const (
	MaxUserBytes  = 256     // a user id
	MaxValueBytes = 1 << 20 // a value, and what it inflates to
	MaxDepth      = 128     // nested containers
	MaxItems      = 1 << 17 // values, members and reference targets, each; JSON has no such limit
)

// Outcome is what a session says about its user.
type Outcome uint8

const (
	None       Outcome = iota // the path leads to nothing, null, false or ""
	User                      // it leads to a string or an integer
	Unreadable                // anything else; this must never count as a logout
)

func (o Outcome) String() string { return [...]string{"none", "user", "unreadable"}[o] }

// Reason says why a value is Unreadable.
type Reason uint8

const (
	Malformed Reason = iota + 1 // it is in none of the path's formats, or beyond a limit
	Unfit                       // the path leads to something that is no id
	Stray                       // no framework would store it as a session: see Scanner.Find
)

// Result is the outcome of a scan.
type Result struct {
	Outcome Outcome
	Reason  Reason // 0 unless the Outcome is Unreadable
	// User is the id, an integer in decimal. It aliases the value or the Scanner: copy it before
	// either changes.
	User []byte
	// Work is the effort, in units of about one byte read: each decoding pass counts its input,
	// and each indexed item itemWork more.
	Work int
}

// Scanner holds scratch memory, so that scans do not allocate once it has grown. The zero value
// is ready. It is not safe for concurrent use, and no result depends on earlier scans.
type Scanner struct {
	outline
	made []byte // unescaped, inflated and formatted text; only appended to within an alternative

	parent      ref // the container in which the last step of a walk has looked
	jsonMembers int // how many members that container has, in JSON

	reached     ref // where the last walk has ended
	jsonReached int // the same in JSON, as an offset
}

// leaf is where a run of steps ends.
type leaf struct {
	kind leafKind
	text []byte
}

// leafKind is ordered by precedence among alternatives: a malformed value may only be in another
// alternative's format, whereas an unfit one shows that somebody may be logged in.
type leafKind uint8

const (
	malformed leafKind = iota // not in the format, or beyond a limit
	absent
	unfit // neither an id nor, before the last step, a container
	stray // unfit, and the whole value, where the path expects a string in a second format
	found
)

func textLeaf(text []byte) leaf {
	if len(text) == 0 {
		return leaf{kind: absent}
	}
	return leaf{found, text}
}

// Find returns the user that value names at path. The first alternative to yield a user wins.
// Failing that, the value is Unreadable if no alternative could decode it or if one met something
// that is no id. With the zero Path, everything is Unreadable.
//
// An unreadable value is Stray if it is a bare number, as counters are, or if the path expects a
// string that wraps a second format and the value is another kind of thing, as Laravel's cache
// entries are. Any other may be a session that is encrypted or compressed.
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
	s.in = nil // do not pin the value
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

// JavaZero reports whether value is a serialized Java 0, and the work done. Spring Session marks
// a logged-out session so, in the field maxInactiveInterval.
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
