// Package web serves a node's HTTP port: health checks, status, metrics and profiles.
package web

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/pprof"

	"holdfast/cluster"
	"holdfast/cmd/node/backups"
	"holdfast/cmd/node/internal/certs"
	"holdfast/resp"
)

var errStopping = errors.New("the node is about to stop")

// Handler serves:
//   - /healthz: the process runs
//   - /readyz: the node has a leader and has caught up; if not, the answer says why
//   - /status: lines "name:value" for scripts/cluster
//   - /metrics: the status for Prometheus
//   - /debug/pprof/, if profiling is on
//
// The first two answer everybody. The others are for users: see restricted.
func Handler(node *cluster.Node, server *resp.Server, secure certs.Source, schedule *backups.Schedule, profiling bool) http.Handler {
	users := func(command string, serve http.HandlerFunc) http.Handler {
		return restricted(server, secure != nil, command, serve)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /", func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "no such page; if a proxy serves the console under a path, set --console-url with that path", http.StatusNotFound)
	})
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		err := node.Ready()
		if server.Leaving() {
			err = errStopping
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ok")
	})
	mux.Handle("GET /status", users("info", func(w http.ResponseWriter, _ *http.Request) {
		s, keys := node.Status(), 0
		for _, db := range s.Keys {
			keys += db.Keys
		}
		fmt.Fprintf(w, "id:%s\nrole:%s\nleader:%s\nterm:%d\napplied:%d\nkeys:%d\nfailures_tolerated:%d\n",
			s.NodeID, s.Role, s.LeaderID, s.Term, s.AppliedIndex, keys, s.FailuresTolerated())
	}))
	mux.Handle("GET /metrics", users("info", Metrics(node, server, secure, schedule).ServeHTTP))
	if profiling {
		mux.Handle("GET /debug/pprof/", users("debug", pprof.Index))
		mux.Handle("GET /debug/pprof/profile", users("debug", pprof.Profile))
		mux.Handle("GET /debug/pprof/trace", users("debug", pprof.Trace))
	}
	return mux
}
