package httpapi

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/doctor"
	"github.com/kalamdb/kalamdb-go/server/caller"
	"github.com/kalamdb/kalamdb-go/server/reply"
)

const pathDoctor = "/v1/api/doctor"

// doctorResponse is the response to GET pathDoctor.
type doctorResponse struct {
	Findings []doctorFinding `json:"findings"`
	Fine     []string        `json:"fine"`
}

type doctorFinding struct {
	Urgency string `json:"urgency"`
	About   string `json:"about"`
	Problem string `json:"problem"`
	Advice  string `json:"advice"`
	SQL     string `json:"sql,omitempty"`
}

// doctor runs the checks of kalam doctor on this node, with the caller's rights.
func (a *API) doctor(x *exchange) error {
	if err := x.operator(); err != nil {
		return err
	}
	id, err := x.Callers.Identify(x.r)
	if err != nil {
		return err
	}
	if err := x.begin(); err != nil {
		return err
	}
	server := &doctor.Server{
		Now: time.Now(), Faults: x.faults(),
		Query: func(ctx context.Context, sql string) ([][]string, error) {
			return x.queryText(ctx, id, sql)
		},
	}
	if server.Metrics, err = x.sumMetrics(); err != nil {
		return err
	}
	if x.Alarms != nil {
		for _, alarm := range x.Alarms() {
			server.Alarms = append(server.Alarms,
				wire.Alarm{Code: string(alarm.Code), Message: alarm.Message})
		}
	}
	if x.Certificate != nil {
		server.Certificate = x.Certificate()
	}
	report, err := doctor.Examine(x.r.Context(), server)
	if err != nil {
		return fault.Wrap(fault.Cancelled, err, "the checks were cancelled")
	}
	response := doctorResponse{Findings: []doctorFinding{}, Fine: append([]string{}, report.Fine...)}
	for _, f := range report.Findings {
		response.Findings = append(response.Findings,
			doctorFinding{f.Urgency.String(), f.About, f.What, f.Do, f.SQL})
	}
	a.sent(x.r, reply.JSON(x.w, http.StatusOK, response, a.took(x.start)))
	return nil
}

// queryText returns the rows of a SELECT as text, with "" for NULL.
func (x *exchange) queryText(ctx context.Context, id session.Identity, sql string) (
	rows [][]string, err error,
) {
	req := engine.Request{SQL: sql, Remote: caller.Address(x.Callers.Client(x.r))}
	err = x.Engine.Execute(ctx, id, req, func(res *engine.Result) error {
		for {
			values, err := res.Rows.Next(ctx)
			if errors.Is(err, io.EOF) {
				return nil
			}
			if err != nil {
				return err
			}
			row := make([]string, len(values))
			for i, v := range values {
				if !v.IsNull() {
					row[i] = v.Text()
				}
			}
			rows = append(rows, row)
		}
	})
	return rows, err
}

// sumMetrics returns the sum of each metric's series, or nil if metrics are disabled.
func (x *exchange) sumMetrics() (map[string]float64, error) {
	if x.Metrics == nil {
		return nil, nil
	}
	req, err := http.NewRequestWithContext(x.r.Context(), http.MethodGet, wire.PathMetrics, nil)
	if err != nil {
		return nil, err
	}
	response := &bufferedResponse{header: http.Header{}, status: http.StatusOK}
	x.Metrics.ServeHTTP(response, req)
	if response.status != http.StatusOK {
		return nil, fault.New(fault.Internal, "collect the metrics: %s", response.String())
	}
	return doctor.SumMetrics(response.String()), nil
}

// bufferedResponse is an http.ResponseWriter that keeps the response in memory.
type bufferedResponse struct {
	bytes.Buffer
	header http.Header
	status int
}

// Header implements http.ResponseWriter.
func (b *bufferedResponse) Header() http.Header { return b.header }

// WriteHeader implements http.ResponseWriter.
func (b *bufferedResponse) WriteHeader(status int) { b.status = status }
