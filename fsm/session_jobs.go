package fsm

import (
	"bytes"
	"slices"
	"strconv"

	"holdfast/fsm/session"
)

// sessionJobs holds the jobs that end more sessions than one log entry should: a large SESSION REVOKE or REVOKEALL, and
// the policy CAP for a user with very many sessions.
//
// All clients wait while an entry is applied, and ending a session takes microseconds. A job therefore walks the
// session index in steps, one in each reap entry, and the leader leaves time for clients between those entries: see
// Machine.HasBacklog. A connection allows a job by adding the option JOB 0 to the command (AllowJob). If the command
// starts one, its reply is the job's id, and the connection repeats the command as JOB id until that returns the
// command's real reply. The rules are:
//
//  1. Jobs are replicated state, and one request starts each. A job therefore runs once and to its end, through
//     failovers and snapshots, even if its client, agent or node is gone.
//  2. A command without the option JOB is atomic at any size. That covers transactions, scripts, and agents of earlier
//     releases. So is a command that has at most maxAtomicSessions records to visit.
//  3. A revoke ends all its sessions in one entry, and its job only removes their keys: see session_revoked.go. That is
//     its first entry, unless it has to wait: see Tx.mayBeginRevoke.
//  4. A revoke has the permissions that its client had at the start, and a refused one ends no session.
//  5. The jobs take turns, so a long one does not hold up the others. Jobs for the same user run in order.
//  6. The replies of the last maxJobs revokes are retained, so asking for one is safe to repeat.
//
// TestLargeRevokeIsAtomic and TestLargeCap guard these rules, and TestLargeRevokeThroughFailures in test/sim guards
// rule 1. See docs/internals/keyspace.md#large-jobs.
type sessionJobs struct {
	lastID  uint64
	running []*sessionJob // in the order of their next turns
	results []jobResult   // oldest first
}

// sessionJob is the progress of one job.
type sessionJob struct {
	id     uint64
	user   session.User // whose sessions the job walks; Nobody for SESSION REVOKEALL
	cursor session.Position

	kept []session.Handle // for the policy CAP: the sessions before the cursor that are within the limit so far

	args     [][]byte // the revoke's command line; nil for the policy CAP
	client   *User    // the revoke's Tx.user
	author   string   // the revoke's Tx.author; "" with stageV7
	stage    revokeStage
	checking bool   // the current walk only checks the client's permissions
	ended    uint64 // number of sessions ended so far

	revokeV7
}

// revokeStage is how far a revoke's job has come.
type revokeStage uint8

const (
	stageV7      revokeStage = iota // the revoke began before atomicRevokes: see revokeV7
	stageWaiting                    // the revoke has ended no session yet: see Tx.prepareRevoke
	stageInForce                    // the revoke has ended its sessions, and the job removes their keys
)

// jobResult is the reply to the revoke that has started the job with the given id.
type jobResult struct {
	id    uint64
	owner string // see sessionJob.owner
	reply Reply
}

const (
	maxAtomicSessions = 5000 // index records that a SESSION command may visit while other clients wait
	maxJobs           = 1024 // limit on the running revokes, on the running jobs for CAP, and on the retained replies
	// maxInForce is how many revokes of one user, or of all users, may be running for another to begin at once. Each
	// revoke in force adds to the cost of looking up the sessions that it might select.
	maxInForce = 8
)

var (
	errTooManyJobs = NewError("TRYAGAIN", "too many large revokes are running; the command did not run")
	errUnknownJob  = NewError("ERR", "the result of the job is no longer known")
)

// AllowJob returns the command line of a SESSION REVOKE or REVOKEALL with the option that lets it run as a job, which
// needs VersionSessionJobs. If it does, the reply is one for PollJob. ok is false if the line names a single session.
func AllowJob(args [][]byte) (_ [][]byte, ok bool) {
	if hasOption(args[2:], "HANDLE") {
		return args, false
	}
	return slices.Concat(args[:2], [][]byte{[]byte("JOB"), []byte("0")}, args[2:]), true
}

// PollJob takes the reply to a command line from AllowJob or PollJob. If the job is still running, it returns the line
// that asks for its result. Otherwise it returns nil, and the reply for the client.
func PollJob(args [][]byte, reply Reply) (poll [][]byte, final Reply) {
	if id, runs := bytes.CutPrefix(reply, []byte("+"+jobRuns)); runs {
		return [][]byte{args[0], args[1], []byte("JOB"), bytes.TrimSpace(id)}, nil
	}
	if text, failed := bytes.CutPrefix(reply, []byte("+"+jobFailed)); failed {
		return nil, append(Reply("-"), text...)
	}
	return nil, reply
}

// The prefixes of the status replies about a job. The error of a failed job is sent as a status, so that an error reply
// always means that the question itself has failed.
const (
	jobRuns   = "JOB "
	jobFailed = "FAILED "
)

