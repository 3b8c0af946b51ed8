package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/kalamdb/kalamdb-go/cli/bench"
	"github.com/kalamdb/kalamdb-go/cli/client"
)

// benchCommand returns the command that measures a server. started is set once its command line
// was understood.
func benchCommand(started *bool) *cobra.Command {
	var f flags
	var d time.Duration
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "measure how fast a server is on your hardware",
		Long: "Writes and reads rows in a new namespace, kalam_bench_*, and drops it afterwards,\n" +
			"even if you press Ctrl-C. It needs the role dba. It puts the server under full load,\n" +
			"so don't run it on one that is in use. If you run it on the server's machine, the two\n" +
			"share the CPUs, as they did for docs/reference/benchmarks.md.",
		Args:   cobra.NoArgs,
		PreRun: func(*cobra.Command, []string) { *started = true },
		RunE: func(cmd *cobra.Command, _ []string) error {
			if d <= 0 {
				return usageError{errors.New("--time must be greater than 0")}
			}
			// A closed pipe, as with "| head", must not end the process before it has cleaned up.
			ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGPIPE)
			defer stop()
			return f.bench(ctx, os.Stdout, d)
		},
	}
	f.addLogin(cmd)
	cmd.Flags().DurationVar(&d, "time", 3*time.Second, "how long each measurement runs")
	return cmd
}

func (f *flags) bench(ctx context.Context, out io.Writer, d time.Duration) error {
	c, err := f.client(ctx)
	if err != nil {
		return err
	}
	defer c.Close() // it has no subscriptions
	fmt.Fprintf(out, "%-40s%8s%12s%10s%10s\n", "", "clients", "per second", "p50", "p99")
	o := bench.Options{Time: d, New: func() (*client.Client, error) {
		return c.Acting("", nil) // shares the login, which is renewed during a long run
	}}
	return bench.Run(ctx, o, func(f bench.Figure) error {
		_, err := fmt.Fprintf(out, "%-40s%8d%12.0f%10s%10s\n", f.Name, f.Clients, f.PerSecond,
			f.P50.Round(10*time.Microsecond), f.P99.Round(10*time.Microsecond))
		return err
	})
}
