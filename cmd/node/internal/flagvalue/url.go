package flagvalue

import (
	"cmp"
	"errors"
	"net/url"
	"regexp"
	"strconv"
	"strings"
)

// URL is a parsed redis:// or rediss:// URL: a server's address, credentials and database.
type URL struct {
	Address  string // host:port
	TLS      bool
	User     string // the ACL user; "" for the default user
	Password string
	DB       int // the database number; -1 if the URL names none
}

// String formats the URL for messages. It leaves out the password, and also the user in case the two were swapped.
func (u URL) String() string {
	s := "redis://" + u.Address
	if u.TLS {
		s = "rediss://" + u.Address
	}
	if u.DB >= 0 {
		s += "/" + strconv.Itoa(u.DB)
	}
	return s
}

// Whole formats the URL with its credentials, so that ParseURL returns the same URL again.
func (u URL) Whole() string {
	scheme, rest, _ := strings.Cut(u.String(), "://")
	return scheme + "://" + escape(u.User) + ":" + escape(u.Password) + "@" + strings.Replace(rest, "%", "%25", 1)
}

func escape(s string) string { return strings.ReplaceAll(url.QueryEscape(s), "+", "%20") }

var (
	schemePattern = regexp.MustCompile(`^([a-zA-Z][\w+-]*)(://|:/|//)`)
	queryPassword = regexp.MustCompile(`(?i)[?&,;]password=`)
)

// ParseURL parses [redis[s]://][[USER:]PASSWORD@]HOST[:PORT][/DB][?db=DB&username=USER&password=PASSWORD&ssl=true]. It ignores other
// parameters, which tune client libraries. The password ends at the last '@', so it needs no escapes unless it has a '%' and two
// hexadecimal digits.
func ParseURL(value string) (URL, error) {
	u, rest := URL{DB: -1}, Clean(value)
	if strings.IndexAny(rest, "“”„‘’‚«»") == 0 {
		return URL{}, errors.New("the URL is in typographic quotes: remove them")
	}
	if m := schemePattern.FindStringSubmatch(rest); m != nil {
		scheme := strings.ToLower(m[1])
		u.TLS = scheme == "rediss" || scheme == "valkeys" || scheme == "tls"
		if m[2] != "://" || !u.TLS && scheme != "redis" && scheme != "valkey" && scheme != "tcp" {
			return URL{}, errors.New("want redis://[user:password@]host:port, or rediss:// for TLS")
		}
		rest = rest[len(m[0]):]
	}
	if credentials, address, found := strings.CutLast(rest, "@"); found {
		if err := u.setCredentials(credentials); err != nil {
			return URL{}, err
		}
		rest = address
	}
	if strings.Contains(rest, "#") {
		return URL{}, errors.New("the URL has a # that no @host follows: in a parameter, write %23")
	}
	rest, query, _ := strings.Cut(rest, "?")
	address, db, _ := strings.Cut(rest, "/")
	address, err := hostPort(strings.Replace(address, "%25", "%", 1), 6379) // in a URL, %25 introduces an IPv6 zone
	if err != nil {
		return URL{}, err
	}
	u.Address = address
	if address[0] == ':' {
		u.Address = "localhost" + address
	}
	if err := u.setDB(strings.TrimSuffix(db, "/")); err != nil {
		return URL{}, err
	}
	if err := u.setParameters(query); err != nil {
		return URL{}, err
	}
	return u, nil
}

func (u *URL) setCredentials(credentials string) error {
	if queryPassword.MatchString(credentials) {
		return errors.New("in the parameter password, write %40 for @")
	}
	user, password, ok := strings.Cut(credentials, ":")
	if !ok { // without a colon, the text is the password, as in redis-cli
		user, password = "", credentials
	}
	u.User, u.Password = unescape(user), unescape(password)
	if u.Password != password && strings.ContainsAny(password, "/?#") {
		return errors.New("the password has both %-escapes and a bare /, ? or #: write %2F, %3F and %23, and %25 for %")
	}
	return nil
}

// unescape decodes the %-escapes in s, or returns s unchanged if they are not valid.
func unescape(s string) string {
	if plain, err := url.PathUnescape(s); err == nil {
		return plain
	}
	return s
}

func (u *URL) setParameters(query string) (err error) {
	for parameter := range strings.SplitSeq(query, "&") {
		name, value, _ := strings.Cut(parameter, "=")
		switch strings.ToLower(name) {
		case "db", "database":
			err = cmp.Or(err, u.setDB(value))
		case "user", "username":
			u.User = cmp.Or(u.User, unescape(value))
		case "password":
			u.Password = cmp.Or(u.Password, unescape(value))
		case "ssl", "tls":
			u.TLS = u.TLS || value == "1" || strings.EqualFold(value, "true")
		}
	}
	return err
}

func (u *URL) setDB(value string) error {
	if value == "" {
		return nil
	}
	db, err := strconv.ParseUint(value, 10, 31)
	switch {
	case err != nil:
		return errors.New("the database in the URL is not a number")
	case u.DB >= 0 && u.DB != int(db):
		return errors.New("the URL names two databases")
	}
	u.DB = int(db)
	return nil
}
