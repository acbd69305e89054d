package fsm

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"holdfast/test/kit/need"
)

// supplyJobs adds ARGV[2] jobs of ARGV[3] bytes to a list and to a sorted set, with the numbers from ARGV[1] on.
const supplyJobs = `EVAL|for i = ARGV[1], ARGV[1] + ARGV[2] - 1 do
	local job = '<' .. i .. '>' .. string.rep('x', ARGV[3])
	if i % 3 == 0 then redis.call('ZADD', 'ranked', i, job) else redis.call('RPUSH', 'jobs', job) end
end|0|`

// jobTakers are the ways to take jobs. Several commands are a transaction, and # stands for a blocked client's number.
var jobTakers = []string{
	"AWAIT|#|BLPOP|jobs|0", "AWAIT|#|BRPOP|other|jobs|0", "AWAIT|#|BLMPOP|0|1|jobs|LEFT|COUNT|4", "AWAIT|#|BZPOPMIN|ranked|0", "AWAIT|#|BZMPOP|0|1|ranked|MAX|COUNT|2",
	"LPOP|jobs", "RPOP|jobs|30", "LMPOP|1|jobs|LEFT|COUNT|2", "ZPOPMIN|ranked", "ZPOPMAX|ranked|5",
	"EVAL|local all = redis.call('LRANGE', 'jobs', 0, 2) redis.call('LTRIM', 'jobs', 3, -1) return all|0",
	"LRANGE|jobs|0|1;LTRIM|jobs|2|-1", "ZRANGE|ranked|0|0;ZREMRANGEBYRANK|ranked|0|0",
}

var jobNumber = regexp.MustCompile(`<\d+>`)

// jobSender is a node or agent whose first delivery of every reply may fail.
type jobSender struct {
	incarnation, next uint64
	unanswered        []numberedRequest
	blocked           map[uint64]string // the AWAIT of each client that has no answer yet, by its number
	unconfirmed       []uint64
}

// jobQueue applies the same entries to two machines, of which one is often restored from a snapshot.
type jobQueue struct {
	t        *testing.T
	dice     *rand.Rand
	m        *versioned
	twin     *Machine
	senders  []*jobSender
	clients  uint64
	supplied int
	taken    map[string]int
	refusals map[string]int // how often each sign of a lack of room was seen
}

func newJobQueue(t *testing.T, seed uint64, v Version) *jobQueue {
	q := &jobQueue{t: t, dice: rand.New(rand.NewPCG(seed, 0)), m: newVersioned(v), taken: map[string]int{}, refusals: map[string]int{}}
	q.m.do("CONFIG|SET|maxmemory|16777216;SETRANGE|long|700000|x")
	for range 6 {
		q.m.registerMany(1, AgentPrefix+strings.Repeat("u", q.dice.IntN(2))) // of two users
		q.senders = append(q.senders, &jobSender{incarnation: q.m.Index(), next: 1, blocked: map[uint64]string{}})
	}
	q.twin = restoredFrom(t, q.m.Machine)
	return q
}

func (s *jobSender) submit(line string) {
	r := Request{Multi: strings.Contains(line, ";")}
	for command := range strings.SplitSeq(line, ";") {
		r.Calls = append(r.Calls, requestOf(command).Calls...)
	}
	s.unanswered = append(s.unanswered, numberedRequest{seq: s.next, request: r})
	s.next++
}

func (s *jobSender) section() Section {
	section := Section{Incarnation: s.incarnation, LowWater: s.unanswered[0].seq - 1, Count: len(s.unanswered)}
	for _, r := range s.unanswered {
		section.Requests = AppendRequest(section.Requests, r.seq, r.request)
	}
	return section
}

// exchange applies one entry with the unanswered requests of the senders. Each of them gets its replies, and the answers
// for its blocked clients, with the given probability.
func (q *jobQueue) exchange(senders []*jobSender, arrives float64) {
	var sections []Section
	for _, s := range senders {
		if len(s.unanswered) > 0 {
			sections = append(sections, s.section())
		}
	}
	q.m.now += 10
	entry := Stamp(AppendEntry(nil, q.m.now, 1, sections), q.m.v)
	q.twin.Apply(q.twin.Index()+1, entry)
	results := q.m.Apply(q.m.Index()+1, entry)
	for _, s := range senders {
		if q.dice.Float64() < arrives {
			q.receive(s, results)
		}
	}
}

func (q *jobQueue) receive(s *jobSender, results []Result) {
	sent := s.unanswered
	s.unanswered = nil
	for _, result := range results {
		if result.Incarnation != s.incarnation {
			continue
		}
		r := sent[0]
		sent = sent[1:]
		args := r.request.Calls[0].Args
		switch {
		case result.Fate == FateDeferred:
			q.refusals[string(result.Reply)]++
			s.unanswered = append(s.unanswered, numberedRequest{seq: s.next, request: r.request})
			s.next++
		case !Waits(args):
			q.count(result.Reply)
		case string(result.Reply) != string(Waiting):
			number, _ := strconv.ParseUint(string(args[1]), 10, 64)
			q.unblock(s, number, result.Reply)
		}
	}
	for _, served := range q.m.Served() {
		if served.Origin == s.incarnation && string(served.Reply) != string(Dropped) && !s.isAsking(served.Number) {
			q.unblock(s, served.Number, served.Reply)
		}
	}
}