// replyOf returns the reply for PollJob about the revoke with the given job id. If asker is not nil, that restricted ACL
// user learns only of its own jobs.
func (all *sessionJobs) replyOf(id uint64, asker *User) (Reply, error) {
	mayAsk := func(owner string) bool { return asker == nil || asker.Unrestricted() || asker.Name == owner }
	if slices.ContainsFunc(all.running, func(j *sessionJob) bool { return j.id == id && mayAsk(j.owner()) }) {
		return Status(jobRuns + strconv.FormatUint(id, 10)), nil
	}
	if i := slices.IndexFunc(all.results, func(r jobResult) bool { return r.id == id && mayAsk(r.owner) }); i >= 0 {
		return all.results[i].reply, nil
	}
	return nil, errUnknownJob
}

// start gives a job its id and queues it, unless maxJobs of its kind are running.
func (all *sessionJobs) start(j *sessionJob) bool {
	alike := 0
	for _, other := range all.running {
		if other.isCap() == j.isCap() {
			alike++
		}
	}
	if alike >= maxJobs {
		return false
	}
	all.lastID++
	j.id = all.lastID
	all.running = append(all.running, j)
	return true
}

// startCap starts a job that applies the policy CAP to a user, unless one is running for that user or there is no room.
func (all *sessionJobs) startCap(user session.User) bool {
	runs := slices.ContainsFunc(all.running, func(j *sessionJob) bool { return j.isCap() && j.user == user })
	return !runs && all.start(&sessionJob{user: user})
}

func (j *sessionJob) isCap() bool { return j.args == nil }

// owner returns the name of the restricted ACL user that has started the job, or "".
func (j *sessionJob) owner() string {
	if j.client == nil {
		return ""
	}
	return j.client.Name
}

// countOf returns the number of running jobs for a user.
func (all *sessionJobs) countOf(user session.User) (n int) {
	for _, j := range all.running {
		if j.user == user {
			n++
		}
	}
	return n
}

// countEnded adds n to the number of sessions that a revoke has ended.
func (all *sessionJobs) countEnded(id, n uint64, rollback *rollbackLog) {
	for _, j := range all.running {
		if j.id == id {
			j.ended += n
			rollback.add(func() { j.ended -= n })
		}
	}
}

// takeTurn returns the first running job that waits for no earlier job of its user, and moves it to the end.
func (all *sessionJobs) takeTurn() *sessionJob {
	oldest := map[session.User]uint64{}
	for _, j := range all.running {
		if id, ok := oldest[j.user]; !ok || j.id < id {
			oldest[j.user] = j.id
		}
	}
	i := slices.IndexFunc(all.running, func(j *sessionJob) bool { return j.id == oldest[j.user] })
	j := all.running[i]
	all.running = append(slices.Delete(all.running, i, i+1), j)
	return j
}

// stepJobs takes one step of the job whose turn it is.
func (m *Machine) stepJobs() {
	all := &m.jobs
	if len(all.running) == 0 {
		return
	}
	j := all.takeTurn()
	tx := Tx{m: m, now: m.clock, user: j.client, author: j.owner()}
	finish := func() { all.running = all.running[:len(all.running)-1] }
	if j.isCap() {
		if done := tx.stepCap(j); done {
			finish()
		}
		return
	}
	reply := tx.stepRevoke(j)
	if reply == nil {
		return
	}
	finish()
	if reply.IsError() {
		reply = append(Reply("+"+jobFailed), reply[1:]...)
	}
	all.results = append(all.results[max(0, len(all.results)+1-maxJobs):], jobResult{j.id, j.owner(), reply})
}

// finishJobs runs all jobs to their end.
func (m *Machine) finishJobs() {
	for len(m.jobs.running) > 0 {
		if m.passRuns() { // a revoke may be waiting for the pass
			m.stepPass()
		}
		m.stepJobs()
	}
}

// hasManySessions reports whether a walk over a user's sessions, or over all if user is Nobody, would visit more than
// maxAtomicSessions records.
func (m *Machine) hasManySessions(user session.User) bool {
	return m.countRecords(user, maxAtomicSessions) > maxAtomicSessions
}

// countRecords returns the sum of session.Index.Size over all databases.
func (m *Machine) countRecords(user session.User, limit int) (records int) {
	for _, d := range m.dbs {
		records += d.sessions.Size(user, limit)
	}
	return records
}

// walkSessions visits the index records of a user, or all records if user is Nobody, from a position on. It stops after
// about limit records of each database, and returns the position to continue at, or nil at the end. That position is
// shared by all databases, so that a SWAPDB between steps hides nothing. The next step may visit some records again.
func (tx *Tx) walkSessions(user session.User, from session.Position, limit int, visit func(db int, r session.Record)) (next *session.Position) {
	for db, d := range tx.m.dbs {
		visited := 0
		for at, r := range d.sessions.Walk(user, from) {
			if next != nil && !at.Before(*next) {
				break
			}
			visited++
			if visited > limit && from.Before(at) {
				next = new(at)
				break
			}
			visit(db, r)
		}
	}
	return next
}
