package resp

import "testing"

// A password is replaced while clients use it, as docs/operate/security.md says: for a time both are valid.
func TestReplacePassword(t *testing.T) {
	cfg := DefaultConfig()
	cfg.RequirePass = "old"
	_, address := serve(t, cfg, newMemoryStore())
	const wrong = "-WRONGPASS invalid username-password pair or user is disabled.\r\n"
	login := func(password, want string) *testClient {
		t.Helper()
		c := dial(t, address)
		c.want(want, "AUTH", password)
		return c
	}
	admin := login("old", "+OK\r\n")
	login("new", wrong)
	admin.want("+OK\r\n", "ACL", "SETUSER", "default", ">new")
	login("old", "+OK\r\n")
	app := login("new", "+OK\r\n")
	admin.want("+OK\r\n", "ACL", "SETUSER", "default", "<old")
	login("old", wrong)
	login("new", "+OK\r\n").want("+OK\r\n", "SET", "k", "v")
	for _, c := range []*testClient{admin, app} { // connections stay
		c.want("+PONG\r\n", "PING")
	}
}
