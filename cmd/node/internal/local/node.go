package local

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"holdfast/internal/infotext"
)

// node is a process that also answers on an HTTP port.
type node struct {
	*process
	number int
}

func newNode(s settings, i int) node {
	name := fmt.Sprint("n", i)
	listen, web, bus := s.address(i), s.address(httpOffset+i), s.address(busOffset+i)
	p := &process{settings: s, name: name, title: fmt.Sprint("node ", i), listens: []string{listen, web, bus}}
	p.args = append([]string{
		"--id", name, "--dir", s.dir + "/" + name, "--listen", listen, "--http", web, "--bus", bus,
		"--join", s.addresses(busOffset), "--bootstrap-expect", strconv.Itoa(nodeCount), "--secret-file", s.dir + "/secret",
	}, s.flags...)
	p.isOwn = func(commandLine string) bool {
		_, rest, _ := strings.Cut(commandLine, " --id "+name+" --dir ")
		dir, _, _ := strings.Cut(rest, "/"+name+" --listen ")
		return isSameFile(dir, s.dir)
	}
	return node{p, i}
}

func isSameFile(a, b string) bool {
	first, errFirst := os.Stat(a)
	second, errSecond := os.Stat(b)
	return errFirst == nil && errSecond == nil && os.SameFile(first, second)
}

// answerTimeout is short, because a frozen node accepts connections and sends nothing.
const answerTimeout = 2 * time.Second

var errNoAnswer = errors.New("no answer")

// get returns the node's answer, as an error unless its status is 200.
func (n node) get(path string) (string, error) {
	request, err := http.NewRequest(http.MethodGet, "http://"+n.address(httpOffset+n.number)+path, nil)
	if err != nil {
		return "", err
	}
	if n.password != "" {
		request.SetBasicAuth("default", n.password)
	}
	client := http.Client{Timeout: answerTimeout}
	response, err := client.Do(request)
	if err != nil {
		return "", errNoAnswer
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return "", errNoAnswer
	}
	if response.StatusCode != http.StatusOK {
		return "", errors.New(strings.TrimSpace(string(body)))
	}
	return string(body), nil
}

func (n node) ready() error {
	_, err := n.get("/readyz")
	if !n.isRunning() {
		return n.lastWords()
	}
	if err != nil {
		return fmt.Errorf("%s is not ready: %w", n.title, err)
	}
	return nil
}

// status returns the fields of /status.
func (n node) status() (map[string]string, error) {
	text, err := n.get("/status")
	return infotext.Fields(text), err
}
