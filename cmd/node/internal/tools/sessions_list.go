package tools

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/url"
	"os"
	"slices"
	"text/tabwriter"
	"time"
)

// listCommand is "holdfast sessions list". It shows SESSION HISTORY in words, and warns if sessions may be missing.
type listCommand struct {
	nodeAPI
	ID     string  `arg:"" name:"user-id" help:"List the sessions of the user with this id. Write it exactly as the application stores it in the session."`
	Prefix *string `env:"-" help:"List only the sessions of the application whose policy has exactly this prefix."`
}

func (listCommand) Help() string {
	return `It answers why a user was logged out. Sessions are named by handles, so the output has no session id.
The node must run with --http.

    holdfast sessions list 4711`
}

func (l *listCommand) Run() error {
	if err := checkUserID(l.ID); err != nil {
		return err
	}
	query := url.Values{"user": {l.ID}}
	if l.Prefix != nil {
		query.Set("prefix", *l.Prefix)
	}
	var answer sessionList
	if err := l.get(context.Background(), "sessions/list?"+query.Encode(), &answer); err != nil {
		return explainMissingPolicy(err)
	}
	if answer.Sessions == nil {
		return errForeign
	}
	return answer.print(os.Stdout, l.ID)
}

// sessionList is the response of the API route sessions/list. Times are Unix milliseconds, and 0 means none.
type sessionList struct {
	Total    int
	Sessions []listedSession

	Ended     []endedSession // nil if the node has no history to show
	Since     int64
	Truncated bool
	NoHistory string

	caveats
}

type listedSession struct {
	Handle, Prefix       string
	DB                   *int
	Began, Seen, Expires int64
	PredatesPolicy       int `json:"predates-policy"`
}

type endedSession struct {
	listedSession
	At, Until          int64
	Cause, Explanation string
}

func (l sessionList) print(out io.Writer, id string) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "Live sessions:", l.Total)
	if len(l.Sessions) > 0 {
		fmt.Fprintln(w, "HANDLE\tPREFIX\tDB\tLOGIN (UTC)\tLAST USE\tEXPIRES")
	}
	for _, s := range l.Sessions {
		fmt.Fprintf(w, "%s\t%s\t%s\n", s.columns(), s.times(), utcTime(s.Expires))
	}
	if len(l.Ended) > 0 {
		fmt.Fprintln(w, "\nEnded sessions and dropped writes, the latest last:")
		fmt.Fprintln(w, "HANDLE\tPREFIX\tDB\tLOGIN (UTC)\tAT\tCAUSE")
	}
	for _, e := range slices.Backward(l.Ended) {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", e.columns(), utcTime(e.Began), e.when(), terminalSafe(e.Cause+": "+e.Explanation))
	}
	fmt.Fprintln(w)
	for _, note := range l.notes(id) {
		fmt.Fprintln(w, terminalSafe(note))
	}
	return w.Flush()
}

// columns returns the table cells that live and ended sessions have in common.
func (s listedSession) columns() string {
	db := "-"
	if s.DB != nil {
		db = fmt.Sprint(*s.DB)
	}
	return fmt.Sprintf("%s\t%q\t%s", terminalSafe(cmp.Or(s.Handle, "-")), s.Prefix, db)
}

func utcTime(unixMillis int64) string {
	if unixMillis == 0 {
		return "-"
	}
	return time.UnixMilli(unixMillis).UTC().Format(time.DateTime)
}

// times returns the table cells with the session's login and last use, as far as the cluster has seen them.
func (s listedSession) times() string {
	login, seen := utcTime(s.Began), "unknown"
	if s.PredatesPolicy != 0 {
		login = "before " + login
	}
	if s.Seen != 0 {
		seen = utcTime(s.Seen)
	}
	return login + "\t" + seen
}

// when returns the time of an ending, or the span of a mass ending.
func (e endedSession) when() string {
	if utcTime(e.Until) == utcTime(e.At) || e.Until == 0 {
		return utcTime(e.At)
	}
	return utcTime(e.At) + " to " + utcTime(e.Until)
}

// notes returns sentences on how far the lists can be trusted.
func (l sessionList) notes(id string) (notes []string) {
	switch {
	case l.Ended == nil:
		notes = append(notes, "Ended sessions cannot be shown: "+cmp.Or(l.NoHistory, "the node is of an earlier release")+".")
	case l.Since == 0:
		notes = append(notes, "Ended sessions are not recorded, because the setting session-history-seconds is 0.")
	default:
		notes = append(notes, "The history is complete from "+utcTime(l.Since)+" UTC on. What ended earlier may be missing.")
	}
	if l.Truncated || l.Total > len(l.Sessions) {
		notes = append(notes, "Only the latest are listed. SESSION HISTORY with a LIMIT lists more.")
	}
	return append(notes, l.lines(id)...)
}

// caveats are the sentences in which the node says what its answer about a user's sessions does not show.
type caveats struct {
	None    string   // why there is no live session
	Unknown []string // nil if the node is of an earlier release
}

// lines returns the sentences for the user with an id.
func (c caveats) lines(id string) (lines []string) {
	if c.Unknown == nil {
		return []string{"The node is of an earlier release, so it is unknown whether sessions are missing here. The holdfast of that release can tell."}
	}
	if c.None != "" {
		lines = append(lines, fmt.Sprintf("%s The id was %q.", c.None, id))
	}
	return append(lines, c.Unknown...)
}
