package health

import (
	"strings"
	"testing"
	"time"
)

func TestMemoryFindings(t *testing.T) {
	const offer, narrowing, loggedOut = "POLICY SET s: ANONYMOUS evict. That also", "POLICY SET s: ANONYMOUS unread", "may have been logged out"
	holds := func(f *Facts, kind MemoryKind, percent int64) {
		f.MemoryShares = []MemoryShare{{kind, "s:", 10 * percent}, {userSessions, "s:", 1000 - 10*percent}}
	}
	evictsYoung := func(f *Facts) { f.Sessions.LastYoungEvicted, f.Sessions.LastAnonymousEvicted = f.Now, f.Now }
	for _, test := range []struct {
		name         string
		change       func(f *Facts, p *SessionPolicy)
		level        Level
		says, avoids string
	}{
		{"a crawler whose idle sessions make room", func(f *Facts, p *SessionPolicy) {
			holds(f, evictableSessions, 50)
			f.Sessions.LastAnonymousEvicted = f.Now
		}, Warning, "only those that no browser had come back to", offer},
		{"young sessions evict each other", func(f *Facts, p *SessionPolicy) {
			holds(f, evictableSessions, 50)
			evictsYoung(f)
		}, Critical, "logins in progress can fail", offer},
		{"the same after memory was added", func(f *Facts, p *SessionPolicy) {
			evictsYoung(f)
			f.Memory.Limit *= 2
		}, Warning, "were evicted", "can fail"},
		{"read sessions leave no room for new ones", func(f *Facts, p *SessionPolicy) {
			holds(f, anonymousSessions, 60)
			evictsYoung(f)
		}, Critical, offer, "--apply"},
		{"read sessions fill the memory, but logins still work", func(f *Facts, p *SessionPolicy) {
			holds(f, anonymousSessions, 60)
		}, Warning, "99% full", offer},
		{"the policy has no shape", func(f *Facts, p *SessionPolicy) {
			holds(f, anonymousSessions, 60)
			p.HasShape, f.Memory.Refuses = false, true
		}, Critical, "also removes other records", "--apply"},
		{"the cluster version is held back", func(f *Facts, p *SessionPolicy) {
			holds(f, anonymousSessions, 60)
			p.EvictsUnread, f.Sessions.LacksUnread = false, true
		}, Warning, "finish the upgrade", offer},
		{"the policy was changed a moment ago", func(f *Facts, p *SessionPolicy) {
			f.Sessions.LastAnonymousEvicted, f.Sessions.LastReadEvicted = f.Now, f.Now
		}, Warning, loggedOut, "only those"},
		{"a cache fills more than they do", func(f *Facts, p *SessionPolicy) {
			f.MemoryShares, f.Memory.Refuses = []MemoryShare{{otherKeys, "c:", 700}, {anonymousSessions, "s:", 300}}, true
		}, Critical, "EVICT never", offer},
		{"the policy has found no user", func(f *Facts, p *SessionPolicy) {
			holds(f, anonymousSessions, 100)
			p.FoundUsers, f.Memory.Refuses = false, true
		}, Critical, "Add memory", offer},
		{"companion keys are no cache", func(f *Facts, p *SessionPolicy) {
			holds(f, companionKeys, 20)
			f.Memory.Refuses = true
		}, Critical, `used by companion keys of sessions (about 20%) and users' sessions under "s:" (about 80%).`, "allkeys"},
		{"fences fill the memory", func(f *Facts, p *SessionPolicy) {
			holds(f, sessionFences, 95)
			f.Memory.Refuses = true
		}, Critical, "POLICY SET s: FENCE 1m,all", "delete keys"},
		{"fences displace keys", func(f *Facts, p *SessionPolicy) {
			holds(f, sessionFences, 95)
			f.Memory.Evicts = true
		}, Warning, "Fences fill the memory", "delete keys"},
		{"evict has removed a read session last night", func(f *Facts, p *SessionPolicy) {
			p.EvictsAnonymous, f.Sessions.LastReadEvicted = true, f.Now.Add(-12*time.Hour)
		}, Warning, narrowing, "only those"},
		{"the policy was narrowed since", func(f *Facts, p *SessionPolicy) {
			f.Sessions.LastReadEvicted = f.Now.Add(-12 * time.Hour)
		}, Warning, "99% full", loggedOut},
		{"evict has removed only unread sessions", func(f *Facts, p *SessionPolicy) {
			p.EvictsAnonymous, f.Sessions.LastAnonymousEvicted = true, f.Now
		}, Warning, "only those", loggedOut},
		{"the cluster version cannot tell", func(f *Facts, p *SessionPolicy) {
			p.EvictsAnonymous, f.Sessions.LastReadEvicted, f.Sessions.LacksUnread = true, f.Now, true
		}, Warning, loggedOut, narrowing},
	} {
		f := well(3)
		f.Memory, f.Sessions.Prefixes = Memory{Used: 1000, Limit: 1010}, []string{"s:"}
		f.Sessions.Policies = []SessionPolicy{{Prefix: "s:", Argument: "s:", FoundUsers: true, HasShape: true, EvictsUnread: true, Fence: time.Hour, FenceMode: ",all"}}
		test.change(f, &f.Sessions.Policies[0])
		verdict, said := f.Judge(), ""
		for _, found := range verdict.Findings {
			said += found.Summary + " " + found.Remedy + "\n"
		}
		if verdict.Level != test.level || !strings.Contains(said, test.says) || strings.Contains(said, test.avoids) {
			t.Errorf("%s: the level is %s, with\n%s", test.name, verdict.Level, said)
		}
		if strings.Contains(strings.ToLower(said), "finish") && !strings.Contains(said, "roll back") {
			t.Errorf("%s: the advice to finish the upgrade does not mention the rollback:\n%s", test.name, said)
		}
	}
}
