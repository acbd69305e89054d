// Package web serves the HTTP port of a node or an agent: health checks, status, metrics and profiles.
package web

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/pprof"

	"holdfast/cluster"
	"holdfast/cluster/agent"
	"holdfast/cluster/outbox"
	"holdfast/cmd/node/backups"
	"holdfast/cmd/node/internal/certs"
	"holdfast/resp"
)

var (
	errStopping      = errors.New("the node is about to stop")
	errAgentStopping = errors.New("the agent is about to stop")
)

// Handler serves a node's HTTP routes:
//   - /healthz: the process is running
//   - /readyz: the node has a leader and has caught up; if not, the response says why
//   - /status: lines of "name:value" for holdfast local
//   - /metrics: the status for Prometheus
//   - /debug/pprof/, if profiling is on
//
// The first two routes are open to everybody. The rest require an ACL user: see restricted.
func Handler(node *cluster.Node, server *resp.Server, secure certs.Source, schedule *backups.Schedule, profiling bool) http.Handler {
	users := func(command string, serve http.HandlerFunc) http.Handler {
		return restricted(server, secure != nil, command, serve)
	}
	mux := newProbeMux(node.Ready, server, errStopping)
	mux.HandleFunc("GET /", func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "no such page; if a proxy serves the console under a path, set --console-url with that path", http.StatusNotFound)
	})
	mux.Handle("GET /status", users("info", func(w http.ResponseWriter, _ *http.Request) {
		s := node.Status()
		keys := 0
		for _, db := range s.Keys {
			keys += db.Keys
		}
		fmt.Fprintf(w, "id:%s\nrole:%s\nleader:%s\nterm:%d\napplied:%d\nkeys:%d\nfailures_tolerated:%d\n",
			s.NodeID, s.Role, s.LeaderID, s.Term, s.AppliedIndex, keys, s.FailuresTolerated())
		if s.Loading { // the keys are not counted then
			fmt.Fprintln(w, "loading:1")
		}
	}))
	mux.Handle("GET /metrics", users("info", Metrics(node, server, secure, schedule).ServeHTTP))
	if profiling {
		mux.Handle("GET /debug/pprof/", users("debug", pprof.Index))
		mux.Handle("GET /debug/pprof/profile", users("debug", pprof.Profile))
		mux.Handle("GET /debug/pprof/trace", users("debug", pprof.Trace))
	}
	return mux
}

// AgentHandler serves an agent's /healthz, /readyz and /metrics, under the access rules of Handler.
func AgentHandler(health func() agent.Health, server *resp.Server) http.Handler {
	mux := newProbeMux(func() error { return health().Err }, server, errAgentStopping)
	mux.Handle("GET /metrics", restricted(server, false, "info", AgentMetrics(health, server).ServeHTTP))
	return mux
}

// newProbeMux returns a mux that serves /healthz and /readyz. /readyz fails if the callback ready returns an error. The
// last parameter is the error with which /readyz fails while the server is shutting down.
func newProbeMux(ready func() error, server *resp.Server, stopping error) *http.ServeMux {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { answerProbe(w, nil) })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		err := ready()
		if server.Leaving() {
			err = stopping
		}
		answerProbe(w, err)
	})
	return mux
}

// answerProbe responds to a health probe with "ok" if notReady is nil, and otherwise with 503 and the reason.
func answerProbe(w http.ResponseWriter, notReady error) {
	if notReady == nil {
		fmt.Fprintln(w, "ok")
		return
	}
	http.Error(w, outbox.Cause(notReady), http.StatusServiceUnavailable)
}
