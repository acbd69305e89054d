package console

import (
	"context"
	"crypto/cipher"
	"embed"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/cluster"
	"holdfast/cluster/lograte"
	"holdfast/cmd/node/backups"
	"holdfast/cmd/node/internal/fleet"
	"holdfast/internal/audit"
	"holdfast/resp"
)

//go:embed assets
var assets embed.FS

// Config holds the parts of a node that its web console needs.
type Config struct {
	Node    *cluster.Node
	Server  *resp.Server
	Log     *slog.Logger
	Version string   // the release number of this binary
	URL     string   // where browsers reach this node's console; "" without an HTTP port
	Hosts   []string // this node's host names, which are accepted in the Host header

	Backups     *backups.Schedule   // the scheduled backups; nil if there are none
	Certificate func() time.Time    // returns the expiry of the TLS certificate for clients; nil without TLS
	Authorized  func(*http.Request) // called for each request of an authenticated user
	BugReport   func() []byte       // collects this node's files for holdfast debug: see package bugreport
}

// Console is the http.Handler of the web console and its API. It also answers the broadcasts of other nodes' consoles,
// so even a node without an HTTP port has a Console.
type Console struct {
	Config
	mux         *http.ServeMux
	limitedLog  *slog.Logger // rate-limited logger for events that any remote client can trigger
	cookie      string       // name of the login cookie; unique per node, because browsers share cookies between a host's ports
	refs        cipher.AEAD  // encrypts key names into opaque references: see seal
	trail       *audit.Trail
	pipes       *pipeListener
	logins      logins
	repeats     repeats
	downloads   downloads
	reportCache reportCache
	history     history
	userRates   userRates                     // of this node
	load        cached[map[string][]userRate] // the answers to pollLoad
	memory      cached[object]
	fleet       cached[fleet.Fleet]
	own         atomic.Pointer[report] // this node's prepared report for the other consoles: see refresh
	refreshing  atomic.Bool

	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// New returns a console and starts its background goroutines. The caller must pass the consoles' broadcasts to Answer.
func New(cfg Config) *Console {
	c := &Console{Config: cfg, mux: http.NewServeMux(), limitedLog: lograte.Limit(cfg.Log), refs: newSealer(), pipes: newPipeListener()}
	c.trail = audit.New(cfg.Log)
	c.cookie = fmt.Sprintf("holdfast-login-%x", cfg.Node.Membership().NodeID)
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.routes()
	c.running.Go(func() { cfg.Server.Serve(c.pipes) })
	cfg.Node.AnswerPolls(c.answerPoll)
	c.running.Go(c.recordHistory)
	c.running.Go(func() { cfg.Server.WatchAgents(c.ctx, agentPeers{c}) })
	return c
}

// Close stops the console's background goroutines and waits for them.
func (c *Console) Close() {
	c.cancel()
	c.pipes.Close()
	c.running.Wait()
	c.trail.Close()
}

func (c *Console) routes() {
	c.mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, r *http.Request) { http.ServeFileFS(w, r, assets, "assets/index.html") })
	c.mux.Handle("GET /assets/", http.FileServerFS(assets))
	c.mux.HandleFunc("/api/", func(w http.ResponseWriter, r *http.Request) {
		respond(w, nil, &apiError{http.StatusNotFound, "ERR no such route, or not with this method"})
	})
	c.mux.Handle("POST /api/v1/login", c.public(login))
	c.mux.Handle("POST /api/v1/logout", c.public(logout))
	for pattern, h := range map[string]handler{
		"GET /api/v1/me": me,
		// Browsers send Origin with a POST, so the page uses this route to learn early whether its actions will pass
		// checkOrigin.
		"POST /api/v1/me":               me,
		"GET /api/v1/cluster":           describeCluster,
		"GET /api/v1/history":           showHistory,
		"GET /api/v1/agents":            listAgents,
		"GET /api/v1/load":              showLoad,
		"GET /api/v1/memory":            showMemory,
		"GET /api/v1/sessions":          countSessions,
		"GET /api/v1/sessions/list":     listSessions,
		"GET /api/v1/sessions/detect":   detectFrameworks,
		"GET /api/v1/sessions/stats":    listMaps("prefixes", "STATS"),
		"GET /api/v1/sessions/dropped":  listMaps("dropped", "DROPPED"),
		"GET /api/v1/policies":          listPolicies,
		"GET /api/v1/keys":              searchKeys,
		"GET /api/v1/slowlog":           slowLog,
		"POST /api/v1/slowlog/reveal":   revealSlowLog,
		"POST /api/v1/keys/value":       showValue,
		"POST /api/v1/keys/reveal":      revealValue,
		"POST /api/v1/sessions/revoke":  ifAuthoritative(revokeSessions),
		"POST /api/v1/sessions/explain": explainSession,
		"POST /api/v1/sessions/unfence": liftFence,
		"POST /api/v1/policies":         setPolicy,
		"POST /api/v1/policies/delete":  deletePolicy,
		"POST /api/v1/policies/preset":  ifAuthoritative(setPreset),
		"POST /api/v1/cluster/leader":   moveLeader,
		"POST /api/v1/cluster/forget":   forgetMember,
		"POST /api/v1/upgrade/finish":   finishUpgrade,
		"POST /api/v1/upgrade/hold":     holdUpgrade,
		"POST /api/v1/debug":            collectDebug,
		"POST /api/v1/backup":           sendBackup,
		"GET /api/v1/backups":           withSchedule("info", showBackups),
		"POST /api/v1/backups":          withSchedule("bgsave", askForBackup),
	} {
		if rule, ok := auditedRoutes[pattern]; ok {
			c.mux.Handle(pattern, c.public(audited(h, rule)))
		} else {
			c.mux.Handle(pattern, c.public(authenticated(h)))
		}
	}
}

