package peertls

import (
	"log/slog"
	"time"
)

const (
	expiryNotice   = 30 * 24 * time.Hour
	expiryReminder = 24 * time.Hour
)

// ExpiryWarner logs a certificate's expiry: daily from 30 days before it, at the moment of expiry, and daily
// afterwards. It is not safe for concurrent use.
type ExpiryWarner struct {
	Log           *slog.Logger
	Soon, Expired string // the log messages to use before and after the certificate expires

	logged time.Time
}

// Check logs the message that is due, if any, and returns how long the caller may wait before the next check.
// A zero expiry means that the certificate never expires.
func (w *ExpiryWarner) Check(expiry time.Time) time.Duration {
	now := time.Now()
	left := expiry.Sub(now)
	if expiry.IsZero() || left > expiryNotice {
		return expiryReminder
	}
	due := now.Sub(w.logged) >= expiryReminder
	if left <= 0 {
		if due || w.logged.Before(expiry) {
			w.logged = now
			w.Log.Error(w.Expired, "expiry", expiry)
		}
		return expiryReminder
	}
	if due {
		w.logged = now
		w.Log.Warn(w.Soon, "expiry", expiry, "days", int(left.Hours()/24))
	}
	return min(expiryReminder, left)
}
