package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/bench/results"
	"github.com/kalamdb/kalamdb-go/tests/tools/mariadb"
)

// sysbenchRows is the size of sysbench's table. It fits in the default caches of both servers.
const sysbenchRows = 100_000

// sysbenchRounds is how often each load runs. The median leaves out a round in which a server
// warms up, or KalamDB flushes the new table to the cold tier.
const sysbenchRounds = 5

var sysbenchResult = regexp.MustCompile(
	`(?s)transactions: +([1-9]\d*) +\(([\d.]+) per sec.*ignored errors: +(\d+)`)

// A sysbenchTarget is a server on this host whose database sbtest is used by root.
type sysbenchTarget struct {
	prefix, name string // of its figures, and for their conditions
	port, pid    int
}

// sysbench measures sysbench's OLTP loads over the MySQL protocol, on KalamDB and on MariaDB.
// Both have their default settings, which sync every commit, and are reached over TCP.
func (b *bench) sysbench(ctx context.Context) (err error) {
	if _, err := exec.LookPath("sysbench"); err != nil {
		return fmt.Errorf("install sysbench first: %w", err)
	}
	ours := sysbenchTarget{name: "KalamDB"}
	theirs := sysbenchTarget{prefix: "mariadb_", name: "MariaDB"}
	if ours.port, err = blackbox.FreePort(); err != nil {
		return err
	}
	s, err := b.launch(ctx, "KALAMDB_MYSQL_ENABLED=true",
		"KALAMDB_MYSQL_PORT="+strconv.Itoa(ours.port))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	_, err = s.root().SQL(ctx, "CREATE NAMESPACE sbtest WITH (compatibility = 'mysql')")
	if err != nil {
		return err
	}

	if theirs.port, err = blackbox.FreePort(); err != nil {
		return err
	}
	peer, err := mariadb.Start(ctx, nil, mariadb.ListenOn(theirs.port))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, peer.Close()) }()
	db, err := peer.Open("")
	if err != nil {
		return err
	}
	_, err = db.ExecContext(ctx, "CREATE DATABASE sbtest CHARACTER SET utf8mb4")
	if err := errors.Join(err, db.Close()); err != nil {
		return err
	}
	ours.pid, theirs.pid = s.PID(), peer.PID()
	return b.compareSysbench(ctx, ours, theirs)
}

// compareSysbench runs each load on the targets in turn, so that they meet the same noise.
func (b *bench) compareSysbench(ctx context.Context, targets ...sysbenchTarget) error {
	for _, t := range targets {
		if _, err := t.run(ctx, "oltp_read_write", "prepare"); err != nil {
			return err
		}
	}
	for _, load := range []string{"oltp_point_select", "oltp_read_write"} {
		for _, clients := range []int{1, 16} {
			if !b.loads.MatchString(load) && !b.loads.MatchString(results.Key(load, clients)) {
				continue
			}
			if err := b.measureSysbench(ctx, targets, load, clients); err != nil {
				return err
			}
		}
	}
	return nil
}

func (b *bench) measureSysbench(
	ctx context.Context, targets []sysbenchTarget, load string, clients int,
) error {
	seconds := max(1, int(b.duration.Seconds())) // sysbench takes no fractions
	measured := make([]sysbenchSamples, len(targets))
	for range sysbenchRounds {
		for i, t := range targets {
			if err := t.measure(ctx, load, clients, seconds, &measured[i]); err != nil {
				return err
			}
		}
	}
	for i, t := range targets {
		m := &measured[i]
		slices.Sort(m.rates)
		slices.Sort(m.micros)
		f := Figure{
			Name: t.prefix + load, Value: m.rates[sysbenchRounds/2], Unit: "transactions/s",
			Clients: clients, Durability: "sync",
			Conditions: fmt.Sprintf("sysbench on %s over TCP, %d rows, median of %d rounds of %d s, "+
				"from %.0f to %.0f; %d transactions retried", t.name, sysbenchRows, sysbenchRounds,
				seconds, m.rates[0], m.rates[sysbenchRounds-1], m.retried),
		}
		if err := b.report(f); err != nil {
			return err
		}
		f.Name, f.Value, f.Unit = f.Name+"_cpu", m.micros[sysbenchRounds/2], "µs"
		f.Conditions = "CPU time of " + t.name + " for a transaction in these rounds, including logins"
		if f.Value == 0 { // the system does not report it
			continue
		}
		if err := b.report(f); err != nil {
			return err
		}
	}
	return nil
}

// sysbenchSamples has the results of the rounds of one load on one target.
type sysbenchSamples struct {
	rates   []float64
	micros  []float64 // of the server's CPU time for each transaction
	retried int
}

// measure runs one round, and adds its results to samples.
func (t sysbenchTarget) measure(
	ctx context.Context, load string, clients, seconds int, samples *sysbenchSamples,
) error {
	before, err := cpuOf(t.pid)
	if err != nil {
		return err
	}
	out, err := t.run(ctx, load, "--threads="+strconv.Itoa(clients),
		"--time="+strconv.Itoa(seconds), "run")
	if err != nil {
		return err
	}
	after, err := cpuOf(t.pid)
	if err != nil {
		return err
	}
	result := sysbenchResult.FindStringSubmatch(out)
	if result == nil {
		return fmt.Errorf("sysbench printed no result: %s", out)
	}
	var count, rate float64
	var retried int
	if _, err := fmt.Sscan(strings.Join(result[1:], " "), &count, &rate, &retried); err != nil {
		return err
	}
	samples.rates = append(samples.rates, rate)
	samples.micros = append(samples.micros, float64(after.since(before).server.Microseconds())/count)
	samples.retried += retried
	return nil
}

// run runs sysbench and returns its output.
func (t sysbenchTarget) run(ctx context.Context, load string, more ...string) (string, error) {
	arguments := append([]string{
		load, "--db-driver=mysql", "--mysql-host=127.0.0.1", "--mysql-port=" + strconv.Itoa(t.port),
		"--mysql-user=" + blackbox.RootUser, "--mysql-password=" + blackbox.RootPassword,
		"--table-size=" + strconv.Itoa(sysbenchRows),
	}, more...)
	out, err := exec.CommandContext(ctx, "sysbench", arguments...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("sysbench %s on %s: %w: %s", load, t.name, err, out)
	}
	return string(out), nil
}
