package resp

import (
	"fmt"
	"slices"
	"strings"

	"holdfast/fsm"
)

var (
	errTrackingSwitch   = fsm.NewError("ERR", "You can't switch BCAST mode on/off before disabling tracking for this client, and then re-enabling it with a different mode.")
	errTrackingOpt      = fsm.NewError("ERR", "You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then re-enabling it with a different mode.")
	errTrackingBoth     = fsm.NewError("ERR", "You can't specify both OPTIN mode and OPTOUT mode")
	errTrackingBcast    = fsm.NewError("ERR", "OPTIN and OPTOUT are not compatible with BCAST")
	errTrackingPrefix   = fsm.NewError("ERR", "PREFIX option requires BCAST mode to be enabled")
	errTrackingPrefixes = fsm.NewError("ERR", "too many prefixes")
	errTrackingRedirect = fsm.NewError("ERR", "The client ID you want redirect to does not exist")
	errCachingMode      = fsm.NewError("ERR", "CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled")
	errCachingYes       = fsm.NewError("ERR", "CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.")
	errCachingNo        = fsm.NewError("ERR", "CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.")
)

func clientTracking(c *conn, args [][]byte) (fsm.Reply, error) {
	next := &tracker{c: c, target: c}
	next.upstream, _ = c.store.(Upstream)
	for i := 3; i < len(args); i++ {
		more := i+1 < len(args)
		switch option := strings.ToUpper(string(args[i])); {
		case option == "REDIRECT" && more:
			i++
			id, ok := fsm.ParseInt(args[i])
			if !ok {
				return nil, fsm.ErrNotInteger
			}
			clients := c.server.clients()
			found := slices.IndexFunc(clients, func(other *conn) bool { return other.id == id })
			if found < 0 {
				return nil, errTrackingRedirect
			}
			next.redirect, next.target = id, clients[found]
		case option == "BCAST":
			next.bcast = true
		case option == "OPTIN":
			next.optIn = true
		case option == "OPTOUT":
			next.optOut = true
		case option == "NOLOOP":
			next.noLoop = true
		case option == "PREFIX" && more:
			i++
			next.prefixes = append(next.prefixes, string(args[i]))
		default:
			return nil, fsm.ErrSyntax
		}
	}
	switch strings.ToUpper(string(args[2])) {
	case "OFF":
		c.stopTracking()
		return fsm.OK, nil
	case "ON":
	default:
		return nil, fsm.ErrSyntax
	}
	if err := next.check(c.tracker); err != nil {
		return nil, err
	}
	if c.tracker != nil && c.tracker.bcast {
		next.prefixes = append(slices.Clone(c.tracker.prefixes), next.prefixes...)
	}
	bytes := 0
	for _, prefix := range next.prefixes {
		bytes += len(prefix)
	}
	if len(next.prefixes) > maxPrefixes || bytes > maxPrefixBytes {
		return nil, errTrackingPrefixes
	}
	if next.bcast && len(next.prefixes) == 0 {
		next.prefixes = []string{""}
	}
	slices.Sort(next.prefixes)
	c.stopTracking()
	c.tracker = next
	c.tracked.Store(c.subscriber()) // so that messages can come at any time
	c.server.tracking.add(next)
	return fsm.OK, c.trackChanges()
}

// check compares the options with each other, and with those in effect.
func (x *tracker) check(old *tracker) error {
	switch {
	case len(x.prefixes) > 0 && !x.bcast:
		return errTrackingPrefix
	case old != nil && old.bcast != x.bcast:
		return errTrackingSwitch
	case x.bcast && (x.optIn || x.optOut):
		return errTrackingBcast
	case x.optIn && x.optOut:
		return errTrackingBoth
	case old != nil && (x.optIn && old.optOut || x.optOut && old.optIn):
		return errTrackingOpt
	}
	for i, p := range x.prefixes {
		if old != nil {
			for _, q := range old.prefixes {
				if strings.HasPrefix(p, q) || strings.HasPrefix(q, p) {
					return fsm.NewError("ERR", fmt.Sprintf("Prefix '%s' overlaps with an existing prefix '%s'. Prefixes for a single client must not overlap.", p, q))
				}
			}
		}
		for _, q := range x.prefixes[i+1:] {
			if strings.HasPrefix(p, q) || strings.HasPrefix(q, p) {
				return fsm.NewError("ERR", fmt.Sprintf("Prefix '%s' overlaps with another provided prefix '%s'. Prefixes for a single client must not overlap.", p, q))
			}
		}
	}
	return nil
}

func (c *conn) stopTracking() {
	if c.tracker != nil {
		c.server.tracking.remove(c.tracker)
		if upstream := c.tracker.upstream; upstream != nil {
			upstream.Subscribe(c.ctx, uint64(toChanges), "", -1)
		}
		c.tracker = nil
	}
}

func clientCaching(c *conn, args [][]byte) (fsm.Reply, error) {
	x := c.tracker
	if x == nil || !x.optIn && !x.optOut {
		return nil, errCachingMode
	}
	switch word := strings.ToLower(string(args[2])); {
	case word == "yes" && !x.optIn:
		return nil, errCachingYes
	case word == "no" && !x.optOut:
		return nil, errCachingNo
	case word != "yes" && word != "no":
		return nil, fsm.ErrSyntax
	default:
		x.caching = word
	}
	return fsm.OK, nil
}

func clientGetRedir(c *conn, args [][]byte) (fsm.Reply, error) {
	if c.tracker == nil {
		return fsm.Int(-1), nil
	}
	return fsm.Int(c.tracker.redirect), nil
}

// brokenRedirect reports whether the connection that should be told has gone.
func (x *tracker) brokenRedirect() bool {
	return x.broken.Load() || x.redirect != 0 && x.target.killed.Load()
}

func clientTrackingInfo(c *conn, args [][]byte) (fsm.Reply, error) {
	x, flags, redirect := c.tracker, []string{"off"}, int64(-1)
	var prefixes []string
	if x != nil {
		flags, redirect, prefixes = []string{"on"}, x.redirect, x.prefixes
		for _, f := range []struct {
			set  bool
			name string
		}{{x.bcast, "bcast"}, {x.optIn, "optin"}, {x.optOut, "optout"},
			{x.noLoop, "noloop"}, {x.brokenRedirect(), "broken_redirect"}} {
			if f.set {
				flags = append(flags, f.name)
			}
		}
	}
	var m mapBuilder
	b := m.key("flags")
	b.Set(len(flags))
	for _, flag := range flags {
		b.BulkString(flag)
	}
	m.key("redirect").Int(redirect)
	m.key("prefixes").Append(bulkStrings(prefixes))
	return m.reply(), nil
}
