package main

import (
	"fmt"
	"io"
	"net/http"
	"time"
)

// openConsole polls a node as the console's busiest view does, that of sessions, until stop is called. stop returns the first
// failure.
func openConsole(addr string) (stop func() error) {
	stopped, result := make(chan struct{}), make(chan error)
	go func() {
		var err error
		for i, tick := 0, time.Tick(500*time.Millisecond); ; i++ {
			if err == nil {
				err = fetch("http://" + addr + "/api/v1/cluster")
			}
			if err == nil && i%4 == 0 {
				err = fetch("http://" + addr + "/api/v1/sessions")
			}
			select {
			case <-tick:
			case <-stopped:
				result <- err
				return
			}
		}
	}()
	return func() error {
		close(stopped)
		return <-result
	}
}

func fetch(url string) error {
	response, err := (&http.Client{Timeout: time.Minute}).Get(url)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("GET %s: %s: %s", url, response.Status, body)
	}
	return err
}
