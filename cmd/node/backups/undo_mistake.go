package backups

import (
	"fmt"
	"strings"

	"holdfast/cmd/node/internal/plural"
	"holdfast/fsm"
)

// A deletion that is undone comes back like a flushed key, so taking a logout for the mistake would revive a session. An
// undo therefore takes back only what the operator has named:
//
//  1. With UndoOptions.Through, the first command that removes keys after the restore point, and its repetitions by the
//     same ACL user up to that second point.
//  2. Otherwise the first flush after the restore point.
//  3. Without a flush, the first command that removes keys, if the operator has given a point. If a later burst of
//     commands has removed more, the first one is probably a logout, so the undo refuses and lists the bursts.

const listedBursts = 8

// findDeletion returns the deletion that the operator has named, or the zero value if none follows the restore point.
func (u *Undo) findDeletion() (deletion fsm.Removal, notes []string, err error) {
	first, bursts := u.Keys.Removals()
	through := u.options.Through
	switch {
	case through.IsEnd() && len(bursts) == 0:
		return fsm.Removal{}, nil, nil
	case through.IsEnd():
	case len(bursts) == 0 || through.compare(Position{first.First, timeOf(first.From)}) < 0:
		return fsm.Removal{}, nil, fmt.Errorf("no command has removed a key between %v and %v; nothing was imported", u.From, through)
	default:
		first.Last, first.To = u.through.Index, fsm.Millis(u.through.Time.UnixMilli())
		return first, nil, nil
	}
	if len(bursts) > 1 && bursts[1].Keys > bursts[0].Keys {
		if u.Replaces {
			return fsm.Removal{}, nil, nil
		}
		return fsm.Removal{}, nil, fmt.Errorf("the first deletion after %v is not the largest, so it may be a logout; nothing was imported. "+
			"Name the mistake:\n%s", u.From, listOf(bursts))
	}
	if rest := bursts[0].Keys - first.Keys; rest > 0 {
		notes = append(notes, fmt.Sprintf("the same ACL user went on with that command, and removed %s more. If that was part of the mistake, "+
			"repeat the import with --through %d", plural.Of(rest, "key"), bursts[0].Last))
	}
	return first, notes, nil
}

func describeDeletion(r fsm.Removal) string {
	text := fmt.Sprintf("%s at %v", commandOf(r), Position{r.First, timeOf(r.From)})
	if r.Last > r.First {
		text += fmt.Sprintf(", and its repetitions through %v", Position{r.Last, timeOf(r.To)})
	}
	return text
}

func commandOf(r fsm.Removal) string {
	command := strings.ToUpper(strings.ReplaceAll(r.Command, "|", " "))
	if r.By == "" {
		return command
	}
	return fmt.Sprintf("%s by %q", command, r.By)
}

// listOf describes the first bursts of deletions, each with the flags that undo it.
func listOf(bursts []fsm.Removal) string {
	var lines []string
	for _, r := range bursts[:min(len(bursts), listedBursts)] {
		lines = append(lines, fmt.Sprintf("    %s  %s removed %s: --until %d --through %d",
			FormatTime(timeOf(r.From)), commandOf(r), plural.Of(r.Keys, "key"), r.First-1, r.Last))
	}
	return strings.Join(lines, "\n")
}
