package fsm

import (
	"bytes"
	"fmt"
	"slices"

	"holdfast/fsm/internal/endings"
	"holdfast/fsm/internal/pieces"
	"holdfast/fsm/session"
)

// restoreArgs holds the parsed arguments of SESSION RESTORE.
type restoreArgs struct {
	key, content []byte
	deadline     Millis
	past         session.Past
	began        int64 // the login according to the record; 0 without a record
	undo         undoneEndings

	dump, replace, dryRun bool
}

// firstRestoreOption is the index of the first argument of SESSION RESTORE that may be an option.
const firstRestoreOption = 6

var errSessionRecord = NewError("ERR", "the record is not one that holdfast import backup has made")

func isRestoreDryRun(args [][]byte) bool {
	return len(args) > firstRestoreOption && is(args[len(args)-1], "DRYRUN")
}

func (tx *Tx) parseSessionRestore(args [][]byte) (r restoreArgs, err error) {
	r = restoreArgs{key: args[2], content: args[4], dryRun: isRestoreDryRun(args)}
	options := args[firstRestoreOption:]
	if r.dryRun {
		options = options[:len(options)-1]
	}
	for ; len(options) > 0; options = options[1:] {
		switch option := options[0]; {
		case is(option, "UNDO") && len(options) > undoArguments && tx.since(guardedImports):
			r.undo, err = parseUndo(options[1:])
			if err != nil {
				return r, err
			}
			options = options[undoArguments:]
		case is(option, "DUMP"):
			r.dump = true
		case is(option, "REPLACE"):
			r.replace = true
		default:
			return r, ErrSyntax
		}
	}
	deadline, err := intArg(args[3])
	if err != nil || deadline < 0 {
		return r, NewError("ERR", "the deadline is neither a Unix time in milliseconds nor 0")
	}
	r.deadline = Millis(deadline)
	r.past = session.Past{Record: session.Record{Began: int64(tx.now), Adopted: true}, Seen: int64(tx.now)}
	if len(args[5]) > 0 && (!r.past.Decode(args[5]) || r.past.Limit != session.NoLimit && deadline == 0) {
		return r, errSessionRecord
	}
	if len(args[5]) > 0 {
		r.began = r.past.Began
	}
	return r, nil
}

const undoArguments = 3

func parseUndo(args [][]byte) (undoneEndings, error) {
	var numbers [undoArguments]int64
	for i := range numbers {
		n, err := intArg(args[i])
		if err != nil || n < 0 {
			return undoneEndings{}, ErrSyntax
		}
		numbers[i] = n
	}
	return undoneEndings{numbers[0], numbers[1], uint64(numbers[2])}, nil
}

func sessionRestoreVersion(args [][]byte) Version {
	if slices.ContainsFunc(args[firstRestoreOption:], func(option []byte) bool { return is(option, "UNDO") }) {
		return guardedImports
	}
	return 0
}

// sessionRestoreCommand handles SESSION RESTORE, which stores a key from a backup. That counts as neither a login nor a
// use, so the session keeps its login time and last use. The reply is OK, EXISTS, EXPIRED, ENDED, or FENCED or
// BLOCKED followed by a time at which the fence or block will have ended. With DRYRUN the command is a read, and gives the same
// reply.
func sessionRestoreCommand(tx *Tx, args [][]byte) (Reply, error) {
	if !tx.since(restoredSessions) { // CheckRequest checks the cluster version only for writes, and a DRYRUN is a read
		return nil, errNeedsVersion("session|restore", restoredSessions, tx.m.version)
	}
	r, err := tx.parseSessionRestore(args)
	if err != nil {
		return nil, err
	}
	if tx.existsIn(tx.db, r.key) && !r.replace {
		return Status("EXISTS"), nil
	}
	var v value = &str{b: pieces.Append(nil, r.content)}
	if r.dump {
		v, err = tx.loadPayload(r.content)
		if err != nil {
			return nil, err
		}
	}
	if r.deadline != 0 && r.deadline <= tx.now || !tx.reapRestored(v) {
		return Status("EXPIRED"), nil
	}
	if !r.dryRun && tx.m.sessions.on {
		defer tx.m.sessions.endCommand()
		tx.trackSession(tx.db, r.key, 0)
	}
	k := tx.restoredKey(&r, v)
	if refusal := tx.refuseRestore(k, &r); refusal != nil {
		return refusal, nil
	}
	if !r.dryRun {
		tx.storeRestored(k, Millis(r.past.Seen))
	}
	return OK, nil
}

