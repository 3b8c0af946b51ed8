package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/shell"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/disk/diskhealth"
	"github.com/kalamdb/kalamdb-go/internal/doctor"
)

// doctorCommand returns the command that examines a server. started is set once its command line
// was understood.
func doctorCommand(started *bool) *cobra.Command {
	var f flags
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "check a running server and recommend fixes, most urgent first",
		Long: "Checks alarms, nodes, the disk, the certificate, backups, jobs, flows, clocks,\n" +
			"settings and slow statements, and lists what a stranger who signs up can read, write\n" +
			"and call. It changes nothing. It needs the role dba, or monitor for a partial report.\n" +
			"In a cluster, run it against every node, because each one only knows its own disk.\n" +
			"The exit code is 1 if something is urgent.",
		Example: "  kalam doctor\n  kalam doctor --url https://db1.example.com -u admin",
		Args:    cobra.NoArgs,
		PreRun:  func(*cobra.Command, []string) { *started = true },
		RunE: func(cmd *cobra.Command, _ []string) error {
			return f.examine(cmd.Context(), os.Stdout)
		},
	}
	f.addLogin(cmd)
	return cmd
}

func (f *flags) examine(ctx context.Context, out io.Writer) error {
	r := f.stalledDisk(ctx)
	if r == nil {
		var err error
		if r, err = f.report(ctx); err != nil {
			if r = f.stalledDisk(ctx); r == nil { // a stall is reported only after some seconds
				return err
			}
		}
	}
	for _, found := range r.Findings {
		fmt.Fprintf(out, "%-7s %s: %s\n        %s\n", found.Urgency, found.About,
			shell.Printable(found.What), found.Do)
		if found.SQL != "" {
			fmt.Fprintf(out, "          %s\n", shell.Printable(found.SQL))
		}
	}
	if len(r.Fine) > 0 {
		fmt.Fprintf(out, "fine    %s\n", strings.Join(r.Fine, ", "))
	}
	if len(r.Findings) > 0 && r.Findings[0].Urgency == doctor.Urgent {
		return reported{fault.New(fault.Internal, "kalam doctor found an urgent problem")}
	}
	return nil
}

// doctorPatience is how long the server may take for one answer.
const doctorPatience = 30 * time.Second

// stalledDisk returns a report if the server says that its disk hangs. It does not log in, which
// would wait for that disk. After an error it returns nil, and report meets the same error.
func (f *flags) stalledDisk(ctx context.Context) *doctor.Report {
	home, err := openHome()
	if err != nil || f.settle(home) != nil {
		return nil
	}
	transport, err := f.doctorTransport()
	if err != nil {
		return nil
	}
	defer transport.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(ctx, stallPatience)
	defer cancel()
	url := strings.TrimSuffix(f.url, "/") + wire.PathLive
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil
	}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return nil
	}
	defer resp.Body.Close() // it was only read
	var health struct {
		Alarms      []wire.Alarm `json:"alarms"`
		DiskStalled bool         `json:"disk_stalled"`
	}
	if json.NewDecoder(resp.Body).Decode(&health) != nil || !health.DiskStalled {
		return nil
	}
	for _, a := range health.Alarms {
		if a.Code == diskhealth.AlarmStalled {
			return doctor.StalledDisk(a.Message)
		}
	}
	return doctor.StalledDisk("")
}

// stallPatience is how long stalledDisk waits. Its request does no work on the server.
const stallPatience = 5 * time.Second

func (f *flags) doctorTransport() (*http.Transport, error) {
	roots, err := authorities(f.ca)
	if err != nil {
		return nil, usageError{err}
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.TLSClientConfig = &tls.Config{RootCAs: roots}
	return transport, nil
}

// report logs in and runs the checks.
func (f *flags) report(ctx context.Context) (*doctor.Report, error) {
	login, err := f.client(ctx)
	var invalid x509.CertificateInvalidError
	if errors.As(err, &invalid) && time.Now().After(invalid.Cert.NotAfter) {
		return &doctor.Report{Findings: doctor.Expiry(invalid.Cert, time.Now())}, nil
	}
	if err != nil {
		return nil, err
	}
	defer login.Close() // it has no subscriptions
	// A failure is something to report, not to wait out.
	c, err := login.Acting("", func(o *client.Options) {
		o.MaxAttempts, o.RequestTimeout = 1, doctorPatience
	})
	if err != nil {
		return nil, err
	}
	defer c.Close() // likewise
	me, err := c.Login(ctx)
	if err != nil {
		return nil, err
	}
	if me.Role != ident.RoleDBA && me.Role != ident.RoleMonitor {
		// Others see only their own jobs and flows, and no alarms: all would seem fine.
		return nil, fault.New(fault.PermissionDenied,
			"kalam doctor needs the role dba or monitor, but you have the role %s", me.Role)
	}
	s, err := f.patient(ctx, c)
	if err != nil {
		return nil, err
	}
	return doctor.Examine(ctx, s)
}

// patient asks a server how it is.
func (f *flags) patient(ctx context.Context, c *client.Client) (*doctor.Server, error) {
	s := &doctor.Server{Query: func(ctx context.Context, sql string) ([][]string, error) {
		res, err := c.Query(ctx, sql)
		if err != nil {
			return nil, err
		}
		rows := make([][]string, len(res.Rows))
		for i, r := range res.Rows {
			for col := range r.Len() {
				rows[i] = append(rows[i], r.Text(col))
			}
		}
		return rows, nil
	}}
	transport, err := f.doctorTransport()
	if err != nil {
		return nil, err
	}
	token, err := c.AccessToken(ctx, "")
	if err != nil {
		return nil, err
	}
	defer transport.CloseIdleConnections()
	get := func(path string, read func(*http.Response) error) error {
		ctx, cancel := context.WithTimeout(ctx, doctorPatience)
		defer cancel()
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.URL()+path, nil)
		if err != nil {
			return err
		}
		if token != "" {
			req.Header.Set("Authorization", "Bearer "+token)
		}
		resp, err := transport.RoundTrip(req)
		if err != nil {
			return fault.Wrap(fault.ForwardFailed, err, "request %s%s", c.URL(), path)
		}
		defer resp.Body.Close() // it was only read
		return read(resp)
	}
	began := time.Now()
	err = get(wire.PathHealth, func(resp *http.Response) error {
		s.Now = time.Now()
		if date, err := http.ParseTime(resp.Header.Get("Date")); err == nil {
			s.Clock = date.Sub(began.Add(s.Now.Sub(began) / 2)) // to a second
		}
		if resp.TLS != nil {
			s.Certificate = resp.TLS.PeerCertificates[0]
		}
		var h wire.HealthResponse
		err := json.NewDecoder(resp.Body).Decode(&h)
		s.Alarms = h.Alarms
		return err
	})
	if err != nil {
		return nil, err
	}
	err = get(wire.PathCluster, func(resp *http.Response) error {
		if resp.StatusCode != http.StatusOK { // a single server
			return nil
		}
		return json.NewDecoder(resp.Body).Decode(&s.Faults)
	})
	if err != nil {
		return nil, err
	}
	return s, get(wire.PathMetrics, func(resp *http.Response) error {
		if resp.StatusCode != http.StatusOK {
			return nil
		}
		text, err := io.ReadAll(resp.Body)
		s.Metrics = doctor.SumMetrics(string(text))
		return err
	})
}
