// Package metrics serves the engine's metrics in Prometheus format. It keeps no numbers of its own:
// each answer is made from what the engine says then.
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
	build := metric(buildInfo.desc(), prometheus.GaugeValue, 1, version, revision)
	all := &collector{build, source, append([]Counts{source}, others...)}
	registry.MustRegister(all, collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return promhttp.HandlerFor(registry,
		promhttp.HandlerOpts{ErrorHandling: promhttp.HTTPErrorOnError})
}

// collector collects the figures of a source.
type collector struct {
	build  prometheus.Metric
	source Source
	counts []Counts // that of the source among them
}

// Describe implements prometheus.Collector. Storages come and go, so it promises
// nothing, which the library allows.
func (f *collector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (f *collector) Collect(out chan<- prometheus.Metric) {
	out <- f.build
	for _, c := range f.counts {
		for _, n := range c.Figures() {
			out <- figure(&n)
		}
		for _, s := range c.Spreads() {
			out <- spread(&s)
		}
	}
	for _, a := range f.source.Alarms() {
		out <- metric(alarm.desc(), prometheus.GaugeValue, 1, string(a.Storage), string(a.Code))
	}
}

func (m Metric) desc() *prometheus.Desc { return prometheus.NewDesc(m.Name, m.Help, m.Labels, nil) }

func figure(n *engine.Figure) prometheus.Metric {
	m, values := ofFigure(n)
	kind := prometheus.GaugeValue
	if n.Counter {
		kind = prometheus.CounterValue
	}
	return metric(m.desc(), kind, float64(n.Value), values...)
}

// spread returns a histogram, whose buckets have what is in those before them, too.
func spread(s *engine.Spread) prometheus.Metric {
	about, values := ofSpread(s)
	d := about.desc()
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
