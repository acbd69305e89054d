package console

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"holdfast/fsm"
	"holdfast/internal/audit"
	"holdfast/internal/errcode"
	"holdfast/internal/release"
)

// checkOrigin refuses requests that a foreign web page can make a browser send. own is the console's URL, and names are
// this node's host names.
//
// Against DNS rebinding, the Host header must be an IP address, localhost or one of the node's names. Against
// cross-site request forgery, Origin and Sec-Fetch-Site must not be foreign. Only the API needs the second check: the
// page and its assets are the same for everybody, and must load to show why the API refuses.
func checkOrigin(r *http.Request, own string, names []string) error {
	host := (&url.URL{Host: r.Host}).Hostname()
	origins := []string{"http://" + r.Host, "https://" + r.Host}
	if u, err := url.Parse(own); err == nil && own != "" {
		names = append(slices.Clip(names), u.Hostname())
		origins = append(origins, originOf(u))
	}
	_, err := netip.ParseAddr(host)
	isHost := func(name string) bool { return name != "" && strings.EqualFold(name, host) }
	if err != nil && !isHost("localhost") && !slices.ContainsFunc(names, isHost) {
		return &apiError{http.StatusForbidden, "DENIED the Host header is not a name of this node: use its IP address, or set --console-url"}
	}
	if !isAPI(r) {
		return nil
	}
	origin, site := r.Header.Get("Origin"), r.Header.Get("Sec-Fetch-Site")
	if site != "" && site != "same-origin" && site != "none" {
		return &apiError{http.StatusForbidden, "DENIED the request comes from another origin"}
	}
	if origin != "" && !slices.Contains(origins, origin) {
		return &apiError{http.StatusForbidden, "DENIED the request comes from another origin: behind a proxy, set --console-url"}
	}
	return nil
}

// credentials are an ACL user's name and password. The zero value stands for the default user without a password.
type credentials struct{ name, password string }

// admit applies protected mode, which refuses a remote client whatever user it names, and then parses the request's
// parameters.
func (r *request) admit() error {
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return &apiError{http.StatusForbidden, "DENIED the client's address is unknown"}
	}
	r.client = net.TCPAddrFromAddrPort(from)
	if !from.Addr().Unmap().IsLoopback() && errcode.Has(r.may("ping"), "DENIED") {
		return &apiError{http.StatusForbidden, "DENIED protected mode: without a password the console serves only this machine; set --requirepass"}
	}
	if err := r.ParseForm(); err != nil {
		return badRequest("parameters: %v", err)
	}
	return nil
}

// may returns nil if the request's ACL user may run a Redis command, such as "info" or "session|list", and otherwise
// the refusal.
func (r *request) may(command string) error {
	return r.console.Server.Authorize(r.Context(), r.client, r.name, r.password, command)
}

func (r *request) userName() string { return cmp.Or(r.name, "default") }

// aclUser returns the request's ACL user, or nil for a default user that only the node's flags define, which may do
// everything.
func (r *request) aclUser() *fsm.User { return r.console.Node.Users().Get(r.userName()) }

// isConfined reports whether the request's ACL user sees only its own keys and load.
func (r *request) isConfined() bool {
	user := r.aclUser()
	return user != nil && user.Confined()
}

// authenticated restricts a handler to ACL users, identified by HTTP basic authentication or by the login cookie. It
// checks the password on every request, so a login ends when the password is changed or the user is disabled or
// deleted.
func authenticated(h handler) handler {
	return func(r *request) (any, error) {
		token := r.token()
		if name, password, ok := r.BasicAuth(); ok {
			r.credentials = credentials{name, password}
			token = "" // a wrong basic-auth password must not end the cookie's login
		} else {
			r.credentials = r.console.logins.find(token, time.Now())
		}
		if err := r.may("ping"); err != nil && !errcode.Has(err, "NOPERM") {
			r.console.logins.remove(token)
			return nil, err
		}
		r.console.Authorized(r.Request)
		r.w.Header().Set(release.Header, r.console.Version)
		return h(r)
	}
}

