package frameworks

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"holdfast/fsm/wire"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/wait"
)

// detect runs `holdfast sessions detect`, and again with --prefix if it asks for that.
func (r *applicationRun) detect(applies bool) (advice string, succeeded bool) {
	args := []string{"sessions", "detect", "redis://" + r.node.Addr + r.urlPath, fmt.Sprint("--apply=", applies)}
	advice, succeeded = r.holdfast(args...)
	if prefix := r.early.sessions[0].prefix; strings.Contains(advice, "give --prefix") && prefix != "" && !strings.Contains(r.prefix, "$") {
		r.note("%s", advice)
		args = append(args, "--prefix", prefix)
		advice, succeeded = r.holdfast(args...)
	}
	r.note("%q succeeds: %t\n%s", args, succeeded, advice)
	r.advice += advice
	return advice, succeeded
}

var proposal = regexp.MustCompile(`(?m)(^    POLICY .*\n?)+`)

// followDetect pastes each group of commands that detect has printed, none of which may harm a neighbour. The operator
// knows the application, and takes a group back unless it fits.
func (r *applicationRun) followDetect(advice string, neighbours []neighbour) {
	guessesShape := strings.Contains(advice, "only if all keys with this SHAPE are sessions") && r.is("short or irregular ids")
	fearsOtherKeys := strings.Contains(advice, "may be other data") || strings.Contains(advice, "may also fit other keys")
	if (fearsOtherKeys || guessesShape) && hasBareID(r.early.neighbours) {
		return // only the operator can tell a record under a random id from a session, and detect has asked for that
	}
	for _, commands := range proposal.FindAllString(advice, -1) {
		before := suite.Do(r.t, r.ours, "POLICY", "LIST").([]any)
		known, _ := r.countUsers()
		r.paste(commands, neighbours)
		found, wrong := r.countUsers()
		fits := found > known && wrong == 0
		switch {
		case strings.Contains(commands, "TOUCH"):
			fits = true
		case r.sealed:
			fits = !strings.Contains(commands, "PRESET") // the operator does not know whether the framework reuses ids
		}
		if !fits {
			r.note("taken back")
			r.rejected = true
			r.restorePolicies(before)
		}
	}
	if r.sealed && len(r.protectedPrefixes()) > 0 {
		r.nameUsers(r.sessions()...)
	}
}

// paste sends lines as redis-cli would, and then uses the neighbours.
func (r *applicationRun) paste(lines string, neighbours []neighbour) {
	for line := range strings.Lines(lines) {
		r.note("pasted: %s", strings.TrimSpace(line))
		words, _ := wire.SplitWords([]byte(strings.TrimSpace(line)), nil)
		var command []string
		for _, word := range words {
			command = append(command, string(word))
		}
		if _, err := r.ours.Do(command...); err != nil {
			r.t.Errorf("%s: %v", line, err)
		}
	}
	wait.For(r.t, func() error {
		_, err := r.ours.Do("SESSION", "COUNT", "nobody")
		if err != nil && strings.HasPrefix(err.Error(), "TRYAGAIN") {
			return err
		}
		return nil
	})
	r.compareNeighbours("after "+lines, neighbours, neighbour.inspect)
	r.compareNeighbours("after "+lines, neighbours, neighbour.use)
}

func (r *applicationRun) restorePolicies(policies []any) {
	r.deletePolicies()
	options := map[string][]string{}
	var prefixes []string
	for _, row := range policies {
		policy := row.([]any)
		prefix := policy[0].(string)
		prefixes = append(prefixes, prefix)
		options[prefix] = append(options[prefix], policy[1].(string), policy[2].(string))
	}
	for _, prefix := range slices.Compact(prefixes) {
		suite.Do(r.t, r.ours, append([]string{"POLICY", "SET", prefix}, options[prefix]...)...)
	}
	r.paste("", nil)
}

// countUsers returns in how many sessions the policies find the right person, and something else that is no guest's id.
func (r *applicationRun) countUsers() (right, wrong int) {
	for _, s := range r.sessions() {
		switch user := textField(r.explain(s), "user"); {
		case s.owner != nil && user != s.owner.name && slices.Contains(s.owner.identifiers(), user):
			right++
		case user != "" && !slices.Contains(guestIDs, user) && !slices.Contains(guestIDs, `"`+user+`"`):
			wrong++
		}
	}
	return right, wrong
}

