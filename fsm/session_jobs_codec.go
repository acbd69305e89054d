package fsm

import (
	"bytes"

	"holdfast/fsm/session"
	"holdfast/fsm/wire"
)

const jobsAux = "holdfast-session-jobs"

// jobsPart is the element of the package-level table named parts that snapshots and restores sessionJobs.
var jobsPart = part{
	aux: jobsAux,
	freeze: func(s *state) frozenPart {
		data := s.jobs.encode()
		return oneField(s.jobs.lastID != 0, func() []byte { return data })
	},
	decode: func(r *restorer, _ string, data []byte) (err error) {
		r.jobs, err = decodeSessionJobs(data)
		return err
	},
	adopt: func(to *Machine, from *state) { to.jobs = from.jobs },
}

// encode serializes the jobs:
//
//	last id | count | { job } | count | { id | owner | reply } | { position | stage | author }
//	job: id | user | group | handle | count | { kept handle } | count | { argument } | ACL user | checking | before |
//	     walks | found | ended
//
// The list of stages leaves out the jobs with stageV7.
func (all *sessionJobs) encode() []byte {
	var e wire.Encoder
	e.Uint(all.lastID)
	e.Uint(uint64(len(all.running)))
	for _, j := range all.running {
		j.encode(&e)
	}
	e.Uint(uint64(len(all.results)))
	for _, r := range all.results {
		e.Uint(r.id)
		e.String(r.owner)
		e.Bytes(r.reply)
	}
	for i, j := range all.running {
		if j.stage != stageV7 {
			e.Uint(uint64(i))
			e.Byte(byte(j.stage))
			e.String(j.author)
		}
	}
	return e.Buf
}

func (j *sessionJob) encode(e *wire.Encoder) {
	for _, n := range []uint64{j.id, j.user[0], j.user[1], uint64(j.cursor.Group), uint64(j.cursor.Handle)} {
		e.Uint(n)
	}
	e.Uint(uint64(len(j.kept)))
	for _, handle := range j.kept {
		e.Uint(uint64(handle))
	}
	e.Uint(uint64(len(j.args)))
	for _, arg := range j.args {
		e.Bytes(arg)
	}
	client := ""
	if j.client != nil {
		client = j.client.String()
	}
	e.String(client)
	e.Bool(j.checking)
	e.Uint(uint64(j.before))
	e.Uint(j.walks)
	e.Bool(j.found)
	e.Uint(j.ended)
}

func decodeSessionJobs(data []byte) (all sessionJobs, err error) {
	d := wire.Decoder{Buf: data}
	all.lastID = d.Uint()
	for range d.Count() {
		all.running = append(all.running, decodeSessionJob(&d))
	}
	for range d.Count() {
		all.results = append(all.results, jobResult{d.Uint(), d.String(), bytes.Clone(d.Bytes())})
	}
	for d.Left() > 0 && d.Err == nil {
		if i, stage := d.Uint(), revokeStage(d.Byte()); i < uint64(len(all.running)) && stage <= stageInForce {
			all.running[i].stage, all.running[i].author = stage, d.String()
		} else {
			d.Fail()
		}
	}
	return all, d.Err
}

func decodeSessionJob(d *wire.Decoder) *sessionJob {
	j := &sessionJob{id: d.Uint(), user: session.User{d.Uint(), d.Uint()}}
	j.cursor = session.Position{Group: session.Group(d.Uint()), Handle: session.Handle(d.Uint())}
	for range d.Count() {
		j.kept = append(j.kept, session.Handle(d.Uint()))
	}
	for range d.Count() {
		j.args = append(j.args, bytes.Clone(d.Bytes()))
	}
	if len(j.args) == 1 {
		d.Fail() // a command line has at least the names of the command and its subcommand
	}
	if client := d.String(); client != "" {
		var err error
		j.client, err = ParseUser(client)
		if err != nil {
			d.Fail()
		}
	}
	j.checking, j.before, j.walks, j.found, j.ended = d.Bool(), int64(d.Uint()), d.Uint(), d.Bool(), d.Uint()
	return j
}
