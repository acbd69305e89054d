package fsm

// The per-field result codes of HEXPIRE, HTTL, HPERSIST and similar commands.
const (
	noSuchField        = -2
	fieldHasNoDeadline = -1
	fieldUnchanged     = 0 // the NX, XX, GT or LT condition does not hold
	fieldChanged       = 1
	fieldHasExpired    = 2 // the new deadline has passed, so the field was deleted
)

// maxFieldDeadline is the latest deadline of a field that Redis accepts.
const maxFieldDeadline Millis = 1<<46 - 1

// fieldDeadlineArg parses the expiry argument n of a command on hash fields, and returns the deadline base + n*unit.
// unit is in milliseconds, and base is 0 for absolute times. name is the command's name, for the error.
func fieldDeadlineArg(arg []byte, unit, base Millis, name string) (Millis, error) {
	n, err := intArg(arg)
	switch {
	case err != nil:
		return 0, err
	case n < 0:
		return 0, NewError("ERR", "invalid expire time, must be >= 0")
	case n > int64(maxFieldDeadline/unit) || Millis(n)*unit > maxFieldDeadline-base:
		return 0, ErrInvalidExpire(name)
	}
	return Millis(n)*unit + base, nil
}

// askedDeadline returns the deadline to store for a hash field that a command wants to expire at the Unix time at. The
// time 0 becomes 1, which is also in the past, because a stored deadline of 0 means "never". Cluster version 1 stores
// the 0 unchanged.
func (tx *Tx) askedDeadline(at Millis) Millis {
	if tx.since(fieldsExpireAtZero) {
		return max(at, 1)
	}
	return at
}

// fieldsArg reads "FIELDS numfields field [field ...]", which must be all of args. badCount is
// the command's error text for a numfields that is not a positive number.
func fieldsArg(args [][]byte, badCount string) ([][]byte, error) {
	if len(args) == 0 || !is(args[0], "FIELDS") {
		return nil, NewError("ERR", "Mandatory argument FIELDS is missing or not at the right position")
	}
	n := int64(0)
	if len(args) > 1 {
		n, _ = ParseInt(args[1])
	}
	switch {
	case n < 1:
		return nil, NewError("ERR", badCount)
	case n != int64(len(args)-2):
		return nil, NewError("ERR", "The `numfields` parameter must match the number of arguments")
	}
	return args[2:], nil
}

const badFieldCount = "Number of fields must be a positive integer"

// fieldReplies returns an array reply with one integer for each field name, computed by answer.
func fieldReplies(names [][]byte, answer func(name []byte) int) Reply {
	var b Builder
	b.Array(len(names))
	for _, name := range names {
		b.Int(int64(answer(name)))
	}
	return b.Reply()
}

func noFields(names [][]byte) Reply {
	return fieldReplies(names, func([]byte) int { return noSuchField })
}

// parseHexpire parses the optional condition (NX, XX, GT or LT) and the field names of an HEXPIRE command line.
func parseHexpire(args [][]byte) (o expireOptions, names [][]byte, err error) {
	for _, condition := range []struct {
		word string
		flag *bool
	}{{"NX", &o.nx}, {"XX", &o.xx}, {"GT", &o.gt}, {"LT", &o.lt}} {
		if is(args[3], condition.word) {
			*condition.flag = true
			names, err = fieldsArg(args[4:], "Parameter `numFields` should be greater than 0")
			return o, names, err
		}
	}
	names, err = fieldsArg(args[3:], "Parameter `numFields` should be greater than 0")
	return o, names, err
}