func (r *applicationRun) nameUsers(sessions ...storedSession) {
	for _, s := range sessions {
		if s.owner != nil {
			r.pipeline(r.ours, []string{"SELECT", s.db}, []string{"SESSION", "SETUSER", s.key, s.owner.id})
		}
	}
}

type finding struct{ Cause, Summary, Remedy string }

// findings returns the findings in the status that have one of some causes.
func (r *applicationRun) findings(causes ...string) (found []finding) {
	out, _ := r.holdfast("status", "--json", "--http", r.node.HTTP) // a slow test write makes it fail, but it still has the findings
	var status struct{ Health struct{ Findings []finding } }
	out = out[max(0, strings.Index(out, "{")):] // a warning of HOLDFAST_SEED may come first
	must(r.t, json.NewDecoder(strings.NewReader(out)).Decode(&status))
	for _, f := range status.Health.Findings {
		if slices.Contains(causes, f.Cause) {
			found = append(found, f)
		}
	}
	r.note("findings: %v", found)
	return found
}

func (r *applicationRun) remedies(cause string) (remedies string) {
	for _, f := range r.findings(cause) {
		remedies += f.Remedy + "\n"
	}
	return remedies
}

var (
	fix    = regexp.MustCompile(`run (POLICY SET .*?)[.,]\s`)
	optOut = regexp.MustCompile(`FENCE off|GUEST off|\.ignore\.`)
)

// followStatus applies the fixes for the policies that do not fit, but silences no warning.
func (r *applicationRun) followStatus(neighbours []neighbour) {
	remedies := r.remedies("policy_misfit")
	for _, command := range fix.FindAllStringSubmatch(remedies, -1) {
		if !optOut.MatchString(command[1]) {
			r.paste(command[1], neighbours)
		}
	}
	if strings.Contains(remedies, "detect --apply") {
		r.detect(true)
		r.paste("", neighbours)
	}
}

// checkLogins has three new users log out and in again, and follows the status if they needed a second attempt.
func (r *applicationRun) checkLogins() {
	for round := range 2 {
		dropped := 0
		for range 3 {
			p := r.newPerson()
			p.tenant = "1" // each prefix has its own count
			if r.logsInTwice(p) {
				dropped++
			}
		}
		remedy := r.remedies("logins_dropped")
		if (dropped > 0) != (remedy != "") || dropped > 0 && round > 0 {
			r.violate(lockedOut, "%d logins were dropped in round %d", dropped, round)
		}
		if remedy == "" {
			return
		}
		r.results["dropped logins, and their fix"] = true
		r.paste(fix.FindStringSubmatch(remedy)[1], nil)
	}
}

// logsInTwice logs a person in, out and in again. A logout that deletes the session is followed by a late write.
func (r *applicationRun) logsInTwice(p *person) bool {
	logIn := func(s storedSession) bool {
		r.store([]storedSession{s})
		if r.sealed {
			r.nameUsers(s)
		}
		return textField(r.explain(s), "state") == "user"
	}
	// The policies may not cover this kind of login, or only some of its ids.
	logInAnew := func() (s storedSession, isCovered bool) {
		for try := 0; try < 30 && !isCovered; try++ {
			s = r.newSession(p, p, r.login)
			isCovered = textField(r.explain(s), "state") == "missing" && logIn(s)
		}
		return s, isCovered
	}
	s, isCovered := logInAnew()
	if !isCovered {
		return false
	}
	if r.clears && !r.sealed {
		notice := r.newSession(p, nil, `"notice":1`)
		notice.key = s.key
		r.store([]storedSession{notice})
		isDropped := !logIn(s)
		if isDropped {
			logInAnew()
		}
		return isDropped
	}
	if r.sealed && r.reusesIDs {
		suite.Do(r.t, r.ours, "DEL", s.key)
		return !logIn(s)
	}
	late := r.save(s)
	if r.name != "spring" {
		late[1][2] = suite.Do(r.t, r.ours, "GET", s.key).(string) // with its mark
	}
	suite.Do(r.t, r.ours, "DEL", s.key)
	r.pipeline(r.ours, late...)
	if len(r.surviving([]storedSession{s})) > 0 && !strings.Contains(r.advice, "a late write can undo a logout") {
		r.violate(undone, "%s", s.key)
	}
	_, isCovered = logInAnew()
	return !isCovered
}