func (s *jobSender) isAsking(number uint64) bool {
	return slices.ContainsFunc(s.unanswered, func(r numberedRequest) bool {
		args := r.request.Calls[0].Args
		return Waits(args) && string(args[1]) == fmt.Sprint(number)
	})
}

func (q *jobQueue) unblock(s *jobSender, number uint64, reply Reply) {
	if _, blocked := s.blocked[number]; blocked {
		delete(s.blocked, number)
		s.unconfirmed = append(s.unconfirmed, number)
		q.count(reply)
	}
}

func (q *jobQueue) count(reply Reply) {
	for _, job := range jobNumber.FindAll(reply, -1) {
		q.taken[string(job)]++
	}
}

// catchUp makes a sender confirm what it has got, and its blocked clients ask again.
func (q *jobQueue) catchUp(s *jobSender) {
	if q.m.v >= VersionReceipts {
		s.unanswered = append(s.unanswered, numberedRequest{seq: s.next, request: Request{Calls: []Call{Receipt(s.unconfirmed)}}})
		s.next++
	}
	s.unconfirmed = nil
	for number := range q.clients + 1 {
		if line, blocked := s.blocked[number]; blocked && !s.isAsking(number) {
			s.submit(line)
		}
	}
}

func (q *jobQueue) take(s *jobSender, line string) {
	if strings.Contains(line, "#") {
		q.clients++
		line = strings.Replace(line, "#", fmt.Sprint(q.clients), 1)
		s.blocked[q.clients] = line
	}
	s.submit(line)
}

// do runs commands at both machines, as a sender that loses nothing.
func (q *jobQueue) do(line string) string {
	(&versioned{q.twin, q.m.v, q.m.now}).do(line)
	return q.m.do(line)
}

func (q *jobQueue) supply(count, bytes int) {
	if got := q.do(fmt.Sprint(supplyJobs, q.supplied, "|", count, "|", bytes)); got != "$-1" {
		q.t.Fatalf("supply %d jobs: %.100s", count, got)
	}
	q.supplied += count
	for _, served := range q.m.Served() { // the blocked clients miss these answers, and have to ask again
		if string(served.Reply) == string(Dropped) {
			q.refusals[string(Dropped)]++
		}
	}
}

// round makes workers wait, supplies a burst of jobs, and lets the workers take them while most replies get lost. It
// returns the most memory that the kept replies have taken.
func (q *jobQueue) round() (peak int) {
	bytes := 160_000 >> q.dice.IntN(1+q.dice.IntN(15))
	count := min(600, 6<<20/bytes)
	ways := jobTakers
	if q.dice.IntN(2) == 0 {
		ways = []string{jobTakers[q.dice.IntN(len(jobTakers))]}
	}
	arrive := func() {
		for _, s := range q.senders {
			for range q.dice.IntN(12) {
				q.take(s, ways[q.dice.IntN(len(ways))])
			}
			if q.dice.IntN(8) == 0 {
				s.submit("GET|long") // takes no job, but fills the entry and the dedup table
			}
		}
	}
	arrive()
	q.settle()
	q.supply(count, bytes)
	for range 8 {
		arrive()
		for _, s := range q.senders {
			if q.dice.IntN(4) == 0 {
				q.catchUp(s)
			}
		}
		q.exchange(q.senders, 0.3)
		peak = max(peak, q.m.popped.bytes()+q.m.waiters.served.bytes())
	}
	q.twin = restoredFrom(q.t, q.twin)
	q.settle()
	for _, s := range q.senders {
		q.catchUp(s)
	}
	q.settle()
	return peak
}

// settle runs entries until all requests are answered.
func (q *jobQueue) settle() {
	for entries := 0; slices.ContainsFunc(q.senders, func(s *jobSender) bool { return len(s.unanswered) > 0 }); entries++ {
		if entries > 1000 {
			q.t.Fatal("the senders make no progress")
		}
		q.exchange(q.senders, 1)
		for _, s := range q.senders {
			if len(s.unanswered) == 0 && entries%2 == 0 {
				q.catchUp(s)
			}
		}
	}
}

// lost takes the remaining jobs out of the keyspace, and returns how many of all jobs nobody has got, and how many twice.
func (q *jobQueue) lost() (lost, doubled int) {
	for _, line := range []string{"LPOP|jobs|3", "ZPOPMIN|ranked|3"} {
		for reply := q.do(line); jobNumber.MatchString(reply); reply = q.do(line) {
			q.count(Reply(reply))
		}
	}
	for _, times := range q.taken {
		doubled += times - 1
	}
	return q.supplied - len(q.taken), doubled
}

