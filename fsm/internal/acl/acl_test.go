package acl

import "testing"

func TestRules(t *testing.T) {
	rules, _ := MergeSelectors([]string{"on", "%R~a:*", "&news.*", "+get", "(+set", "~b)"})
	original := NewUser("ann")
	u, _, err := original.With(rules, nil)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := u.String(), "user ann on %R~a:* resetchannels &news.* -@all +get (~b resetchannels -@all +set)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got, want := original.String(), "user ann off resetchannels -@all"; got != want {
		t.Errorf("With changed its receiver: got %q, want %q", got, want)
	}
	s := &u.Selectors[0]
	if key := []byte("a:1"); !s.AllowsKey(key, []string{"access"}) || s.AllowsKey(key, []string{"update"}) {
		t.Error("a read pattern must allow reads only")
	}
	if !s.AllowsChannel("news.it", false) || s.AllowsChannel("news.i*", true) {
		t.Error("a channel must match a rule, and a pattern must equal one")
	}
	if _, bad, err := u.With([]string{"off", "%X~a"}, nil); bad != "%X~a" || err != ErrSyntax {
		t.Errorf("a malformed rule: got %q, %v", bad, err)
	}
}
