// Command weeklater runs a server whose database clock is a week ahead. It takes its settings from
// the environment. The client's tests use it to retry writes whose request ids have expired.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/kalamdb/kalamdb-go/server/app"
	"github.com/kalamdb/kalamdb-go/server/config"
)

const week = 7 * 24 * time.Hour

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "weeklater:", err)
		os.Exit(1)
	}
}

func run() error {
	loaded, err := config.Load(config.Input{Environ: os.Environ()})
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	return app.Run(ctx, app.Options{
		Config: loaded, Build: app.Build{}.WithDefaults(), Stderr: os.Stderr,
		Now: func() time.Time { return time.Now().Add(week) },
	})
}
