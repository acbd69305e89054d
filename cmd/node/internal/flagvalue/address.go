package flagvalue

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"

	"holdfast/resp/text"
)

// ErrCredentials is the error for an address with a user or password.
var ErrCredentials = errors.New("an address takes no user or password")

var hostPattern = regexp.MustCompile(`^[\w.-]*$`)

// Address parses HOST:PORT, optionally after redis://, tcp:// or http://, into the form that net.Dial takes. The host
// may be empty or "*" for all interfaces. The port may be left out unless defaultPort is 0.
func Address(value string, defaultPort int) (string, error) {
	value = Clean(value)
	if strings.Contains(value, "@") {
		return "", ErrCredentials
	}
	if scheme, rest, ok := strings.Cut(value, "://"); ok {
		switch strings.ToLower(scheme) {
		case "redis", "valkey", "tcp", "http":
			value = strings.TrimSuffix(strings.TrimSuffix(rest, "/0"), "/")
		default:
			return "", errors.New("want host:port without a scheme; TLS has flags of its own")
		}
	}
	return hostPort(value, defaultPort)
}

func hostPort(value string, defaultPort int) (string, error) {
	host, port, err := net.SplitHostPort(value)
	if err != nil {
		if _, err := strconv.Atoi(value); err == nil {
			return "", errors.New("want host:port, not a port alone: 127.0.0.1:PORT is this machine, and :PORT listens on all interfaces")
		}
		if defaultPort == 0 || value == "" {
			return "", errors.New("want host:port")
		}
		host, port = strings.TrimSuffix(strings.TrimPrefix(value, "["), "]"), strconv.Itoa(defaultPort)
	}
	if host == "*" {
		host = ""
	}
	_, zone, _ := strings.Cut(host, "%")
	_, notIP := netip.ParseAddr(host)
	isHost := notIP == nil || hostPattern.MatchString(host)
	if !isHost || !hostPattern.MatchString(zone) {
		return "", errors.New("want host:port, where the host is a name or an IP address")
	}
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return "", errors.New("want host:port, where the port is a number up to 65535")
	}
	return net.JoinHostPort(host, port), nil
}

// Addresses parses lists of addresses, each as Address does, into one slice. Commas, semicolons or white space separate
// the addresses, and a list may be in the brackets of JSON or YAML.
func Addresses(lists []string, defaultPort int) ([]string, error) {
	if strings.Contains(strings.Join(lists, ""), "@") { // check before splitting, which could make parts of a password look like hosts
		return nil, ErrCredentials
	}
	var addresses []string
	for _, list := range lists {
		for _, item := range strings.FieldsFunc(unbracket(Clean(list)), func(c rune) bool { return c == ',' || c == ';' || text.IsBlank(c) }) {
			address, err := Address(item, defaultPort)
			if err != nil {
				return nil, fmt.Errorf("address %d: %w", len(addresses)+1, err)
			}
			addresses = append(addresses, address)
		}
	}
	return addresses, nil
}

// unbracket removes the brackets around a list, but not the brackets of an IPv6 address at its start.
func unbracket(list string) string {
	inner, open := strings.CutPrefix(list, "[")
	first, _, _ := strings.Cut(inner, "]")
	if _, err := netip.ParseAddr(first); open && err != nil && strings.HasSuffix(inner, "]") {
		return inner[:len(inner)-1]
	}
	return list
}
