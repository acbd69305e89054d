package local

import "slices"

// Found is what the tools need to know of the cluster in the directory that "holdfast local" would use.
type Found struct {
	Dir      string   // "" if no cluster was started there
	Nodes    []string // the client addresses of the nodes that run, with frozen ones last
	Password string   // of the default user
	Up       string   // the command line that starts the cluster
}

// Find changes nothing. It finds no cluster if the directory's record or the variables cannot be read, which Found.Up reports.
func Find() Found {
	f := Found{Up: invocation() + " up"}
	s, err := readSettings()
	if err != nil || s.recall() != nil {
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
	if s.last.dir != "" || len(f.Nodes) > 0 { // release 0.3.0 keeps no record
		f.Dir, f.Password = s.dir, s.last.password
	}
	return f
}
