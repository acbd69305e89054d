package scan

import (
	"bytes"
	"encoding/base64"
)

// jwt follows steps into the claims of a signed JSON Web Token (RFC 7519), such as OpenID Connect's id token. It checks
// neither the signature nor the expiry: the application has stored the token, and is trusted as with any other user id.
// An encrypted token has five parts, and is malformed here.
func (s *Scanner) jwt(steps []step) leaf {
	_, rest, _ := bytes.Cut(s.in, []byte("."))
	payload, signature, hasThreeParts := bytes.Cut(rest, []byte("."))
	if !hasThreeParts || bytes.Contains(signature, []byte(".")) {
		return leaf{kind: malformed}
	}
	from := len(s.made)
	made, err := base64.RawURLEncoding.AppendDecode(s.made, bytes.TrimRight(payload, "="))
	if err != nil {
		return leaf{kind: malformed}
	}
	s.made = made
	s.reset(made[from:])
	return s.json(steps)
}
