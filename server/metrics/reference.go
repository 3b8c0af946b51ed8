package metrics

import (
	"time"

	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/figures"
	"github.com/kalamdb/kalamdb-go/core/histogram"
)

// Metric describes a metric as Prometheus sees it.
type Metric struct {
	Name   string   // with its prefix and suffix
	Type   string   // "counter", "gauge" or "histogram"
	Labels []string // their names
	Help   string
}

// Section is a group of related metrics in the reference.
type Section struct {
	Title   string
	Note    string // in Markdown; may be empty
	Metrics []Metric
}

// The metrics that are neither a figure nor a spread.
var (
	buildInfo = Metric{prefix + "build_info", "gauge", []string{"version", "revision"},
		"Always 1, with the server's version and revision as labels."}
	alarm = Metric{prefix + "alarm", "gauge", []string{"storage", "code"},
		"1 for each active alarm that needs an operator's attention."}
)

// Reference returns all of KalamDB's own metrics that a server can serve.
func Reference() []Section {
	server := Section{
		Title: "Server", Note: "These are not in `system.stats`.", Metrics: []Metric{buildInfo, alarm},
	}
	for _, f := range append(Clients{}.Figures(), Certificate("", time.Time{}, time.Time{})...) {
		server.addFigure(f)
	}
	for _, f := range (MySQL{}).Figures() {
		server.addFigure(f)
	}
	server.addSpread(RequestDuration("", 0, histogram.Counts{}))
	all := []Section{server}
	for _, from := range figures.Reference() {
		s := Section{Title: from.Title, Note: from.Note}
		for _, f := range from.Figures {
			s.addFigure(engine.Figure(f))
		}
		for _, h := range from.Spreads {
			s.addSpread(h)
		}
		all = append(all, s)
	}
	return all
}

func (s *Section) addFigure(f engine.Figure) {
	m, _ := ofFigure(&f)
	s.Metrics = append(s.Metrics, m)
}

func (s *Section) addSpread(h engine.Spread) {
	m, _ := ofSpread(&h)
	s.Metrics = append(s.Metrics, m)
}

// ofFigure returns the metric of a figure, and the values of its labels.
func ofFigure(n *engine.Figure) (m Metric, values []string) {
	m = Metric{Name: prefix + n.Name, Type: "gauge", Help: n.Help}
	if n.Counter {
		m.Name, m.Type = m.Name+"_total", "counter"
	}
	if n.Label.Name != "" {
		m.Labels, values = append(m.Labels, n.Label.Name), append(values, n.Label.Value)
	}
	if n.Storage != "" {
		m.Labels, values = append(m.Labels, "storage"), append(values, n.Storage)
	}
	return m, values
}

// ofSpread returns the metric of a spread, and the values of its labels.
func ofSpread(s *engine.Spread) (m Metric, values []string) {
	m = Metric{Name: prefix + s.Name + "_seconds", Type: "histogram", Help: s.Help}
	for _, l := range s.Labels {
		m.Labels, values = append(m.Labels, l.Name), append(values, l.Value)
	}
	return m, values
}
