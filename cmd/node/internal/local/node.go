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

	"holdfast/cmd/node/internal/retry"
	"holdfast/internal/infotext"
)

func newNode(s settings, i int) *process {
	name := fmt.Sprint("n", i)
	listen, web, bus := s.address(i), s.address(httpOffset+i), s.address(busOffset+i)
	p := &process{settings: s, number: i, name: name, title: fmt.Sprint("node ", i)}
	p.env = []string{"HOLDFAST_REQUIREPASS=" + s.password, "HOLDFAST_EMPTY_REQUIREPASS=true"}
	p.args = append([]string{
		"--id", name, "--dir", s.dir + "/" + name, "--listen", listen, "--http", web, "--bus", bus,
		"--join", s.addresses(busOffset), "--bootstrap-expect", strconv.Itoa(nodeCount), "--secret-file", s.dir + "/secret",
	}, strings.Fields(s.flags)...)
	if strings.Contains(strings.ToLower(s.flags), "s3://") || strings.Contains(s.flags, "--config") {
		p.env = append(p.env, inherited(forS3)...)
	}
	p.isOwn = func(commandLine string) bool {
		_, rest, _ := strings.Cut(commandLine, " --id "+name+" --dir ")
		dir, _, _ := strings.Cut(rest, "/"+name+" --listen ")
		return isSameFile(dir, s.dir)
	}
	return p
}

func isSameFile(a, b string) bool {
	first, errFirst := os.Stat(a)
	second, errSecond := os.Stat(b)
	return errFirst == nil && errSecond == nil && os.SameFile(first, second)
}

// answerTimeout bounds one request to a local process. It is short, because a frozen node accepts connections but never
// answers.
const answerTimeout = 2 * time.Second

var errNoAnswer = errors.New("no answer")

// get requests an HTTP path from the node, and returns the response body. If the status is not 200, the body is
// returned as the error.
func (p *process) get(path string) (string, error) {
	request, err := http.NewRequest(http.MethodGet, "http://"+p.address(httpOffset+p.number)+path, nil)
	if err != nil {
		return "", err
	}
	if p.password != "" {
		request.SetBasicAuth("default", p.password)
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
	if response.StatusCode == http.StatusUnauthorized {
		return "", retry.Final(fmt.Errorf("%s (check HOLDFAST_REQUIREPASS)", strings.TrimSpace(string(body))))
	}
	if response.StatusCode != http.StatusOK {
		return "", errors.New(strings.TrimSpace(string(body)))
	}
	return string(body), nil
}

func (p *process) ready() error {
	_, err := p.get("/readyz")
	if !p.isRunning() {
		return p.reportExit()
	}
	if err != nil {
		return fmt.Errorf("%s is not ready: %w", p.title, err)
	}
	return nil
}

// startNode starts one node and waits until it answers HTTP requests. It does not wait for readiness, which a node
// cannot reach without a majority.
func (p *process) startNode() error {
	if err := start(p); err != nil {
		return err
	}
	return p.poll(func() error {
		if err := p.ready(); retry.IsFinal(err) || errors.Is(err, errNoAnswer) {
			return err
		}
		return nil
	})
}

// status returns the name:value fields of the node's HTTP route /status.
func (p *process) status() (map[string]string, error) {
	text, err := p.get("/status")
	return infotext.Fields(text), err
}
