package migrate

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"holdfast/cluster/respconn"
	"holdfast/cmd/node/internal/flagvalue"
	"holdfast/cmd/node/internal/keycopy"
	"holdfast/cmd/node/internal/retry"
	"holdfast/fsm"
	"holdfast/internal/errcode"
	"holdfast/internal/infotext"
)

// Source describes the old Redis from which an application migrates. The zero value means that no source was given.
type Source struct {
	URL flagvalue.URL // a database number limits the migration to that database; with Sentinel, the address is unused
	TLS *tls.Config   // used for rediss:// URLs

	sentinels        []string
	master           string // name under which the Sentinels monitor the master
	sentinelPassword string
}

const (
	sentinelPort     = 26379
	sentinelPassword = "sentinel_password=" // prefix of the URL parameter with the Sentinels' password
)

var (
	sentinelURL = regexp.MustCompile(`^(?is)(rediss?)[+-]sentinel://(.*@)?([^@/?]*)/?([^/?]*)(/[^?]*)?(\?.*)?$`)
	masterName  = regexp.MustCompile(`^[\w.:-]{1,200}$`)
)

// ParseSource parses a source's URL. It accepts the forms of flagvalue.ParseURL, and
// redis[s]+sentinel://[[USER:]PASSWORD@]HOST[:PORT],.../NAME[/DB][?sentinel_password=PASSWORD].
func ParseSource(text string) (s Source, err error) {
	if _, password, ok := strings.Cut(text, sentinelPassword); ok && strings.Contains(password, "@") {
		// The part of the Sentinels' password after an @ would be parsed as a host name, and could then be printed.
		return s, errors.New("in the parameter sentinel_password, write %40 for @")
	}
	parts := sentinelURL.FindStringSubmatch(flagvalue.Clean(text))
	if parts == nil {
		s.URL, err = flagvalue.ParseURL(text)
		return s, err
	}
	scheme, login, hosts, name, db, query := parts[1], parts[2], parts[3], parts[4], parts[5], parts[6]
	s.sentinels, err = flagvalue.Addresses([]string{hosts}, sentinelPort)
	if err != nil {
		return s, err
	}
	if len(s.sentinels) == 0 || !masterName.MatchString(name) {
		return s, errors.New("want redis+sentinel://[user:password@]host:port,host:port/master-name")
	}
	slices.Sort(s.sentinels)
	s.master = name
	s.sentinelPassword = sentinelPasswordIn(query)
	s.URL, err = flagvalue.ParseURL(scheme + "://" + login + "sentinel" + db + query)
	return s, err
}

// sentinelPasswordIn returns the parameter sentinel_password of a URL's query. A value that is not validly escaped is
// taken literally, as flagvalue.ParseURL does with the source's own password.
func sentinelPasswordIn(query string) string {
	_, rest, _ := strings.Cut(query, sentinelPassword)
	password, _, _ := strings.Cut(rest, "&")
	if plain, err := url.PathUnescape(password); err == nil {
		return plain
	}
	return password
}

// String returns the source's URL without credentials, in a form that ParseSource accepts.
func (s Source) String() string {
	if s.sentinels == nil {
		return s.URL.String()
	}
	scheme, _, _ := strings.Cut(s.URL.String(), ":")
	text := scheme + "+sentinel://" + strings.Join(s.sentinels, ",") + "/" + s.master
	if s.URL.DB >= 0 {
		text += "/" + strconv.Itoa(s.URL.DB)
	}
	return text
}

func (s Source) isGiven() bool { return s.URL.Address != "" }

// home returns the number of the database that holds the migration's own keys: the database in the URL, or 0.
func (s Source) home() int { return max(s.URL.DB, 0) }

// covers reports whether a database belongs to the migration.
func (s Source) covers(db int) bool { return s.URL.DB < 0 || s.URL.DB == db }

// dial returns a connection to the source's master, with the database Source.home selected. If it reaches a replica, it
// connects to that replica's master instead, so that it follows a failover even if the URL names a single server.
func (s Source) dial(ctx context.Context, protocol int) (*conn, error) {
	address, err := s.locate(ctx)
	if err != nil {
		return nil, err
	}
	const maxHops = 3
	var replica string
	for range maxHops {
		c, err := s.open(ctx, address, protocol)
		switch {
		case err != nil && replica != "":
			return nil, fmt.Errorf("%s is a replica, and its master %s does not answer (%w): %s", replica, address, err, nameMaster)
		case err != nil:
			return nil, err
		case infotext.Field(c.info, "role") != "slave" || c.isHoldfast():
			return c, nil
		}
		c.Close()
		replica = address
		address = net.JoinHostPort(infotext.Field(c.info, "master_host"), infotext.Field(c.info, "master_port"))
	}
	return nil, fmt.Errorf("%s is a replica, and so are its masters: %s", replica, nameMaster)
}

// locate returns the master's address: the address in the URL or, with Sentinel, the address from the first Sentinel
// that answers.
func (s Source) locate(ctx context.Context) (address string, err error) {
	if s.sentinels == nil {
		return s.URL.Address, nil
	}
	for _, sentinel := range s.sentinels {
		address, err = s.askSentinel(ctx, sentinel)
		if err == nil {
			return address, nil
		}
		err = fmt.Errorf("no Sentinel names the master; %s: %w", sentinel, err)
	}
	return "", err
}

func (s Source) askSentinel(ctx context.Context, address string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout/3) // leaves time to ask the other Sentinels
	defer cancel()
	c, err := s.connect(ctx, address)
	if err != nil {
		return "", err
	}
	defer c.Close()
	ask := func() (fsm.Reply, error) { return c.do(ctx, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", s.master) }
	reply, err := ask()
	if errcode.InReply(reply, "NOAUTH") {
		login := s.URL
		if s.sentinelPassword != "" {
			login = flagvalue.URL{Password: s.sentinelPassword}
		}
		err = c.login(ctx, login)
		if err == nil {
			reply, err = ask()
		}
		if errcode.InReply(reply, "NOAUTH") && retry.IsFinal(err) {
			return "", refuse("it wants a password of its own: end the URL with ?%sPASSWORD", sentinelPassword)
		}
	}
	parts := elementsOf(reply)
	if err != nil || len(parts) != 2 {
		return "", cmp.Or(err, refuse("it knows no master called %s", s.master))
	}
	return net.JoinHostPort(respconn.Text(parts[0]), respconn.Text(parts[1])), nil
}

func (s Source) connect(ctx context.Context, address string) (*conn, error) {
	u := s.URL
	u.Address = address
	nc, err := keycopy.Dial(ctx, u, s.TLS, dialTimeout)
	if err != nil {
		return nil, explain(err)
	}
	return &conn{Conn: respconn.New(nc), nc: nc, address: address}, nil
}

// open connects to one server of the source and logs in. It refuses a Sentinel or a Redis Cluster, and selects the RESP
// version and the database Source.home.
func (s Source) open(ctx context.Context, address string, protocol int) (*conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	c, err := s.connect(ctx, address)
	if err != nil {
		return nil, err
	}
	c.protocol = protocol
	if err := c.greet(ctx, s); err != nil {
		c.Close()
		return nil, keycopy.ExplainHangUp(s.URL, err)
	}
	return c, nil
}

func infoNumber(info, name string) int64 {
	n, _ := strconv.ParseInt(infotext.Field(info, name), 10, 64)
	return n
}
