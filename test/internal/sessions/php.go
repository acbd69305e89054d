package sessions

import (
	"encoding/binary"
	"encoding/hex"
)

// php appends a session in the format of PHP's default serializer. Some sessions have a cart.
func (s *source) php(b []byte) []byte {
	var room [80]byte
	text := room[:0]
	b = phpInt(append(b, "user_id|"...), userNumber(s.i))
	b = phpString(append(b, "email|"...), append(s.user.word(text), "@example.com"...))
	b = phpString(append(b, "token|"...), s.session.text(text, hexadecimal, 64))
	b = phpString(append(b, "address|"...), s.session.ip(text))
	b = phpString(append(b, "page|"...), s.save.path(text))
	b = phpInt(append(b, "seen|"...), int(s.savedAt.Unix()))
	if s.session.percent(25) {
		items := 1 + s.save.below(5)
		b = appendInt(append(b, "cart|a:"...), items)
		b = append(b, ":{"...)
		for item := range items {
			b = phpInt(b, item)
			b = phpInt(append(b, `a:2:{s:7:"product";`...), s.save.below(200_000))
			b = phpInt(append(b, `s:5:"count";`...), 1+s.save.below(4))
			b = append(b, '}')
		}
		b = append(b, '}')
	}
	if s.version > 0 {
		b = phpString(append(b, "holdfast_mark|"...), s.mark(text))
	}
	return b
}

// laravel appends a session of Laravel: a serialized array, which its cache serializes again as a string.
func (s *source) laravel(b []byte) []byte {
	var room [640]byte
	text, array := room[:0:128], append(room[128:128], "a:4:{"...)
	const count = len("a:") // where the array has its number of entries
	array = phpString(append(array, `s:6:"_token";`...), s.session.text(text, alphanumeric, 40))
	array = phpString(append(array, `s:9:"_previous";a:1:{s:3:"url";`...), s.save.path(append(text, "https://www.example.com"...)))
	array = append(array, `}s:6:"_flash";a:2:{s:3:"old";a:0:{}s:3:"new";a:0:{}}`...)
	array = phpInt(append(array, `s:50:"login_web_59ba36addc2b2f9401580f014c7f58ea4e30989d";`...), userNumber(s.i))
	if s.session.percent(40) {
		array[count]++
		array = phpString(append(array, `s:17:"password_hash_web";`...), s.user.text(append(text, "$2y$12$"...), alphanumeric, 53))
	}
	if s.version > 0 {
		array[count]++
		array = phpString(append(array, `s:13:"holdfast_mark";`...), s.mark(text))
	}
	return phpString(b, append(array, '}'))
}

// mark appends a fencing token. The presets for PHP and Laravel add one at the login, and the application saves it back. A save
// without it would count as another login, which costs more.
func (s *source) mark(b []byte) []byte {
	var number [8]byte
	binary.BigEndian.PutUint64(number[:], uint64(s.loggedIn.UnixMilli()))
	return hex.AppendEncode(b, number[:])
}

func phpInt(b []byte, n int) []byte { return append(appendInt(append(b, "i:"...), n), ';') }

func phpString(b, text []byte) []byte {
	b = appendInt(append(b, "s:"...), len(text))
	b = append(b, `:"`...)
	b = append(b, text...)
	return append(b, `";`...)
}
