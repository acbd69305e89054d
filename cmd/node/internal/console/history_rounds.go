package console

import (
	"cmp"
	"strconv"
	"time"

	"holdfast/internal/ctxtime"
)

const (
	sampleTimeout = sampleInterval / 2
	retryInterval = 200 * time.Millisecond // how often a node checks whether it can begin to record
)

// recordHistory adds a round to the history at each multiple of sampleInterval while the node reaches a majority, until
// the console is closed. The node first has to catch up, or the log that it replays would count as a wave of logins.
func (c *Console) recordHistory() {
	for ctxtime.Sleep(c.ctx, retryInterval) {
		if c.Node.Ready() == nil {
			c.recordRounds()
			c.history.interrupt()
		}
	}
}

// recordRounds returns when the node reaches no majority, or the console is closed.
func (c *Console) recordRounds() {
	since, answers := int64(0), 0
	for s := c.Node.Membership(); s.FailuresTolerated() >= 0; s = c.Node.Membership() {
		now := round{sessions: c.tally(), members: len(s.Members)}
		now.samples = poll[sample](c, pollSample, since, sampleTimeout)
		for _, s := range now.samples {
			c.downloads.adopt(s.Download)
		}
		c.history.add(now)
		c.userRates.current(c.Server.LoadByUser)
		since = startOfMinute(now.sessions.At) - minuteMillis
		if len(now.samples) > answers {
			since = 0 // a node that has begun to answer may know any minute better
		}
		answers = len(now.samples)
		// The extra second allows for a timer that has fired early, and keeps the first interval from being too short.
		next := time.Now().Add(time.Second).Truncate(sampleInterval).Add(sampleInterval)
		if !ctxtime.Sleep(c.ctx, time.Until(next)) {
			return
		}
	}
}

func (c *Console) sample(since int64) sample {
	latency := c.Server.CommandLatency()
	return sample{
		At: time.Now().UnixMilli(), Latency: latency.All(), Writes: latency.Write, Errors: latency.Errors,
		Minutes: c.history.completed(since), HasCounted: true, Download: c.latestDownload(),
	}
}

// showHistory returns the minutes of the last day, or those from the request's parameter since.
func showHistory(r *request) (any, error) {
	if err := r.may("info"); err != nil {
		return nil, err
	}
	since, err := strconv.ParseInt(cmp.Or(r.Form.Get("since"), "0"), 10, 64)
	if err != nil {
		return nil, badRequest("since: want a Unix time in milliseconds")
	}
	now := r.console.tally()
	return object{"at": now.At, "minutes": r.console.history.between(since, now)}, nil
}
