package frameworks

import (
	"slices"
	"strings"
	"time"

	"holdfast/test/internal/suite"
)

// explainsEndings checks SESSION HISTORY against a real application. A second login keeps the user logged in, so however
// the framework changes the id, the history must show a change of id, as a fact or a guess. A logout must then be shown as one.
func (r run) explainsEndings() {
	const window = 2 * time.Second // within which the store recognizes a change of id
	b := r.newBrowser().logIn(user)
	before, begin := len(r.causes()), time.Now()
	b.logIn(user)
	isTimely := time.Since(begin) < window
	causes := r.causes()
	if added := causes[:len(causes)-before]; isTimely && slices.ContainsFunc(added, func(cause string) bool { return !strings.HasSuffix(cause, "new-id") }) {
		r.t.Errorf("a second login has ended sessions by %q", added)
	}
	r.t.Logf("a second login has added %q to the history", causes[:len(causes)-before])
	time.Sleep(window) // wall time: the logout must not pass for a step of that change of id, which a longer sleep ensures too
	b.logOut()
	if after := r.causes(); len(after) == len(causes) || !strings.HasPrefix(after[0], "logout") {
		r.t.Errorf("a logout has added %q to the history", after[:len(after)-len(causes)])
	}
	suite.MustDo(r.t, r.store, "SESSION", "REVOKE", "USER", user) // some frameworks leave the session of the first login behind
}

// causes returns the causes in the user's history, newest first. An entry's guess follows its cause, after a "~".
func (r run) causes() (causes []string) {
	history := suite.MustDo(r.t, r.store, "SESSION", "HISTORY", user, "LIMIT", "100000").([]any)
	for _, entry := range history[slices.Index(history, any("ended"))+1].([]any) {
		fields := entry.([]any)
		cause := fields[3].(string)
		if slices.Contains(fields, any("guess")) {
			cause += "~" + fields[len(fields)-1].(string)
		}
		causes = append(causes, cause)
	}
	return causes
}