func (r *request) token() string {
	if cookie, err := r.Cookie(r.console.cookie); err == nil {
		return cookie.Value
	}
	return ""
}

// setCookie sets the login cookie. It omits Path, so that the browser scopes the cookie to the request's directory,
// api/v1, including any path prefix that a proxy has stripped.
func (r *request) setCookie(token string, maxAge int) {
	http.SetCookie(r.w, &http.Cookie{Name: r.console.cookie, Value: token, MaxAge: maxAge,
		HttpOnly: true, SameSite: http.SameSiteStrictMode, Secure: strings.HasPrefix(r.Header.Get("Origin"), "https:")})
}

func login(r *request) (any, error) {
	r.credentials = credentials{cmp.Or(r.PostForm.Get("user"), "default"), r.PostForm.Get("password")}
	if len(r.password) > maxPasswordBytes {
		return nil, badRequest("the password is longer than %d bytes", maxPasswordBytes)
	}
	if _, err := r.connect(); err != nil { // log in with a real AUTH, so that a failure appears in the ACL log
		return nil, err
	}
	r.console.logins.remove(r.token())
	token := r.console.logins.add(r.credentials, time.Now())
	r.setCookie(token, 0)
	r.console.trail.Record(audit.Event{Source: audit.ConsoleLogin, Action: "login", User: r.name, Client: r.RemoteAddr, Outcome: audit.OK})
	return me(r)
}

func logout(r *request) (any, error) {
	r.console.logins.remove(r.token())
	r.setCookie("", -1)
	return object{}, nil
}

// me returns the current user and the commands that this user may run, from which the web page decides what to offer.
func me(r *request) (any, error) {
	may := []string{}
	for _, command := range strings.Fields(`info scan slowlog|get sync cluster|failover cluster|forget
		policy|list policy|set policy|del policy|preset session|list session|revoke
		session|stats session|dropped session|explain session|unfence`) {
		if r.may(command) == nil {
			may = append(may, command)
		}
	}
	members := r.console.Node.Membership()
	return object{"user": r.userName(), "anonymous": r.credentials == credentials{}, "may": may,
		"majority": members.FailuresTolerated() >= 0, "copy": r.console.isCopy()}, nil
}

const (
	loginLifetime    = 12 * time.Hour
	maxLoginsPerUser = 32 // a further login evicts the same user's oldest login, never another user's
	maxPasswordBytes = 16 << 10
)

// logins holds the browser logins at this node. It is kept in memory only, so a restart ends them.
type logins struct {
	mu      sync.Mutex
	byToken map[[sha256.Size]byte]loggedIn // keyed by the token's hash, so that lookup timing reveals nothing about a token
}

type loggedIn struct {
	credentials
	ends time.Time
}

func (l *logins) add(user credentials, now time.Time) (token string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byToken == nil {
		l.byToken = map[[sha256.Size]byte]loggedIn{}
	}
	var own [][sha256.Size]byte
	for hash, other := range l.byToken {
		if !now.Before(other.ends) {
			delete(l.byToken, hash)
		} else if other.name == user.name {
			own = append(own, hash)
		}
	}
	if len(own) >= maxLoginsPerUser {
		delete(l.byToken, slices.MinFunc(own, func(a, b [sha256.Size]byte) int { return l.byToken[a].ends.Compare(l.byToken[b].ends) }))
	}
	token = rand.Text()
	// Clone the strings, or they would keep the whole request body in memory.
	user = credentials{strings.Clone(user.name), strings.Clone(user.password)}
	l.byToken[sha256.Sum256([]byte(token))] = loggedIn{user, now.Add(loginLifetime)}
	return token
}

func (l *logins) find(token string, now time.Time) credentials {
	l.mu.Lock()
	defer l.mu.Unlock()
	if found := l.byToken[sha256.Sum256([]byte(token))]; now.Before(found.ends) {
		return found.credentials
	}
	return credentials{}
}

func (l *logins) remove(token string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.byToken, sha256.Sum256([]byte(token)))
}