// inlineScript is the hash of the inline script in index.html, by which the Content-Security-Policy allows that script.
const inlineScript = "'sha256-eFjo5ftaWEv3LYzE1uN6na1+Yev7i8ntgVmj9vpAXBo='"

const contentSecurityPolicy = "default-src 'none'; script-src 'self' " + inlineScript + "; style-src 'self'; img-src 'self'; " +
	"connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"

func (c *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", contentSecurityPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Referrer-Policy", "same-origin") // with no-referrer, browsers would post forms with Origin: null
	h.Set("Cache-Control", "no-store")
	err := checkOrigin(r, c.URL, c.Hosts)
	if err == nil {
		c.mux.ServeHTTP(w, r)
		return
	}
	c.limitedLog.Warn("console request refused", "client", r.RemoteAddr, "error", err)
	if isAPI(r) {
		respond(w, nil, err)
	} else {
		http.Error(w, err.Error(), http.StatusForbidden) // outside the API a person reads the error, so send plain text rather than JSON
	}
}

func isAPI(r *http.Request) bool { return strings.HasPrefix(r.URL.Path, "/api/") }

// handler serves an API route, and returns the value to send as JSON. It returns nil if it has written the response
// itself.
type handler func(r *request) (any, error)

// object is a JSON object.
type object = map[string]any

const maxBodyBytes = 1 << 20

// public adapts a handler to HTTP without requiring a login: it serves every client that protected mode admits.
func (c *Console) public(h handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, httpRequest *http.Request) {
		httpRequest.Body = http.MaxBytesReader(w, httpRequest.Body, maxBodyBytes)
		r := &request{Request: httpRequest, w: w, console: c}
		defer r.closeConn()
		var result any
		err := r.admit()
		if err == nil {
			err = c.repeats.note(r.Header.Get(actionHeader))
		}
		if err == nil {
			result, err = h(r)
		}
		respond(w, result, err)
	})
}

func respond(w http.ResponseWriter, result any, err error) {
	if result == nil && err == nil {
		return
	}
	w.Header().Set("Content-Type", "application/json")
	if err != nil {
		refusal := toAPIError(err)
		code, text, _ := strings.Cut(refusal.text, " ")
		w.WriteHeader(refusal.status)
		result = object{"code": code, "error": text}
	}
	json.NewEncoder(w).Encode(result)
}
