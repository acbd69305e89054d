package drill

// Clear removes all keys of the clients, so that the next load finds the same store. Stop the
// clients first. If a key cannot be removed, it stays: no client will read it again.
func (l *Load) Clear(addr string) error {
	conn, err := l.options.Dial(addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	for _, c := range l.clients {
		keys := []string{"DEL", c.counter(), c.key("register")}
		for round := int64(every); round <= c.round && c.mayLeave(round); round += every {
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
	return nil
}

// ClearAtOnce is how many keys Clear removes with one command. It is the default limit of etcd.
const ClearAtOnce = 128
