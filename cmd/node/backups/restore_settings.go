package backups

import (
	"holdfast/cmd/node/backups/store"
	"holdfast/fsm"
)

// Settings returns the flags that decide which state Seed returns, as cluster.Config.SeedSettings. The others, such as keys and
// the region, decide only whether it can be read. No value is a secret, because locations and endpoints take no credentials.
func (r *Restore) Settings(sessions bool) map[string]string {
	return settingsOf(r.from, r.until.String(), store.Server(r.destination.Store), sessions)
}

// NoRestore returns the Settings of a node without restore-from.
func NoRestore() map[string]string { return map[string]string{"restore-from": ""} }

// SettingsOf returns the Settings that a cluster began with, or nil if release 0.1.0 has restored it, which notes nothing.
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
