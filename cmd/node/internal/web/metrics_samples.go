package web

import (
	"net/http"
	"runtime"
	"strconv"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"holdfast/cluster/status"
	"holdfast/internal/routes"
	"holdfast/resp"
)

// collector is a prometheus.Collector that calls its collect function once for each scrape.
type collector struct {
	prefix  string
	collect func(samples)
}

// handler serves the collector's metrics, together with the standard Go and process metrics.
func (c collector) handler() http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(c, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return promhttp.HandlerFor(registry, promhttp.HandlerOpts{})
}

// Describe implements prometheus.Collector. It declares no metrics in advance, because members and databases come and
// go.
func (c collector) Describe(chan<- *prometheus.Desc) {}

func (c collector) Collect(ch chan<- prometheus.Metric) { c.collect(samples{c.prefix, ch}) }

// samples receives the metrics of one scrape. Its methods take labels as all the names, followed by all the values.
type samples struct {
	prefix string
	ch     chan<- prometheus.Metric
}

func (m samples) describe(name, help string, labels []string) (*prometheus.Desc, []string) {
	return prometheus.NewDesc(m.prefix+name, help, labels[:len(labels)/2], nil), labels[len(labels)/2:]
}

func (m samples) gauge(name, help string, value float64, labels ...string) {
	desc, values := m.describe(name, help, labels)
	m.ch <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, values...)
}

func (m samples) counter(name, help string, value float64, labels ...string) {
	desc, values := m.describe(name, help, labels)
	m.ch <- prometheus.MustNewConstMetric(desc, prometheus.CounterValue, value, values...)
}

func (m samples) histogram(name, help string, h status.Histogram, labels ...string) {
	buckets, sum := map[float64]uint64{}, uint64(0)
	for i, bound := range status.Bounds() {
		sum += uint64(h.Counts[i])
		buckets[bound.Seconds()] = sum
	}
	desc, values := m.describe(name, help, labels)
	m.ch <- prometheus.MustNewConstHistogram(desc, uint64(h.Count()), h.Sum.Seconds(), buckets, values...)
}

// server emits the metrics of the Redis server, which nodes and agents have in common.
func (m samples) server(s *resp.Server) {
	m.gauge("build_info", "Always 1; the labels give the release.", 1, "version", "goversion", s.Build(), runtime.Version())
	t, l := s.Traffic(), s.CommandLatency()
	m.gauge("connected_clients", "Open client connections.", float64(t.ConnectedClients))
	m.counter("connections_received_total", "Connections opened by clients.", float64(t.ConnectionsReceived))
	m.counter("connections_rejected_total", "Connections refused at maxclients.", float64(t.RejectedConnections))
	m.counter("commands_total", "Commands answered.", float64(l.All().Count()))
	m.counter("command_errors_total", "Commands that failed or were rejected.", float64(l.Errors))
	m.counter("local_touches_total", "Touches answered from the read before them, without asking the cluster.", float64(s.LocalTouches()))
	m.routes(s.Routes())
	m.users(s.LoadByUser())
	for kind, h := range map[string]status.Histogram{"read": l.Read, "write": l.Write, "other": l.Other} {
		m.histogram("command_duration_seconds", "Command latency, for the kinds read, write and other. Time spent blocked is excluded.", h, "kind", kind)
	}
}

// maxUsers bounds the series with the label user, because a cluster may have thousands of ACL users.
const maxUsers = 100

// users emits the load of the first maxUsers users.
func (m samples) users(loads []resp.UserLoad) {
	for _, l := range loads[:min(len(loads), maxUsers)] {
		name := labelValue(l.User)
		m.counter("user_commands_total", "Commands answered, for each of the 100 ACL users with the most load.", float64(l.Commands), "user", name)
		m.counter("user_input_bytes_total", "Bytes received from those users.", float64(l.InputBytes), "user", name)
		m.counter("user_output_bytes_total", "Bytes sent to those users.", float64(l.OutputBytes), "user", name)
	}
}

// labelValue returns an ACL user's name as the value of a label, which must be valid UTF-8. Any other name is quoted,
// and marked with a space, which no name contains, so that it differs from all others.
func labelValue(name string) string {
	if utf8.ValidString(name) {
		return name
	}
	return "bytes " + strconv.Quote(name)
}

func (m samples) routes(totals routes.Totals) {
	for route, t := range totals {
		m.counter("route_requests_total", "Requests answered on each route of the architecture page.", float64(t.Answered), "route", route.String())
		m.counter("route_turned_back_total", "Requests that tried a route and got no answer on it.", float64(t.TurnedBack), "route", route.String())
	}
}

func flag(set bool) float64 {
	if set {
		return 1
	}
	return 0
}
