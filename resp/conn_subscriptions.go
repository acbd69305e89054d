package resp

// subscriptions has what a connection gets without asking each time: messages of channels, the feed of MONITOR, and the
// invalidations of CLIENT TRACKING. Only the connection's goroutine uses it.
type subscriptions struct {
	hub      *hub
	monitors *monitors
	tracking *tracking
	out      *output

	sub        *subscriber // nil until conn.subscriber is called, which precedes all subscribing, monitoring and tracking
	monitoring bool        // sub is among the monitors
	tracker    *tracker    // nil unless CLIENT TRACKING is on
	afterReply func()      // releases the invalidations that wait for the reply to EXEC or a blocking XREAD; otherwise nil
}

// isSubscribed reports whether the connection listens to a channel or a pattern.
func (s *subscriptions) isSubscribed() bool {
	return s.sub != nil && s.sub.count(toChannel)+s.sub.count(toShard) > 0
}

// getsMessages reports whether the connection is subscribed or monitors, so that its output has no end.
func (s *subscriptions) getsMessages() bool { return s.isSubscribed() || s.monitoring }

// holdMessages keeps a subscriber's messages back until release, which first sends the replies so far. So a message that
// the connection's own commands cause in RESP3 overtakes no reply to them, nor to those before them.
func (s *subscriptions) holdMessages() (release func()) {
	if !s.isSubscribed() {
		return func() {}
	}
	s.sub.hold(true)
	return s.out.endHold
}

// followLogin makes a subscriber without subscriptions one of the connection's present user.
func (s *subscriptions) followLogin(store Store) {
	if s.sub.store != store && !s.isSubscribed() {
		s.hub.mu.Lock()
		defer s.hub.mu.Unlock()
		s.sub.store = store
	}
}

// need reports whether messages or invalidations come with the rights of an agent's user.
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
		s.tracker = &tracker{all: s.tracking, out: s.out, sub: s.sub}
	}
	s.tracking.set(s.tracker, options)
	s.unsubscribeFromChanges(old) // only now, so that the agent misses no change
}

// trackingOptions returns nil if the connection tracks no keys.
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
		options.upstream.Subscribe(s.sub.sock.ctx, uint64(toChanges), "", -1)
	}
}

// replied follows the reply to each command that is in no batch.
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
