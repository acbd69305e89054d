package bugreport

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
)

// safeLabels are the metric labels whose values are node ids, ACL users or words of the program.
var safeLabels = allow(`cause db goversion kind le level member node peer quantile route use user version`)

func (c *Collector) writeMetrics(w io.Writer) error {
	request, err := http.NewRequest(http.MethodGet, "/metrics", nil)
	if err != nil {
		return err
	}
	response := recorder{header: http.Header{}, status: http.StatusOK}
	c.Metrics.ServeHTTP(&response, request)
	if response.status != http.StatusOK {
		return fmt.Errorf("HTTP status %d", response.status)
	}
	_, err = io.WriteString(w, redactMetrics(response.String()))
	return err
}

// label matches one label of a sample in Prometheus's text format, and captures its name.
var label = regexp.MustCompile(`(\w+)="(?:\\.|[^"\\])*"`)

// redactMetrics withholds the values of all labels but safeLabels.
func redactMetrics(text string) string {
	return label.ReplaceAllStringFunc(text, func(pair string) string {
		name, _, _ := strings.Cut(pair, "=")
		if safeLabels[name] {
			return pair
		}
		return name + `="` + withheld + `"`
	})
}

// recorder is an http.ResponseWriter that keeps the response in memory.
type recorder struct {
	bytes.Buffer
	header http.Header
	status int
}

func (r *recorder) Header() http.Header    { return r.header }
func (r *recorder) WriteHeader(status int) { r.status = status }
