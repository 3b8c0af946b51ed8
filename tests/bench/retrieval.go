package main

import (
	"bufio"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

const (
	retrievalRows    = 20_000
	retrievalQueries = 20
	retrievalRounds  = 7

	similaritySQL = "SELECT id, 1 - COSINE_DISTANCE(embedding, $1) AS similarity FROM bench.notes " +
		"ORDER BY similarity DESC LIMIT 10"
	hybridSQL = "SELECT id, HYBRID_SCORE(MATCH (body) AGAINST ($2), COSINE_DISTANCE(embedding, $1)) " +
		"AS score FROM bench.notes ORDER BY score DESC LIMIT 10"

	questionWords = 6
	// The most frequent words stand for "the", "to" and the like, which a search by keywords lacks.
	commonWords = 50
)

//go:embed retrieval.py
var retrievalProgram string

// retrieval measures the searches that agents use, beside the plain order by distance.
func (b *bench) retrieval(ctx context.Context) (err error) {
	v := newVectorBench(b, retrievalRows)
	s, err := b.launch(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	if err := v.createNotes(ctx, s); err != nil {
		return err
	}
	python, err := b.startPythonSearcher(ctx, s)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, python.close()) }()
	if err := python.expect("ready"); err != nil {
		return err
	}
	wire, err := s.dial(vectorUser)
	if err != nil {
		return err
	}
	defer wire.Close()
	var sides []side
	for _, search := range []struct {
		name, sql string
		words     func(n int) string
	}{
		{"distance", nearestSQL, nil},
		{"similarity", similaritySQL, nil},
		{"hybrid_keywords", hybridSQL,
			func(n int) string { return noteText(-1-n, questionWords/2, commonWords) }},
		{"hybrid_question", hybridSQL, func(n int) string { return noteText(-1-n, questionWords, 0) }},
	} {
		step, err := v.searches(wire, search.sql, search.words)
		if err != nil {
			return err
		}
		sides = append(sides, side{search.name, s.PID(), step})
	}
	for _, name := range []string{
		"python_distance", "store_query", "store_half", "store_rare", "store_recent",
	} {
		sides = append(sides, side{name, s.PID(),
			func(n int) error { return python.search(name, v.queries[n]) }})
	}
	return b.compareSearchCosts(ctx, sides)
}

// searchCost holds the least times of a search so far. Other work on the machine only adds to them.
type searchCost struct {
	responses [retrievalQueries]time.Duration
	cpu       time.Duration // of the server, for all queries
}

func lower(least *time.Duration, d time.Duration) {
	if *least == 0 || d < *least {
		*least = d
	}
}

// runRound runs each query once.
func (c *searchCost) runRound(s side) error {
	step := s.step
	s.step = func(n int) error {
		start := time.Now()
		err := step(n)
		lower(&c.responses[n], time.Since(start))
		return err
	}
	_, cpu, err := s.measure(0, retrievalQueries)
	lower(&c.cpu, cpu)
	return err
}

// compareSearchCosts lets the searches take turns, and reports their least times.
func (b *bench) compareSearchCosts(ctx context.Context, sides []side) (err error) {
	costs := make([]searchCost, len(sides))
	for range 1 + retrievalRounds { // the first fills the caches
		for i, s := range sides {
			if err := errors.Join(ctx.Err(), costs[i].runRound(s)); err != nil {
				return fmt.Errorf("%s: %w", s.name, err)
			}
		}
	}
	report := func(name, measure string, total time.Duration) error {
		return b.report(Figure{Name: "retrieval_" + name, Value: millis(total) / retrievalQueries,
			Unit: "ms", Durability: "none", Clients: 1,
			Conditions: fmt.Sprintf("%s; top 10 of %d rows", measure, retrievalRows)})
	}
	for i, s := range sides {
		var response time.Duration
		for _, d := range costs[i].responses {
			response += d
		}
		err = errors.Join(err, report(s.name, "response time", response),
			report(s.name+"_cpu", "processor time of the server", costs[i].cpu))
	}
	return err
}

// pythonSearcher is a process that runs retrieval.py.
type pythonSearcher struct {
	cmd *exec.Cmd
	in  io.WriteCloser
	out *bufio.Reader
}

func (b *bench) startPythonSearcher(ctx context.Context, s *server) (*pythonSearcher, error) {
	root, err := testkit.Root()
	if err != nil {
		return nil, err
	}
	token := strings.TrimPrefix(blackbox.Bearer(vectorUser, time.Now()), "Bearer ")
	cmd := exec.CommandContext(ctx, b.python, "-c", retrievalProgram, s.URL, blackbox.RootPassword,
		token, nearestSQL, strconv.Itoa(retrievalRows), strconv.Itoa(vectorDimensions))
	cmd.Env = append(os.Environ(), "PYTHONPATH="+filepath.Join(root, "sdk", "python", "src"))
	cmd.Stderr = b.notes
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr); err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start Python, which -python chooses: %w", err)
	}
	return &pythonSearcher{cmd, in, bufio.NewReader(out)}, nil
}

func (p *pythonSearcher) search(name, embedding string) error {
	if _, err := fmt.Fprintln(p.in, name, embedding); err != nil {
		return err
	}
	return p.expect("10")
}

func (p *pythonSearcher) expect(want string) error {
	line, err := p.out.ReadString('\n')
	if err != nil {
		return fmt.Errorf("read from retrieval.py: %w", err)
	}
	if line = strings.TrimSpace(line); line != want {
		return fmt.Errorf("retrieval.py printed %q instead of %q", line, want)
	}
	return nil
}

func (p *pythonSearcher) close() error { return errors.Join(p.in.Close(), p.cmd.Wait()) }
