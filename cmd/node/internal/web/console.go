package web

import (
	"net/http"

	"holdfast/cmd/node/internal/certs"
)

// WithConsole adds the web console's routes to handler. If the node has a certificate, other machines must use TLS for
// them. If the Redis port requires a client certificate, so does the console, which gives access to the same data.
func WithConsole(handler, console http.Handler, secure certs.Source) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", handler)
	for _, pattern := range []string{"/{$}", "/assets/", "/api/"} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			if refusePlain(w, r, secure != nil) {
				return
			}
			if secure != nil {
				if err := secure().CheckHTTPClient(peerOf(r).tlsState()); err != nil {
					http.Error(w, "the console needs https with a client certificate of --tls-ca: "+err.Error(), http.StatusForbidden)
					return
				}
				ctx, cancel := secure.WhileTrusted(r.Context(), peerOf(r).tlsState())
				defer cancel()
				r = r.WithContext(ctx)
			}
			console.ServeHTTP(w, r)
		})
	}
	return mux
}

// AlsoUnder serves routes both at the root and below path, for a reverse proxy that does not strip that prefix. With an
// empty path it returns routes unchanged.
func AlsoUnder(path string, routes http.Handler) http.Handler {
	if path == "" {
		return routes
	}
	mux := http.NewServeMux()
	mux.Handle("/", routes)
	mux.Handle(path+"/", http.StripPrefix(path, routes))
	return mux
}
