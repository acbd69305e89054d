package console

import "sync"

// download is a backup that a client has received from a node.
type download struct {
	backup
	Node string `json:"node"`
}

// downloads holds the latest download that this node has heard of. The nodes pass it on with their requests for reports and
// in the rounds of the history, so it outlasts a restart of the node that has sent the backup.
type downloads struct {
	mu   sync.Mutex
	last *download
}

// adopt notes a download unless it is nil or a later one is known.
func (d *downloads) adopt(other *download) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if other != nil && (d.last == nil || other.At > d.last.At) {
		d.last = other
	}
}

// adoptFrom notes the download in a node's report.
func (d *downloads) adoptFrom(r report) {
	if r.Backup != nil {
		d.adopt(&download{*r.Backup, r.ID})
	}
}

// latest returns nil if no download is known.
func (d *downloads) latest() *download {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.last
}

// ownDownload returns the last backup that this node has sent, or nil.
func (c *Console) ownDownload() *backup {
	dump := c.Server.LastDump()
	if dump == nil {
		return nil
	}
	return &backup{dump.At.UnixMilli(), dump.Bytes, printable(dump.User)}
}

// latestDownload returns the latest download from any node, as far as this one knows, or nil.
func (c *Console) latestDownload() *download {
	c.downloads.adoptFrom(report{ID: c.Node.Membership().NodeID, Backup: c.ownDownload()})
	return c.downloads.latest()
}
