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

	"holdfast/internal/errcode"
)

// checkOrigin refuses what a foreign web page can make a browser send. DNS rebinding needs a name of the attacker's in
// Host, and a forged request has a foreign Origin or Sec-Fetch-Site. Only the API needs the second check: the page and its
// assets are the same for everybody, and must load to show why the API refuses.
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

// credentials are empty for the default user without a password.
type credentials struct{ name, password string }

// admit reads the parameters and applies protected mode, which refuses a client whatever user it names.
func (r *request) admit() error {
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return &apiError{http.StatusForbidden, "DENIED the client's address is unknown"}
	}
	r.client = net.TCPAddrFromAddrPort(from)
	if err := r.may("ping"); errcode.Has(err, "DENIED") {
		return &apiError{http.StatusForbidden, "DENIED protected mode: without a password the console serves only this machine; set --requirepass"}
	}
	if err := r.ParseForm(); err != nil {
		return badRequest("parameters: %v", err)
	}
	return nil
}

// may checks the user's right to a command.
func (r *request) may(command string) error {
	return r.console.Server.Authorize(r.Context(), r.client, r.name, r.password, command)
}

func (r *request) userName() string { return cmp.Or(r.name, "default") }

// identified serves a handler to users. It checks the password on each request, so a login ends when that is changed or the
// user is disabled or deleted.
func identified(h handler) handler {
	return func(r *request) (any, error) {
		token := r.token()
		if name, password, ok := r.BasicAuth(); ok {
			r.credentials = credentials{name, password}
			token = "" // a wrong password does not end the login of the cookie
		} else {
			r.credentials = r.console.logins.find(token, time.Now())
		}
		if err := r.may("ping"); err != nil && !errcode.Has(err, "NOPERM") {
			r.console.logins.remove(token)
			return nil, err
		}
		r.console.Authorized(r.Request)
		return h(r)
	}
}

func (r *request) token() string {
	if cookie, err := r.Cookie(r.console.cookie); err == nil {
		return cookie.Value
	}
	return ""
}

// setCookie sets no Path, so that the browser takes the directory of the request: api/v1, below whatever a proxy has stripped.
func (r *request) setCookie(token string, maxAge int) {
	http.SetCookie(r.w, &http.Cookie{Name: r.console.cookie, Value: token, MaxAge: maxAge,
		HttpOnly: true, SameSite: http.SameSiteStrictMode, Secure: strings.HasPrefix(r.Header.Get("Origin"), "https:")})
}

func login(r *request) (any, error) {
	r.credentials = credentials{cmp.Or(r.PostForm.Get("user"), "default"), r.PostForm.Get("password")}
	if len(r.password) > maxPasswordBytes {
		return nil, badRequest("the password is longer than %d bytes", maxPasswordBytes)
	}
	if _, err := r.connect(); err != nil { // by AUTH, for the ACL log
		return nil, err
	}
	r.console.logins.remove(r.token())
	token := r.console.logins.add(r.credentials, time.Now())
	r.setCookie(token, 0)
	r.console.limitedLog.Info("console login", "user", r.name, "client", r.RemoteAddr)
	return me(r)
}

func logout(r *request) (any, error) {
	r.console.logins.remove(r.token())
	r.setCookie("", -1)
	return object{}, nil
}

// me tells the page what to offer.
func me(r *request) (any, error) {
	may := []string{}
	for _, command := range strings.Fields(`info scan slowlog|get sync cluster|failover cluster|forget
		policy|list policy|set policy|preset session|list session|revoke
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
	maxLoginsPerUser = 32 // the oldest gives way, so no user can end another's
	maxPasswordBytes = 16 << 10
)

// logins are the browsers that have logged in at this node since it started.
type logins struct {
	mu      sync.Mutex
	byToken map[[sha256.Size]byte]loggedIn // hashed, so that the time of a lookup says nothing about a token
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
	user = credentials{strings.Clone(user.name), strings.Clone(user.password)} // not the request's body with them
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
