package sessions

import "encoding/binary"

// django appends a session of Django's cache backend: a dict of strings, in version 5 of Python's pickle.
func (s *source) django(b []byte) []byte {
	var room [80]byte
	text := room[:0]
	b = append(b, "\x80\x05\x95--------"...) // PROTO 5, and a FRAME whose length is set below
	frame := len(b)
	b = append(b, "}\x94("...) // EMPTY_DICT, MEMOIZE, MARK
	b = pickleEntry(b, "_auth_user_id", Django.appendUser(text, s.i))
	b = pickleEntry(b, "_auth_user_backend", append(text, "django.contrib.auth.backends.ModelBackend"...))
	b = pickleEntry(b, "_auth_user_hash", s.user.text(text, hexadecimal, 64))
	b = pickleEntry(b, "seen", appendInt(text, int(s.savedAt.UnixMilli())))
	if s.session.percent(50) {
		b = pickleEntry(b, "next", s.save.path(text))
	}
	if s.session.percent(25) {
		b = pickleEntry(b, "basket", s.session.uuid(text))
	}
	b = append(b, "u."...) // SETITEMS, STOP
	binary.LittleEndian.PutUint64(b[frame-8:], uint64(len(b)-frame))
	return b
}

func pickleEntry(b []byte, name string, value []byte) []byte {
	const shortString, memoize = 0x8c, 0x94
	b = append(b, shortString, byte(len(name)))
	b = append(b, name...)
	b = append(b, memoize, shortString, byte(len(value)))
	b = append(b, value...)
	return append(b, memoize)
}
