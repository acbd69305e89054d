package session

// Mark is the number that the store keeps in the value of each login, from cluster version 9 on. Frameworks save unknown
// entries back, so the mark in a written value tells which session its request has read, and when:
//
//	the first 20 bits of the key's Handle | a fencing token in 44 bits
//
// The first part leads to that session's Record or Fence, both of which are ordered by Handle, so marks need no index. It
// can also lead to another key's, and so counts only together with a user. The token orders the mark among fences and
// revocations. 0 means that a value has no mark.
type Mark uint64

const tokenBits = 44

// MaxClockToken is the greatest time that a fencing token follows, which leaves half of the tokens for counting.
const MaxClockToken = 1 << (tokenBits - 1)

// LoggedOut replaces the mark of a session that has lost its user. Whoever logs in there inherits nothing, and is not late.
const LoggedOut Mark = 1 << tokenBits

// NewMark returns the mark for a login on a key.
func NewMark(key Handle, token uint64) Mark { return Mark(key).WithToken(token) }

// Token returns the mark's fencing token.
func (m Mark) Token() uint64 { return uint64(m) % (1 << tokenBits) }

// WithToken returns the mark with another fencing token.
func (m Mark) WithToken(token uint64) Mark { return Mark(m.FirstHandle()) | Mark(Mark(token).Token()) }

// IsLogin reports whether the mark was given to a session with a user.
func (m Mark) IsLogin() bool { return m.Token() != 0 }

// IsOf reports whether the mark may have been given to a login on a key.
func (m Mark) IsOf(key Handle) bool { return m.IsLogin() && m.FirstHandle() == Mark(key).FirstHandle() }

// FirstHandle returns the lowest handle for which IsOf can hold.
func (m Mark) FirstHandle() Handle { return Handle(m >> tokenBits << tokenBits) }
