package drill

// Clear deletes all of the clients' keys, so that the next load finds the store as this load did. Stop the clients
// first. A key that cannot be deleted is left in place, where no client will read it again.
func (l *Load) Clear(addr string) error {
	conn, err := l.options.Dial(addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	for _, c := range l.clients {
		keys := []string{"DEL", c.counter(), c.key("register")}
		for round := int64(leaveEvery); round <= c.round && c.mayLeave(round); round += leaveEvery {
			keys = append(keys, c.left(round))
			if len(keys) == 1+ClearAtOnce {
				conn.Do(keys...)
				keys = keys[:1]
			}
		}
		if len(keys) > 1 {
			conn.Do(keys...)
		}
	}
	if l.deliveries != nil {
		conn.Do("DEL", l.deliveries.queue())
	}
	return nil
}

// ClearAtOnce is the maximum number of keys that Clear deletes with one command. It equals etcd's default limit on the
// operations in a transaction, because the comparison in test/drill also runs loads against etcd.
const ClearAtOnce = 128
