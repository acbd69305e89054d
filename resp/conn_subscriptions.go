package resp

// subscriptions is a connection's state for push messages: those of pub/sub, the feed of MONITOR, and the invalidations
// of CLIENT TRACKING. Only the connection's goroutine uses it.
type subscriptions struct {
	hub      *hub
	monitors *monitors
	tracking *tracking
	out      *output

	sub        *subscriber // nil until conn.subscriber is called, which precedes all subscribing, monitoring and tracking
	monitoring bool        // the client has sent MONITOR, so sub is registered in monitors
	tracker    *tracker    // nil unless CLIENT TRACKING is on
	afterReply func()      // releases the invalidations that wait for the reply to EXEC or a blocking XREAD; otherwise nil
	caughtUp   bool        // the node has caught up since the buffered commands were read, and only subscribingCommands have run since
}

// isSubscribed reports whether the connection listens to a channel or a pattern.
func (s *subscriptions) isSubscribed() bool {
	return s.sub != nil && s.sub.count(toChannel)+s.sub.count(toShard) > 0
}

// getsMessages reports whether the connection is subscribed or has sent MONITOR, so that more output may come at any
// time.
func (s *subscriptions) getsMessages() bool { return s.isSubscribed() || s.monitoring }

// holdMessages delays a subscriber's messages until the returned function is called, which first sends the replies
// collected so far. In RESP3, a message that the connection's own commands cause therefore overtakes neither their
// replies nor earlier replies.
func (s *subscriptions) holdMessages() (release func()) {
	if !s.isSubscribed() {
		return func() {}
	}
	s.sub.hold(true)
	return s.out.endHold
}

// followLogin makes the connection's subscriber use the given Store, which belongs to the ACL user that is currently
// logged in. It does nothing while the connection still has subscriptions.
func (s *subscriptions) followLogin(store Store) {
	if s.sub.store != store && !s.isSubscribed() {
		s.hub.mu.Lock()
		defer s.hub.mu.Unlock()
		s.sub.store = store
	}
}

// need reports, at an agent, whether the connection still gets messages or invalidations through a user's Upstream.
func (s *subscriptions) need(user Upstream) bool {
	listens := s.isSubscribed() && s.sub.store == user
	tracks := s.tracker != nil && s.tracker.upstream == user
	return listens || tracks
}

func (s *subscriptions) startMonitoring() {
	s.monitoring = true
	s.monitors.add(s.sub)
}

// setTracking turns tracking on, or replaces its options.
func (s *subscriptions) setTracking(options *trackingOptions) {
	old := s.trackingOptions()
	if s.tracker == nil {
		s.tracker = &tracker{tracking: s.tracking, out: s.out, sub: s.sub}
	}
	s.tracking.set(s.tracker, options)
	s.unsubscribeFromChanges(old) // drop the old subscription only after the new one is in effect, so that an agent misses no change
}

// trackingOptions returns the connection's options of CLIENT TRACKING, or nil if tracking is off.
func (s *subscriptions) trackingOptions() *trackingOptions {
	if s.tracker == nil {
		return nil
	}
	return s.tracker.trackingOptions
}

func (s *subscriptions) stopTracking() {
	if s.tracker == nil {
		return
	}
	s.tracking.remove(s.tracker)
	s.unsubscribeFromChanges(s.tracker.trackingOptions)
	s.tracker = nil
}

func (s *subscriptions) unsubscribeFromChanges(options *trackingOptions) {
	if options != nil && options.upstream != nil {
		options.trackPrefixes(-1)
		options.upstream.Subscribe(s.sub.sock.ctx, uint64(toChanges), "", -1)
	}
}

// replied releases the invalidations that were held for a command's reply. It must be called after the reply to each
// command that is not in a batch.
func (s *subscriptions) replied() {
	if s.afterReply != nil {
		s.afterReply()
		s.afterReply = nil
	}
}

// endAll ends tracking, monitoring and all subscriptions, without a confirmation.
func (s *subscriptions) endAll() {
	s.stopTracking()
	if s.monitoring {
		s.monitoring = false
		s.monitors.remove(s.sub)
	}
	if s.sub != nil {
		s.hub.removeAll(s.sub)
	}
}
