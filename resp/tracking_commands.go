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
	errTrackingTargets  = fsm.NewError("ERR", "A client can only redirect to a single other client")
	errCachingMode      = fsm.NewError("ERR", "CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled")
	errCachingYes       = fsm.NewError("ERR", "CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.")
	errCachingNo        = fsm.NewError("ERR", "CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.")
)

func clientTracking(c *conn, args [][]byte) (fsm.Reply, error) {
	options, err := c.parseTracking(args[3:])
	if err != nil {
		return nil, err
	}
	switch strings.ToUpper(string(args[2])) {
	case "ON":
		return fsm.OK, c.startTracking(options)
	case "OFF":
		c.subs.stopTracking()
		return fsm.OK, nil
	}
	return nil, fsm.ErrSyntax
}

func (c *conn) parseTracking(args [][]byte) (*trackingOptions, error) {
	o := &trackingOptions{target: &c.redirectTarget}
	o.upstream, _ = c.login.store.(Upstream)
	o.filter = filterOf(o.upstream)
	for i := 0; i < len(args); i++ {
		more := i+1 < len(args)
		switch option := strings.ToUpper(string(args[i])); {
		case option == "REDIRECT" && more:
			i++
			if err := o.redirectTo(c, args[i]); err != nil {
				return nil, err
			}
		case option == "BCAST":
			o.bcast = true
		case option == "OPTIN":
			o.optIn = true
		case option == "OPTOUT":
			o.optOut = true
		case option == "NOLOOP":
			o.noLoop = true
		case option == "PREFIX" && more:
			i++
			o.prefixes = append(o.prefixes, string(args[i]))
		default:
			return nil, fsm.ErrSyntax
		}
	}
	return o, nil
}

func (o *trackingOptions) redirectTo(c *conn, arg []byte) error {
	if o.redirect != 0 {
		return errTrackingTargets
	}
	id, ok := fsm.ParseInt(arg)
	if !ok {
		return fsm.ErrNotInteger
	}
	for _, other := range c.server.clients.all() {
		if other.id == id && c.login.mayRedirectTo(&other.profile) {
			o.redirect, o.target = id, &other.redirectTarget
			return nil
		}
	}
	return errTrackingRedirect
}

// startTracking turns tracking on, or changes its options. After an error the connection is as before.
func (c *conn) startTracking(options *trackingOptions) error {
	old := c.subs.trackingOptions()
	if err := options.checkModes(old); err != nil {
		return err
	}
	if err := options.joinPrefixes(old); err != nil {
		return err
	}
	if err := c.server.catchUpForTracking(c.ctx, options); err != nil {
		return err
	}
	if err := c.subscribeToChanges(options); err != nil {
		return err
	}
	c.subscriber() // start the push queue, so that invalidations can be sent at any time
	if options.redirect != 0 {
		options.target.want()
	}
	c.subs.setTracking(options)
	c.server.role.TrackChanges(true)
	return nil
}

// checkModes returns an error if the options of CLIENT TRACKING contradict each other or the options in effect. old has
// the options in effect, or is nil.
func (o *trackingOptions) checkModes(old *trackingOptions) error {
	switch {
	case len(o.prefixes) > 0 && !o.bcast:
		return errTrackingPrefix
	case old != nil && old.bcast != o.bcast:
		return errTrackingSwitch
	case o.bcast && (o.optIn || o.optOut):
		return errTrackingBcast
	case o.optIn && o.optOut:
		return errTrackingBoth
	case old != nil && (o.optIn && old.optOut || o.optOut && old.optIn):
		return errTrackingOpt
	}
	return nil
}

// joinPrefixes validates the new BCAST prefixes, and adds those of old, the options in effect. BCAST without a prefix
// asks for all keys.
func (o *trackingOptions) joinPrefixes(old *trackingOptions) error {
	var existing []string
	if old != nil {
		existing = old.prefixes
	}
	all := slices.Concat(existing, o.prefixes)
	if len(all) > maxPrefixes || len(strings.Join(all, "")) > maxPrefixBytes {
		// The number and length of the prefixes are checked first, because the check for overlapping prefixes takes
		// quadratic time.
		return errTrackingPrefixes
	}
	for i, prefix := range o.prefixes {
		if err := checkOverlap(prefix, existing, "an existing"); err != nil {
			return err
		}
		if err := checkOverlap(prefix, o.prefixes[i+1:], "another provided"); err != nil {
			return err
		}
	}
	if o.bcast && len(o.prefixes) == 0 {
		all = append(all, "")
	}
	slices.Sort(all)
	o.prefixes = slices.Compact(all)
	return nil
}

func checkOverlap(prefix string, others []string, which string) error {
	for _, other := range others {
		if strings.HasPrefix(prefix, other) || strings.HasPrefix(other, prefix) {
			return fsm.NewError("ERR", fmt.Sprintf(
				"Prefix '%s' overlaps with %s prefix '%s'. Prefixes for a single client must not overlap.", prefix, which, other))
		}
	}
	return nil
}

// subscribeToChanges subscribes an agent to the changes of tracked keys and prefixes at its node, until
// unsubscribeFromChanges. At a node it does nothing.
func (c *conn) subscribeToChanges(options *trackingOptions) error {
	if options.upstream == nil {
		return nil
	}
	defer c.waits.end(forReply)
	options.trackPrefixes(1) // the confirmation of the subscription then covers the prefixes
	err := subscribeAll(c.waits.begin(forReply), options.upstream, toChanges, []string{""})
	if err != nil {
		options.trackPrefixes(-1)
	}
	return err
}

func clientCaching(c *conn, args [][]byte) (fsm.Reply, error) {
	x := c.subs.tracker
	if x == nil {
		return nil, errCachingMode
	}
	if err := x.checkCaching(args[2]); err != nil {
		return nil, err
	}
	x.caching = true
	return fsm.OK, nil
}

// checkCaching returns an error unless the argument of CLIENT CACHING fits the mode: YES for OPTIN, and NO for OPTOUT.
func (o *trackingOptions) checkCaching(arg []byte) error {
	switch word := strings.ToLower(string(arg)); {
	case !o.optIn && !o.optOut:
		return errCachingMode
	case word == "yes" && !o.optIn:
		return errCachingYes
	case word == "no" && !o.optOut:
		return errCachingNo
	case word != "yes" && word != "no":
		return fsm.ErrSyntax
	}
	return nil
}

func clientGetRedir(c *conn, args [][]byte) (fsm.Reply, error) {
	if c.subs.tracker == nil {
		return fsm.Int(-1), nil
	}
	return fsm.Int(c.subs.tracker.redirect), nil
}

// brokenRedirect reports whether the connection that REDIRECT names is gone.
func (o *trackingOptions) brokenRedirect() bool {
	return o.broken.Load() || o.redirect != 0 && o.target.sock.killed.Load()
}

func clientTrackingInfo(c *conn, args [][]byte) (fsm.Reply, error) {
	flags, redirect := []string{"off"}, int64(-1)
	var prefixes []string
	if x := c.subs.tracker; x != nil {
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
	bulkSet(m.key("flags"), flags)
	m.key("redirect").Int(redirect)
	m.key("prefixes").Append(bulkStrings(prefixes))
	return m.reply(), nil
}
