package sessions

// express appends the JSON of express-session with Passport. Some sessions have a page to return to, or a cart.
func (s *source) express(b []byte) []byte {
	b = append(b, `{"cookie":{"originalMaxAge":86400000,"expires":"`...)
	b = s.savedAt.Add(TTL).AppendFormat(b, "2006-01-02T15:04:05.000Z")
	b = append(b, `","secure":true,"httpOnly":true,"path":"/","sameSite":"lax"},"csrfToken":"`...)
	b = s.session.text(b, base64URL, 43)
	b = append(b, `","passport":{"user":"`...)
	b = Express.appendUser(b, s.i)
	b = append(b, `"}`...)
	if s.session.percent(50) {
		b = append(b, `,"lastPage":"`...)
		b = s.save.path(b)
		b = append(b, '"')
	}
	if s.session.percent(20) {
		b = append(b, `,"cart":[`...)
		for range 1 + s.save.below(5) {
			b = append(b, `{"product":"`...)
			b = s.save.text(b, hexadecimal, 24)
			b = append(b, `","count":`...)
			b = appendInt(b, 1+s.save.below(4))
			b = append(b, "},"...)
		}
		b[len(b)-1] = ']'
	}
	return append(b, '}')
}
