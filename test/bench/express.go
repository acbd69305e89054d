package main

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/test/kit/harness"
)

// expressLoad is examples/express-login, unchanged, over HTTP. Each client is a logged-in browser on a keep-alive connection,
// and each of its requests reads and saves its session.
var expressLoad = load{command: "EXPRESS", clients: 20, pipeline: 1}

// websitePreset has the options of POLICY PRESET that the application's README gives.
var websitePreset = []string{"PREFIX", "login:", "PATH", "user"}

// website is one process of the application, with its own store.
type website struct {
	process  *harness.Node
	browsers []*browser
}

// website returns the application that uses the store at an address. It starts on first use.
func (s *servers) website(store string) (*website, error) {
	if w := s.websites[store]; w != nil {
		return w, nil
	}
	w, err := s.startWebsite(store)
	if err != nil {
		return nil, err
	}
	for range expressLoad.clients {
		b, err := logIn(w.process.Addr)
		if err != nil {
			return nil, err
		}
		w.browsers = append(w.browsers, b)
	}
	return w, nil
}

func (s *servers) startWebsite(store string) (*website, error) {
	const script = "examples/express-login/app.js"
	dir, err := os.MkdirTemp(s.dir, "website-")
	if err != nil {
		return nil, err
	}
	// Without the flag, V8 shrinks the heap of a process that waits for its turn, which then runs slower for many seconds.
	w := &website{process: harness.NewProcess(script, "", dir, "node", "--no-memory-reducer", filepath.Join(harness.Root(), script))}
	w.process.Env = []string{"PORT=0", "REDIS_URL=redis://" + store, "NODE_ENV="} // production would want HTTPS
	s.websites[store] = w
	err = w.process.Start()
	if err != nil {
		return nil, err
	}
	return w, w.waitListening()
}

func (w *website) waitListening() error {
	listening := regexp.MustCompile(`http://(\S+) keeps`)
	for deadline := time.Now().Add(2 * time.Minute); w.process.Running() && time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		if match := listening.FindStringSubmatch(w.process.Log()); match != nil {
			w.process.Addr = match[1]
			return nil
		}
	}
	return fmt.Errorf("%s does not start (run in the repository, after scripts/deps bench):\n%s", w.process, w.process.Log())
}

// visit shares a number of requests among the browsers.
func (w *website) visit(requests int) (sample, error) {
	var left atomic.Int64
	left.Store(int64(requests))
	took, errs := make([][]time.Duration, len(w.browsers)), make([]error, len(w.browsers))
	var running sync.WaitGroup
	begun := time.Now()
	for i, b := range w.browsers {
		running.Go(func() { took[i], errs[i] = b.browse(w.process.Addr, &left) })
	}
	running.Wait()
	if err := errors.Join(errs...); err != nil {
		return sample{}, err
	}
	return sampleOf(slices.Concat(took...), time.Since(begun)), nil
}

type browser struct {
	cookie string
	visits int
}

func logIn(addr string) (*browser, error) {
	client := http.Client{Timeout: time.Minute, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	response, err := client.PostForm("http://"+addr+"/login", map[string][]string{"user": {"ada"}, "password": {"lovelace"}})
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	cookies := response.Cookies()
	if _, err := io.Copy(io.Discard, response.Body); err != nil || len(cookies) != 1 {
		return nil, errors.Join(err, fmt.Errorf("log in: %s with %d cookies", response.Status, len(cookies)))
	}
	return &browser{cookie: cookies[0].Name + "=" + cookies[0].Value}, nil
}

// browse requests the home page while requests are left, and checks that the session has counted each. It avoids http.Client,
// whose own CPU time would dilute the differences between stores.
func (b *browser) browse(addr string, left *atomic.Int64) (took []time.Duration, err error) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	in := bufio.NewReader(conn)
	request := fmt.Appendf(nil, "GET / HTTP/1.1\r\nHost: %s\r\nCookie: %s\r\n\r\n", addr, b.cookie)
	for left.Add(-1) >= 0 {
		begun := time.Now()
		conn.SetDeadline(begun.Add(time.Minute))
		if _, err := conn.Write(request); err != nil {
			return nil, err
		}
		response, err := http.ReadResponse(in, nil)
		if err != nil {
			return nil, err
		}
		page, err := io.ReadAll(response.Body)
		if err != nil {
			return nil, err
		}
		if b.visits++; !bytes.Contains(page, fmt.Appendf(nil, ">%d<", b.visits)) {
			return nil, fmt.Errorf("visit %d: %s: %s", b.visits, response.Status, page)
		}
		took = append(took, time.Since(begun))
	}
	return took, nil
}