// However many large elements are taken at once, and however often their replies get lost, each reaches one worker. The
// replies that are kept for this have bounded memory, and a machine that was restored makes the same decisions.
func TestElementsAreNeverLost(t *testing.T) {
	t.Parallel()
	seed := need.Seed(t)
	q := newJobQueue(t, seed, LatestVersion)
	const longestReply = 30 * 165_000
	for round := range need.Count(20, 200) {
		if peak := q.round(); peak > q.m.maxReplies()+2*longestReply {
			t.Fatalf("seed %d, round %d: the kept replies take %d bytes", seed, round, peak)
		}
		if lost, doubled := q.lost(); lost != 0 || doubled != 0 {
			t.Fatalf("seed %d, round %d: %d jobs are lost, and %d were taken twice", seed, round, lost, doubled)
		}
		if fileOf(t, q.twin) != fileOf(t, q.m.Machine) {
			t.Fatalf("seed %d, round %d: the restored machine differs", seed, round)
		}
	}
	if q.refusals[string(NoRoom)] == 0 || q.refusals[string(Dropped)] == 0 {
		t.Errorf("seed %d: the room was never used up: %v", seed, q.refusals)
	}
}

// Senders that confirm nothing use up only their own room, which they get back after ReplyRetention.
func TestSilentSendersDelayOnlyThemselves(t *testing.T) {
	for _, line := range []string{"AWAIT|#|BLPOP|jobs|0", "LPOP|jobs"} {
		q := newJobQueue(t, 1, LatestVersion)
		silent, working := q.senders[:2], q.senders[2:3]
		for _, s := range q.senders[:3] {
			for range 100 {
				q.take(s, line)
			}
		}
		if line != "LPOP|jobs" {
			q.exchange(q.senders, 0)
		}
		q.supply(150, 30_000) // 100 of them are in the list
		q.exchange(silent, 0)
		q.senders = working
		q.exchange(working, 1)
		q.catchUp(working[0])
		q.settle()
		if left := q.do("LLEN|jobs"); left != ":0" || len(q.taken) < 60 {
			t.Errorf("%s: %s jobs are left, and the working sender has got %d", line, left, len(q.taken))
		}
		for range 3 {
			q.m.now += ReplyRetention / 3
			q.do("DEL|nothing")
		}
		if kept := q.m.popped.bytes() + q.m.waiters.served.bytes(); kept != 0 {
			t.Errorf("%s: %d bytes are kept after the retention", line, kept)
		}
	}
}

// A reply that exceeds all room is kept too. While nobody confirms it, others can still pop short elements.
func TestHugePoppedReply(t *testing.T) {
	q := newJobQueue(t, 1, LatestVersion)
	q.supply(90, 100_000)
	first, other := q.senders[0], q.senders[1]
	first.submit("LPOP|jobs|60")
	q.exchange(q.senders, 0)
	q.do("RPUSH|short|<1000>|<1001>")
	for _, line := range []string{"LPOP|short", "SET|session|v", "ZPOPMIN|ranked"} {
		other.submit(line)
	}
	q.exchange([]*jobSender{other}, 1)
	if q.taken["<1000>"] != 1 || len(other.unanswered) != 1 || q.do("ZCARD|ranked") != ":30" {
		t.Errorf("got %v, and %d requests wait", q.taken, len(other.unanswered))
	}
	q.settle()
	if len(q.taken) != 62 {
		t.Errorf("%d jobs have arrived, want 62", len(q.taken))
	}
}

// A pop behind other long replies waits for the next entry, and does not lose its own reply.
func TestPopInFullEntry(t *testing.T) {
	q := newJobQueue(t, 1, LatestVersion)
	q.supply(3, 10_000)
	for _, line := range []string{"GETEX|long", "GETEX|long", "GETEX|long", "LPOP|jobs"} {
		q.senders[0].submit(line)
	}
	q.settle()
	if lost, _ := q.lost(); lost != 0 {
		t.Error("the job is lost")
	}
}

// A pipeline whose reads overflow the dedup table still gets its short replies when it is resent.
func TestLongRepliesGiveWayFirst(t *testing.T) {
	q := newJobQueue(t, 1, LatestVersion)
	s := q.senders[0]
	s.submit("INCR|n")
	for range 8 {
		s.submit("GETEX|long")
		s.submit("GETEX|long")
		s.unanswered = slices.Delete(s.unanswered, 1, len(s.unanswered)-2)
		q.exchange(q.senders, 0)
	}
	entry := Stamp(AppendEntry(nil, q.m.now, 1, []Section{s.section()}), q.m.v)
	if got := q.m.Apply(q.m.Index()+1, entry)[0].Reply; string(got) != ":1\r\n" || q.m.dedup.bytes > 2*q.m.maxReplies() {
		t.Errorf("got %q, and the table has %d bytes", got, q.m.dedup.bytes)
	}
}

// leftAfterBurst returns how many of three large jobs stay in their list if nobody confirms an answer.
func leftAfterBurst(m *versioned) string {
	job := strings.Repeat("x", 400_000)
	m.do("CONFIG|SET|maxmemory|8388608;AWAIT|1|BLPOP|q|0;AWAIT|2|BLPOP|q|0;AWAIT|3|BLPOP|q|0")
	return m.do("RPUSH|q|" + job + "|" + job + "|" + job + ";LLEN|q")
}
