package drill

import (
	"bufio"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// server has a keyspace with GET, SET, INCR, TTL and DEL. A test can switch on faults.
type server struct {
	mu     sync.Mutex
	data   map[string]string
	broken func(s *server, args []string) (reply string, handled bool)
}

// listen serves clients until the test ends, and returns the address.
func (s *server) listen(t *testing.T) string {
	l, err := harness.Listen(s.serve)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l.Addr().String()
}

func (s *server) serve(conn net.Conn) {
	in := bufio.NewReader(conn)
	for {
		var count int
		if _, err := fmt.Fscanf(in, "*%d\r\n", &count); err != nil {
			return
		}
		args := make([]string, count)
		for i := range args {
			var size int
			if _, err := fmt.Fscanf(in, "$%d\r\n", &size); err != nil {
				return
			}
			fmt.Fscanf(in, "%s\r\n", &args[i])
		}
		fmt.Fprintf(conn, "%s\r\n", s.run(args))
	}
}

func (s *server) run(args []string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.broken != nil {
		if reply, handled := s.broken(s, args); handled {
			return reply
		}
	}
	switch args[0] {
	case "SET":
		s.data[args[1]] = args[2]
		return "+OK"
	case "INCR":
		n, _ := strconv.Atoi(s.data[args[1]])
		s.data[args[1]] = strconv.Itoa(n + 1)
		return ":" + s.data[args[1]]
	case "TTL":
		return ":3600"
	case "DEL":
		for _, key := range args[1:] {
			delete(s.data, key)
		}
		return fmt.Sprint(":", len(args)-1)
	}
	value, ok := s.data[args[1]]
	if !ok {
		return "$-1"
	}
	return fmt.Sprintf("$%d\r\n%s", len(value), value)
}

// Each broken guarantee is built into a server, and has to be found there.
func TestFindings(t *testing.T) {
	times := func(count int, command string, fault func(s *server, args []string) string) func(*server, []string) (string, bool) {
		seen := 0
		return func(s *server, args []string) (string, bool) {
			if !strings.HasPrefix(strings.Join(args, " "), command) {
				return "", false
			}
			if seen++; seen < 50 || seen >= 50+count {
				return "", false
			}
			return fault(s, args), true
		}
	}
	once := func(command string, fault func(s *server, args []string) string) func(*server, []string) (string, bool) {
		return times(1, command, fault)
	}
	tests := []struct {
		name   string
		broken func(*server, []string) (string, bool)
		found  func(Findings) int
	}{
		{"nothing", nil, func(f Findings) int { return 1 - f.Errors - f.Lost - f.Duplicated - f.Stale }},
		{"an error", once("SET", func(*server, []string) string { return "-READONLY no" }), func(f Findings) int { return f.Errors }},
		{"a lost increment", once("INCR", func(s *server, args []string) string {
			n, _ := strconv.Atoi(s.data[args[1]])
			return fmt.Sprint(":", n+1)
		}), func(f Findings) int { return f.Lost }},
		{"an increment applied twice", once("INCR", func(s *server, args []string) string {
			n, _ := strconv.Atoi(s.data[args[1]])
			s.data[args[1]] = strconv.Itoa(n + 2)
			return fmt.Sprint(":", n+2)
		}), func(f Findings) int { return f.Duplicated }},
		// One of the counters may not have been acknowledged yet.
		{"a stale read", times(20, "GET count", func(*server, []string) string { return "$1\r\n0" }), func(f Findings) int { return f.Stale }},
		{"a lost key", once("SET left", func(*server, []string) string { return "+OK" }), func(f Findings) int { return f.Lost }},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := &server{data: map[string]string{}, broken: test.broken}
			addr := s.listen(t)
			load := Start([]string{addr}, Options{Clients: 4, Dial: Dialer{}.Dial})
			// The fault is in one of fifty keys that are left behind. This is enough to meet it.
			wait.Until(t, "enough writes", func() bool { return load.Findings().Writes >= 1500 })
			load.Stop()
			findings, err := load.Verify(addr)
			if err != nil {
				t.Fatal(err)
			}
			if findings.Writes < 1500 || test.found(findings) == 0 {
				t.Fatalf("not found: %v", findings)
			}
			if err := load.Clear(addr); err != nil || len(s.data) > 0 {
				t.Errorf("%d keys are there after Clear, %v", len(s.data), err)
			}
		})
	}
}

// A paused node gets questions. If it answers them from its old state, that is found. If it has
// the new state, nothing is found.
func TestReadProbes(t *testing.T) {
	for _, stale := range []bool{false, true} {
		s := &server{data: map[string]string{}}
		addrs := []string{s.listen(t), s.listen(t)}
		load := Start(addrs, Options{Clients: 2, Dial: Dialer{}.Dial})
		questions, err := load.Prepare(addrs[0], 10)
		if err != nil {
			t.Fatal(err)
		}
		defer questions.Close()
		if err := load.Served(30 * time.Second); err != nil { // then no counter is 0
			t.Fatal(err)
		}
		load.Stop()
		if stale {
			s.broken = func(s *server, args []string) (string, bool) { return "$1\r\n0", args[0] == "GET" }
		}
		if err := questions.Send(); err != nil {
			t.Fatal(err)
		}
		if err := questions.Receive(); err != nil {
			t.Fatal(err)
		}
		if findings := load.Findings(); (findings.Stale > 0) != stale {
			t.Errorf("stale %v: %v", stale, findings)
		}
	}
}

func TestPauses(t *testing.T) {
	var p Pauses
	for i := 20; i >= 1; i-- {
		p = append(p, time.Duration(i)*time.Millisecond)
	}
	if got := p.String(); got != "n=20 p50=10.0 p99=20.0 max=20.0 ms" {
		t.Error(got)
	}
}

// A wait that begins shortly before the end of a measurement is measured to its end.
func TestMeasureToTheEnd(t *testing.T) { synctest.Test(t, testMeasureToTheEnd) }

func testMeasureToTheEnd(t *testing.T) {
	s := &server{data: map[string]string{}}
	var from time.Time
	s.broken = func(s *server, args []string) (string, bool) {
		if !from.IsZero() && time.Now().After(from) {
			from = time.Time{}
			time.Sleep(300 * time.Millisecond)
		}
		return "", false
	}
	load := Start([]string{"in memory"}, Options{Clients: 1, Interval: time.Millisecond, Dial: func(string) (Conn, error) {
		near, far := net.Pipe()
		go s.serve(far)
		return harness.NewConn(near), nil
	}})
	defer load.Stop()
	pause, err := load.Measure(200*time.Millisecond, func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		from = time.Now().Add(150 * time.Millisecond)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if pause != 300*time.Millisecond {
		t.Errorf("a pause of 300 ms that began 50 ms before the end is %v", pause)
	}
}
