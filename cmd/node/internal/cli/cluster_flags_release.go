package cli

import (
	"fmt"
	"os"

	"holdfast/internal/release"
)

// Release returns the release number of this binary.
func (r *ClusterFlags) Release() string { return r.release }

// CompareRelease warns on stderr, once, if this binary is older than a node that has reported its release.
func (r *ClusterFlags) CompareRelease(ofNode string) {
	if r.isWarned || r.release == "" || !release.Older(r.release, ofNode) {
		return
	}
	r.isWarned = true
	path, _ := os.Executable()
	fmt.Fprintf(os.Stderr, "holdfast: warning: this tool (%s) is of release %s, and older than the cluster's %s, so its advice may be outdated: upgrade it\n",
		path, r.release, ofNode)
}
