package main

import (
	"bytes"
	"encoding/json"
	"net/http"
	"path/filepath"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// nodeClient is a client of node-redis in zones_node.mjs. One process has those of all zones and stores, so that all run equally
// warm code.
type nodeClient struct {
	process *harness.Node
	route   route
}

func (w *world) openNodeClient(r route) (zoneClient, error) {
	const script = "zones_node.mjs"
	if w.websites[script] == nil {
		_, err := w.startWebsite(script, filepath.Join("test", "bench", script))
		if err != nil {
			return nil, err
		}
	}
	return nodeClient{w.websites[script].process, r}, nil
}

func (c nodeClient) offer(_ zoneTrial, arrivals []arrival) (waits []float64, err error) {
	run, err := json.Marshal(map[string]any{"zone": c.route.zone, "addr": c.route.addr, "ttl": sessionTTL.Seconds(), "arrivals": arrivals})
	if err != nil {
		return nil, err
	}
	client := http.Client{Timeout: arrivals[len(arrivals)-1].After + wait.Patience}
	answer, err := bodyOf(client.Post("http://"+c.process.Addr, "application/json", bytes.NewReader(run)))
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(answer, &waits)
	return waits, err
}

// close leaves the connection to end with the process.
func (nodeClient) close() {}
