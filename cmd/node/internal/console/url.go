package console

import (
	"errors"
	"net/url"
	"path"
	"regexp"
	"strings"
)

var (
	plainPath = regexp.MustCompile(`^(/[\w.~-]+)*$`)

	// routePath matches the paths that the console's URL must not have. A proxy may or may not strip the path, so a
	// node could not distinguish these paths from its own routes.
	routePath = regexp.MustCompile(`^/((api|assets|debug)(/.*)?|healthz|readyz|status|metrics)$`)
)

// ParseURL validates the value of --console-url, and returns it with a lower-case host and without a trailing slash.
func ParseURL(text string) (string, error) {
	text = strings.TrimSuffix(text, "/")
	u, err := url.Parse(text)
	switch {
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" ||
		!strings.EqualFold(text, u.Scheme+"://"+u.Host+u.Path):
		return "", errors.New("want http://HOST[:PORT][/PATH] or https://HOST[:PORT][/PATH]")
	case !plainPath.MatchString(u.Path) || u.Path != "" && u.Path != path.Clean(u.Path):
		return "", errors.New("want a path of names with letters, digits, '.', '_', '~' or '-'")
	case routePath.MatchString(u.Path):
		return "", errors.New("the path belongs to the node's own routes: choose another, such as /holdfast")
	}
	return u.Scheme + "://" + strings.ToLower(u.Host) + u.Path, nil
}

// Path returns the path part of c.URL, such as "/holdfast", or "" if there is none.
func (c Config) Path() string {
	u, err := url.Parse(c.URL)
	if err != nil {
		return ""
	}
	return u.Path
}

// originOf returns the Origin header that a browser sends for a page at u.
func originOf(u *url.URL) string {
	defaultPort := map[string]string{"http": ":80", "https": ":443"}[u.Scheme]
	return u.Scheme + "://" + strings.TrimSuffix(u.Host, defaultPort)
}
