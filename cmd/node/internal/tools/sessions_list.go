package tools

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/url"
	"os"
	"slices"
	"strings"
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
	return answer.print(os.Stdout, describeUser(l.ID, l.Prefix, ""))
}

// sessionList is the response of the API route sessions/list. Times are Unix milliseconds, and 0 means none.
type sessionList struct {
	Total    int
	Sessions []listedSession

	Ended     []endedSession // nil if the node has no history to show
	Since     int64
	Truncated bool
	NoHistory string

	Unreadable   int
	Gaps, Exempt []string
}

type listedSession struct {
	Handle, Prefix       string
	DB                   *int
	Began, Seen, Expires int64
}

type endedSession struct {
	listedSession
	At                 int64
	Cause, Command, By string
}

func (l sessionList) print(out io.Writer, user string) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "Live sessions:", l.Total)
	if len(l.Sessions) > 0 {
		fmt.Fprintln(w, "HANDLE\tPREFIX\tDB\tLOGIN (UTC)\tLAST USE\tEXPIRES")
	}
	for _, s := range l.Sessions {
		fmt.Fprintf(w, "%s\t%s\t%s\n", s.columns(), utcTime(s.Seen), utcTime(s.Expires))
	}
	if len(l.Ended) > 0 {
		fmt.Fprintln(w, "\nEnded sessions and dropped writes, the latest last:")
		fmt.Fprintln(w, "HANDLE\tPREFIX\tDB\tLOGIN (UTC)\tAT\tCAUSE")
	}
	for _, e := range slices.Backward(l.Ended) {
		fmt.Fprintf(w, "%s\t%s\t%s\n", e.columns(), utcTime(e.At), terminalSafe(e.Cause+": "+e.explanation()))
	}
	fmt.Fprintln(w)
	for _, note := range l.notes(user) {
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
	return fmt.Sprintf("%s\t%q\t%s\t%s", terminalSafe(cmp.Or(s.Handle, "-")), s.Prefix, db, utcTime(s.Began))
}

func utcTime(unixMillis int64) string {
	if unixMillis == 0 {
		return "-"
	}
	return time.UnixMilli(unixMillis).UTC().Format(time.DateTime)
}

// causeTexts explain the causes of SESSION HISTORY.
var causeTexts = map[string]string{
	"logout":   "a client deleted the session or removed its user",
	"ttl":      "the application's own TTL ran out",
	"idle":     "the policy IDLE ended it",
	"lifetime": "the policy LIFETIME ended it",
	"cap":      "the policy CAP ended it, since the user had too many",
	"revoke":   "it was revoked",
	"eviction": "the maxmemory-policy evicted it",
	"flush":    "its database was emptied",
	"replaced": "another user logged in on its key",
	"fence":    "a fence ended it, so that a dropped login gets a new id",
	"new-id":   "no logout, since it continued under another id",
	"moved":    "it was moved to another database",
	"restore":  "the cluster was restored to this time, which lost all later logins",
	"dropped":  "a fence dropped a write to the ended session",
	"blocked":  "a revoke's block dropped a login",
}

func (e endedSession) explanation() string {
	text := cmp.Or(causeTexts[e.Cause], "this release of the tool does not know that cause")
	if e.Handle == "" && e.Cause != "restore" {
		text = "if the user had a session, " + text
	}
	command := strings.ToUpper(strings.ReplaceAll(e.Command, "|", " "))
	switch {
	case e.By != "":
		return fmt.Sprintf("%s (%s by the ACL user %s)", text, command, e.By)
	case command != "":
		return fmt.Sprintf("%s (%s)", text, command)
	}
	return text
}

// notes returns sentences on how far the lists can be trusted.
func (l sessionList) notes(user string) (notes []string) {
	switch {
	case l.Ended == nil:
		notes = append(notes, "Ended sessions cannot be shown: "+cmp.Or(l.NoHistory, "the node is of an earlier release")+".")
	case l.Since == 0:
		notes = append(notes, "Ended sessions are not recorded, because the setting session-history-seconds is 0.")
	default:
		notes = append(notes, "The history reaches back to "+utcTime(l.Since)+" UTC.")
	}
	if l.Truncated || l.Total > len(l.Sessions) {
		notes = append(notes, "Only the latest are listed. SESSION HISTORY with a LIMIT lists more.")
	}
	if l.Total+len(l.Ended) == 0 {
		notes = append(notes, fmt.Sprintf("The cluster knows no session of %s. "+
			"If you expect one, the policy USER may read another kind of id, which POLICY LIST shows.", user))
	}
	if l.Unreadable > 0 {
		notes = append(notes, fmt.Sprintf("Unreadable sessions may be missing: the cluster has %d, and SESSION STATS shows under which prefix.", l.Unreadable))
	}
	for _, prefix := range l.Exempt {
		notes = append(notes, fmt.Sprintf("Sessions under the prefix %q are unprotected on purpose, and so are not listed.", prefix))
	}
	return append(notes, l.Gaps...)
}
