package backups

import (
	"holdfast/cmd/node/backups/store"
	"holdfast/fsm"
)

// Settings returns the flags that determine which state Seed returns, for use as cluster.Config.SeedSettings. The
// parameter sessions is the value of restore-sessions. Settings omits flags that only affect access to the backups,
// such as keys and the region. No value is secret, because locations and endpoints cannot contain credentials.
func (r *Restore) Settings(sessions bool) map[string]string {
	return settingsOf(r.from, r.until.String(), store.Server(r.destination.Store), sessions)
}

// NoRestore returns the counterpart of Restore.Settings for a node that was started without restore-from.
func NoRestore() map[string]string { return map[string]string{"restore-from": ""} }

// SettingsOf returns the restore flags with which a cluster was bootstrapped, in the form of Restore.Settings. It
// returns nil for a cluster that was restored by release 0.1.0, which does not record them.
func SettingsOf(node Settings) map[string]string {
	note := NoteOf(node)
	if note.From != "" {
		return settingsOf(note.From, note.Until, note.Server, note.Backup != "")
	}
	if _, restored := node.Setting(fsm.RestoredFromSetting); restored {
		return nil
	}
	return NoRestore()
}

func settingsOf(from, until, server string, sessions bool) map[string]string {
	settings := map[string]string{"restore-from": store.Canonical(from), "restore-until": until, "restore-sessions": "no"}
	if sessions {
		settings["restore-sessions"] = "yes"
	}
	if server != "" {
		settings["backup-s3-endpoint"] = server
	}
	return settings
}
