package resp

import "holdfast/fsm"

// AcceptFormerPassword accepts a second password wherever Config.RequirePass counts, so that an upgrade locks nobody out. It must be
// called before Serve.
func (s *Server) AcceptFormerPassword(password string) {
	s.defaultUser.Passwords = append(s.defaultUser.Passwords, fsm.PasswordHash(password))
}