// restoredKey describes the write that would restore a key, with the index record and the deadline that the current
// session rules give it. It stores nothing.
func (tx *Tx) restoredKey(r *restoreArgs, v value) *sessionKey {
	m, now := tx.m, int64(tx.now)
	k := &sessionKey{db: tx.db, key: r.key, hash: hashOf(r.key), rule: m.ruleOf(view(r.key)), was: tx.peek(tx.db, r.key)}
	k.now = slot{hash: k.hash, object: newObject(r.key, v), deadline: r.deadline}
	if k.rule == nil {
		return k
	}
	k.identify()
	if !k.was.missing() {
		k.old, k.indexed = m.dbs[k.db].sessions.Get(k.id)
	}
	k.found = findUser(tx.scanner(), k.rule, &k.now)
	tx.charge(sessionWork + k.found.Work/scanShare)
	k.next = r.past.Record
	k.next.ID = k.id
	k.next.Began = min(k.next.Began, now)
	m.reindexRecord(&k.next, k.rule, k.found, now)
	if tx.since(VersionDescent) {
		k.found.User = bytes.Clone(k.found.User)
		tx.traceDescent(k, nil, changesKey|loadsKey)
	}
	k.now.deadline = Millis(k.rule.AdoptedDeadline(&k.next, int64(r.deadline), now))
	return k
}

// refuseRestore returns the reply for a session that must not be restored, or nil if it may be. The reply is EXPIRED if
// the session's deadline under the current session limits has passed, ENDED if the history says that it has ended on
// purpose, FENCED if a fence drops the write, and BLOCKED if the session's user is blocked.
func (tx *Tx) refuseRestore(k *sessionKey, r *restoreArgs) Reply {
	if k.rule == nil {
		return nil
	}
	if k.now.deadline != 0 && k.now.deadline <= tx.now {
		return Status("EXPIRED")
	}
	revives, undoes := tx.revives(importedSession{k, r.began, r.undo})
	if revives {
		return Status("ENDED")
	}
	drops := tx.drops
	if r.dryRun {
		drops = tx.wouldDrop
	}
	isUnknown := func(f session.Fence) bool { return f.Since > r.undo.token }
	passesFences := r.undo.token != 0 && !tx.m.isBlocked(k) && !slices.ContainsFunc(tx.m.fencesOf(k.db, k.id), isUnknown)
	if passesFences || !drops(k, changesKey|loadsKey) {
		if undoes && !r.dryRun {
			tx.m.record(tx.ending(endings.Undone).entry(k.db, k.rule, k.next))
		}
		return nil
	}
	if k.cause == session.Blocked {
		return Status(fmt.Sprint("BLOCKED ", tx.now+maxBlock))
	}
	var until int64
	for _, f := range tx.m.fencesOf(k.db, k.id) {
		until = max(until, f.Until)
	}
	return Status(fmt.Sprint("FENCED ", Millis(until)-tx.m.setBack))
}

// storeRestored performs the write that restoredKey has described. seen is the session's last use.
func (tx *Tx) storeRestored(k *sessionKey, seen Millis) {
	m, d := tx.m, tx.m.dbs[k.db]
	tx.del(k.key)
	tx.putObject(k.db, k.now.object, k.now.deadline)
	tx.changed(genericEvent, "restore", k.key)
	if k.rule == nil {
		return
	}
	k.now = d.keys.get(k.hash, k.key)
	k.now.used = max(1, m.steady(min(seen, tx.now)).seconds())
	k.now.uses = initialUses
	d.setUse(&k.now, m.epoch)
	k.carried = true // a restored session does not count as a login
	if tx.followValue(k, changesKey|loadsKey) {
		k.rule.NoteUse(&k.next, int64(k.now.used)*1000)
		d.sessions.Put(k.next, m.rollback.add)
	}
}
