package console

import "time"

// scheduled is the API's view of the scheduled backups: the last successful backup, and the error of any later attempt.
type scheduled struct {
	At    int64  `json:"at"`
	Bytes int64  `json:"bytes"`
	Name  string `json:"name"`
	Error string `json:"error"`

	Answered uint64   `json:"answered"` // sequence number of the last on-demand backup request whose result is in Name or Error
	Busy     bool     `json:"busy"`     // whether a backup attempt is in progress
	Claims   bool     `json:"claims"`   // whether the leader is waiting to see if another cluster still writes to the destination
	Archive  *archive `json:"archive"`  // the state of the log archive; nil if there is none
}

// archive is the API's view of the log archive. Since and Until, in Unix milliseconds, bound the period that can be
// restored.
type archive struct {
	Since int64  `json:"since"`
	Until int64  `json:"until"`
	Lag   int64  `json:"lag"` // age of the oldest unarchived write, in milliseconds; only the leader knows it
	Error string `json:"error"`
}

func millis(t time.Time) int64 { return max(t.UnixMilli(), 0) }

func (c *Console) scheduled() *scheduled {
	r := c.Backups.Record()
	s := &scheduled{At: millis(r.At), Bytes: r.Bytes, Name: r.Name, Error: r.Error, Answered: r.Answered, Claims: r.Claims}
	s.Busy = r.Pending != "" || r.Claims
	if a := c.Backups.Health().Archive; a != nil {
		s.Archive = &archive{millis(a.Since), millis(a.Until), a.Lag.Milliseconds(), a.Error}
	}
	return s
}

// backupsOf sums up what the members report of backups. The leader's schedule comes first, because only it knows the
// archive's lag. "unheard" has the members that may have a schedule of which nothing is known.
func (c *Console) backupsOf(members []member) object {
	var schedule *scheduled
	isLeaders, unheard := false, []string{}
	for _, m := range members {
		switch {
		case !m.Up || m.Report == nil:
			unheard = append(unheard, m.ID)
		case m.Report.Scheduled == nil || isLeaders:
		case m.Leader || schedule == nil || m.Report.Scheduled.At > schedule.At:
			schedule, isLeaders = m.Report.Scheduled, m.Leader
		}
	}
	return object{"scheduled": schedule, "fromLeader": isLeaders, "unheard": unheard, "download": c.latestDownload()}
}

// withSchedule wraps a handler so that it runs only if the request's ACL user may run the given Redis command, and this
// node has scheduled backups.
func withSchedule(command string, h handler) handler {
	return func(r *request) (any, error) {
		if err := r.may(command); err != nil {
			return nil, err
		}
		if r.console.Backups == nil {
			return nil, badRequest("this node has no backup-to")
		}
		return h(r)
	}
}

func showBackups(r *request) (any, error) { return r.console.scheduled(), nil }

func askForBackup(r *request) (any, error) {
	takeOver := r.Form.Get("takeOver") == "1"
	if takeOver {
		if err := r.may("config|set"); err != nil {
			return nil, err
		}
	}
	number, err := r.console.Backups.Ask(r.Context(), takeOver)
	return object{"request": number}, err
}
