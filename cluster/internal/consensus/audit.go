package consensus

import (
	"log/slog"
	"slices"

	"github.com/hashicorp/raft"

	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/internal/audit"
)

// Differences returns the audit events of the given node for the change from one list of members to the next.
func Differences(node string, before, after []raft.Server) (events []audit.Event) {
	for _, now := range after {
		was, isKnown := find(before, now.ID)
		action := "update"
		switch {
		case !isKnown:
			action = status.Admit
		case was == now:
			continue
		case was.Suffrage != now.Suffrage && now.Suffrage == raft.Voter:
			action = status.Promote
		case was.Suffrage != now.Suffrage:
			action = status.Demote
		}
		events = append(events, MemberEvent(node, action, now, was))
	}
	for _, was := range before {
		if _, stays := find(after, was.ID); !stays {
			events = append(events, MemberEvent(node, status.Remove, was, was))
		}
	}
	return events
}

func find(servers []raft.Server, id raft.ServerID) (raft.Server, bool) {
	i := slices.IndexFunc(servers, func(s raft.Server) bool { return s.ID == id })
	if i < 0 {
		return raft.Server{}, false
	}
	return servers[i], true
}

// MemberEvent returns the audit event of the given node for a change of one member. was is the member's earlier record, or
// the zero value.
func MemberEvent(node, action string, now, was raft.Server) audit.Event {
	details := []slog.Attr{slog.String("member", string(now.ID)), slog.String("address", BusOf(now))}
	if previous := BusOf(was); previous != "" && previous != BusOf(now) {
		details = append(details, slog.String("previous", previous))
	}
	return audit.OfCluster(node, "member|"+action, details...)
}

// VersionEvent returns the audit event of the given node for a rise of the cluster version.
func VersionEvent(node string, from, to fsm.Version) audit.Event {
	return audit.OfCluster(node, "version|raise", slog.Int("version", int(to)), slog.Int("previous", int(from)))
}
