package local

import "slices"

// Found describes, for the other tools, the cluster in the directory that "holdfast local" would use.
type Found struct {
	Dir      string   // the cluster's directory; "" if no cluster was started there
	Nodes    []string // client addresses of the running nodes, with frozen nodes last
	Password string   // the default ACL user's password
	Up       string   // the command line that starts the cluster
}

// Find looks for the cluster of "holdfast local", and changes nothing. If the saved settings or the HOLDFAST_*
// environment variables are invalid, it finds no cluster; running the command in Found.Up then reports the error.
func Find() Found {
	f := Found{Up: invocation() + " up"}
	s, err := readSettings()
	if err != nil || s.loadRecord() != nil {
		return f
	}
	s.base = newCluster(s).runningBase()
	var frozen []string
	for _, n := range newCluster(s).nodes {
		switch pid, _ := n.find(); {
		case pid == 0:
		case inspect(pid).state == stopped:
			frozen = append(frozen, s.address(n.number))
		default:
			f.Nodes = append(f.Nodes, s.address(n.number))
		}
	}
	f.Nodes = slices.Concat(f.Nodes, frozen)
	if s.last.dir != "" || len(f.Nodes) > 0 { // release 0.3.0 saves no settings, so running nodes also prove that a cluster exists
		f.Dir, f.Password = s.dir, s.last.password
	}
	return f
}
