// Package metrics tells the figures of the engine in the form that Prometheus
// reads. It keeps no numbers of its own: each answer is made from what the engine
// says then.
package metrics

import (
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/histogram"
	"github.com/kalamdb/kalamdb-go/core/storage"
)

// Source is what the metrics are made from. core/engine.Engine is one.
type Source interface {
	Counts
	Alarms() []storage.Alarm
}

// Counts are figures, and how long things took.
type Counts interface {
	Figures() []engine.Figure
	Spreads() []engine.Spread
}

// prefix begins the names of our metrics.
const prefix = "kalamdb_"

// Handler returns what answers GET with the metrics: of the source, and of others beside it.
func Handler(source Source, version, revision string, others ...Counts) http.Handler {
	registry := prometheus.NewRegistry()
	build := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: prefix + "build_info", Help: "Always 1. The labels give the server's version and revision.",
		ConstLabels: prometheus.Labels{"version": version, "revision": revision},
	})
	build.Set(1)
	all := &figures{source, append([]Counts{source}, others...)}
	registry.MustRegister(build, all, collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return promhttp.HandlerFor(registry,
		promhttp.HandlerOpts{ErrorHandling: promhttp.HTTPErrorOnError})
}

// figures collects the figures of a source.
type figures struct {
	source Source
	counts []Counts // that of the source among them
}

// Describe implements prometheus.Collector. Storages come and go, so it promises
// nothing, which the library allows.
func (f *figures) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (f *figures) Collect(out chan<- prometheus.Metric) {
	for _, c := range f.counts {
		for _, n := range c.Figures() {
			out <- figure(&n)
		}
		for _, s := range c.Spreads() {
			out <- spread(&s)
		}
	}
	alarm := prometheus.NewDesc(prefix+"alarm",
		"1 for each active alarm that needs an operator's attention.",
		[]string{"storage", "code"}, nil)
	for _, a := range f.source.Alarms() {
		out <- metric(alarm, prometheus.GaugeValue, 1, string(a.Storage), string(a.Code))
	}
}

func figure(n *engine.Figure) prometheus.Metric {
	name, kind := prefix+n.Name, prometheus.GaugeValue
	if n.Counter {
		name, kind = name+"_total", prometheus.CounterValue
	}
	var labels, values []string
	if n.Label.Name != "" {
		labels, values = split([]engine.Label{n.Label})
	}
	if n.Storage != "" {
		labels, values = append(labels, "storage"), append(values, n.Storage)
	}
	help := "Server statistic from system.stats. Unit: " + n.Unit + "."
	return metric(prometheus.NewDesc(name, help, labels, nil), kind, float64(n.Value), values...)
}

func split(all []engine.Label) (names, values []string) {
	for _, l := range all {
		names, values = append(names, l.Name), append(values, l.Value)
	}
	return names, values
}

// spread returns a histogram, whose buckets have what is in those before them, too.
func spread(s *engine.Spread) prometheus.Metric {
	names, values := split(s.Labels)
	d := prometheus.NewDesc(prefix+s.Name+"_seconds", "Duration in seconds.", names, nil)
	buckets, sum := make(map[float64]uint64, len(histogram.Bounds)), uint64(0)
	for i, bound := range histogram.Bounds {
		sum += uint64(s.Buckets[i])
		buckets[bound.Seconds()] = sum
	}
	m, err := prometheus.NewConstHistogram(d, uint64(s.Total()), s.Sum.Seconds(), buckets, values...)
	if err != nil {
		return prometheus.NewInvalidMetric(d, err)
	}
	return m
}

// metric returns a metric, or one that has the answer fail.
func metric(d *prometheus.Desc, kind prometheus.ValueType, v float64, labels ...string,
) prometheus.Metric {
	m, err := prometheus.NewConstMetric(d, kind, v, labels...)
	if err != nil {
		return prometheus.NewInvalidMetric(d, err)
	}
	return m
}
