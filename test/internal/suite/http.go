package suite

import (
	"fmt"
	"io"
	"net/http"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// AgentHTTP returns an address for --http of a cluster's first agent, among the ports that the cluster has reserved.
func AgentHTTP(c *harness.Cluster) string { return fmt.Sprintf("127.0.0.1:%d", c.Base+1009) }

// Fetch returns the body at a URL, which may have a user and a password, and an error unless it comes with this status.
func Fetch(url string, status int) (string, error) {
	client := http.Client{Timeout: wait.Timeout, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get(url)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != status {
		err = fmt.Errorf("%s: got %s, want %d: %.300s", url, response.Status, status, body)
	}
	return string(body), err
}