// hexpireCommand returns the handler of HEXPIRE or a similar command. name is the command's name for errors, unit is
// the unit of its time argument in milliseconds, and absolute means that the argument is a Unix time.
func hexpireCommand(name string, unit Millis, absolute bool) Handler {
	return func(tx *Tx, args [][]byte) (Reply, error) {
		_, ok, err := get[*hash](tx, args[1])
		if err != nil {
			return nil, err // as in Redis, WRONGTYPE takes precedence over errors in the arguments
		}
		base := tx.Now()
		if absolute {
			base = 0
		}
		deadline, err := fieldDeadlineArg(args[2], unit, base, name)
		if err != nil {
			return nil, err
		}
		o, names, err := parseHexpire(args)
		if err != nil {
			return nil, err
		}
		if !ok {
			return noFields(names), nil
		}
		h, _, _ := edit[*hash](tx, args[1])
		var c fieldChanges
		reply := fieldReplies(names, func(name []byte) int {
			f, ok := h.liveField(tx, name)
			switch {
			case !ok:
				return noSuchField
			case !o.allow(f.deadline, deadline):
				return fieldUnchanged
			}
			return c.setDeadline(tx, h, name, f.value, tx.askedDeadline(deadline))
		})
		c.finish(tx, args[1], h, "hexpire")
		return reply, nil
	}
}

// fieldChanges counts the fields whose deadline a command has changed, and those it has
// deleted.
type fieldChanges struct{ changed, deleted int }

// setDeadline sets the deadline of an existing field, where 0 means never, or deletes the field if the deadline has
// passed. It counts the change, and returns the result code fieldChanged or fieldHasExpired.
func (c *fieldChanges) setDeadline(tx *Tx, h *hash, name, value []byte, deadline Millis) int {
	if deadline != 0 && deadline <= tx.horizon() {
		h.removeField(tx, name)
		c.deleted++
		return fieldHasExpired
	}
	tx.chargeSearch(h.shape())
	h.set(hashField{name, append([]byte(nil), value...), deadline})
	c.changed++
	return fieldChanged
}

// finish completes a command that changed field deadlines, and calls hash.finish. It emits the keyspace event "hdel" if
// a field was deleted, and otherwise the given event if a deadline changed.
func (c *fieldChanges) finish(tx *Tx, key []byte, h *hash, event string) {
	switch {
	case c.deleted > 0:
		tx.changed(hashEvent, "hdel", key)
	case c.changed > 0:
		tx.changed(hashEvent, event, key)
	}
	h.finish(tx, key)
}

// httlCommand returns the handler of HTTL or a similar command. unit is the unit of the reply in milliseconds. The
// reply has each field's time left, or its Unix expiry time if absolute is set.
func httlCommand(unit Millis, absolute bool) Handler {
	return func(tx *Tx, args [][]byte) (Reply, error) {
		h, _, err := get[*hash](tx, args[1])
		if err != nil {
			return nil, err
		}
		base := tx.Now()
		if absolute {
			base = 0
		}
		return expiringFields(tx, h, args[2:], func(_, _ []byte, deadline Millis) int {
			return int((deadline - base + unit - 1) / unit)
		})
	}
}

func hpersistCommand(tx *Tx, args [][]byte) (Reply, error) {
	h, ok, err := edit[*hash](tx, args[1])
	if err != nil {
		return nil, err
	}
	var c fieldChanges
	reply, err := expiringFields(tx, h, args[2:], func(name, value []byte, _ Millis) int {
		return c.setDeadline(tx, h, name, value, 0)
	})
	if ok && err == nil {
		c.finish(tx, args[1], h, "hpersist")
	}
	return reply, err
}

// expiringFields parses "FIELDS n field ..." and replies with one integer per field: the result of visit if the field
// has a deadline, and otherwise noSuchField or fieldHasNoDeadline. h is nil if the key does not exist.
func expiringFields(tx *Tx, h *hash, args [][]byte, visit func(name, value []byte, deadline Millis) int) (Reply, error) {
	names, err := fieldsArg(args, badFieldCount)
	switch {
	case err != nil:
		return nil, err
	case h == nil:
		return noFields(names), nil
	}
	return fieldReplies(names, func(name []byte) int {
		f, ok := h.liveField(tx, name)
		switch {
		case !ok:
			return noSuchField
		case f.deadline == 0:
			return fieldHasNoDeadline
		}
		return visit(name, f.value, f.deadline)
	}), nil
}
