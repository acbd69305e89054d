// Package backups tests backups, and the restore of a cluster from them.
package backups
