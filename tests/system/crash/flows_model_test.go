package crash_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// This file generates random flows. Each step comes with a function that does the same to a model.
//
// Runs that wait are overtaken by later ones, so the model can't know their order. Instead each run
// works on its own row of the table state, identified by the flow and the change.

// sampleColumns has a column of each type, with values that are easily damaged on their way.
var sampleColumns = []struct {
	name, kind string
	literals   []string
}{
	{"c_bool", "BOOLEAN", []string{"TRUE", "FALSE"}},
	{"c_i8", "TINYINT", []string{"-128", "127"}},
	{"c_i16", "SMALLINT", []string{"-32768", "32767"}},
	{"c_i32", "INT", []string{"-2147483648", "2147483647"}},
	{"c_i64", "BIGINT", []string{"-9223372036854775808", "9223372036854775807", "9007199254740993"}},
	{"c_u8", "TINYINT UNSIGNED", []string{"0", "255"}},
	{"c_u16", "SMALLINT UNSIGNED", []string{"0", "65535"}},
	{"c_u32", "INT UNSIGNED", []string{"0", "4294967295"}},
	{"c_u64", "BIGINT UNSIGNED", []string{"0", "18446744073709551615"}},
	{"c_f32", "FLOAT", []string{"0.1", "-3.4e38", "1e-30"}},
	{"c_f64", "DOUBLE", []string{"0.30000000000000004", "1.7976931348623157e308", "5e-324"}},
	{"c_dec", "DECIMAL(40, 10)", []string{"123456789012345678901234567890.0123456789", "-0.5"}},
	{"c_text", "TEXT", []string{"''", "'NULL'", `'it''s <NEW.id> "$1"'`, "'ü 😀 \u2028'"}},
	{"c_bytes", "BYTES", []string{"x''", "x'00ff80c328'", "x'61476b3d'"}},
	{"c_json", "JSON", []string{`'"text"'`, `'"12"'`, "'null'", `'{"a": [1, 2.5, "<b>"], "n": 9007199254740993}'`}},
	{"c_date", "DATE", []string{"'0001-01-01'", "'9999-12-31'"}},
	{"c_time", "TIME", []string{"'-838:59:59'", "'12:34:56.000001'"}},
	{"c_datetime", "DATETIME", []string{"'1000-01-01 00:00:00.000001'", "'9999-12-31 23:59:59.999999'"}},
	{"c_timestamp", "TIMESTAMP", []string{"'1969-12-31 23:59:59.5'", "'2040-02-29 12:00:00.123456'"}},
	{"c_uuid", "UUID", []string{"'ffeeddcc-bbaa-4988-8766-554433221100'", "'00000000-0000-0000-0000-000000000000'"}},
	{"c_enum", "ENUM('2', '1', 'open')", []string{"'1'", "'2'", "'open'"}},
	{"c_vector", "EMBEDDING(3)", []string{"'[0.1, -2.5, 1e-20]'", "'[0, 0, 0]'"}},
}

// maxLiterals is the largest number of literals that a column has.
const maxLiterals = 4

// modelRow is a row of any of the test's tables. picks has 0 for NULL, or the number of the
// column's literal from 1. The zero modelRow stands for a missing row, which reads as all NULL.
type modelRow struct {
	n     int // positive; 0 for NULL
	picks [32]int
}

func randomRow(r *rand.Rand) modelRow {
	row := modelRow{n: 1 + r.IntN(1000)}
	for c := range sampleColumns {
		row.picks[c] = r.IntN(len(sampleColumns[c].literals) + 1)
	}
	return row
}

func (row modelRow) literal(c int) string {
	if row.picks[c] == 0 {
		return "NULL"
	}
	return sampleColumns[c].literals[row.picks[c]-1]
}

// eachColumn joins the texts that f returns for the sample columns.
func eachColumn(f func(c int) string) string {
	texts := make([]string, len(sampleColumns))
	for c := range texts {
		texts[c] = f(c)
	}
	return strings.Join(texts, ", ")
}

func columnName(c int) string { return sampleColumns[c].name }

// modelRun is a run in the model.
type modelRun struct {
	rows   map[string]modelRow // by their names in a step: NEW, OLD, STEP.s1
	state  modelRow
	booked map[int]modelRow // by step
}

// randomFlow is the definition of a flow, and its model.
type randomFlow struct {
	sql     string
	ops     []string
	holds   func(after, before modelRow) bool
	effects []func(*modelRun)
}

// changeTag identifies a change in a step. Every version of a row has its own tag.
const changeTag = "COALESCE(NEW.tag, -OLD.tag)"

// finalStep is the step under which a run books its state when it ends.
const finalStep = 99

// flowBuilder adds random steps to a flow.
type flowBuilder struct {
	*randomFlow
	r        *rand.Rand
	number   int
	steps    []string
	readable []string // the rows that the next step can use
}

func newRandomFlow(r *rand.Rand, ns string, number int) *randomFlow {
	b := &flowBuilder{randomFlow: new(randomFlow), r: r, number: number, readable: []string{"NEW", "OLD"}}
	all := []string{"INSERT", "UPDATE", "DELETE"}
	b.ops = [][]string{all, all, all[:2], all[1:]}[r.IntN(4)]
	when := b.condition()
	b.add(fmt.Sprintf("INSERT INTO state (flow, tag, n) VALUES (%d, %s, 1)", number, changeTag),
		func(run *modelRun) { run.state.n = 1 })
	for range 2 + r.IntN(4) {
		switch r.IntN(8) {
		case 0:
			b.read()
		case 1, 2:
			b.write(b.anyRow())
		case 3:
			b.book(b.anyRow())
		case 4:
			b.add(fmt.Sprintf("WAIT '%dms'", 1+r.IntN(300)), func(*modelRun) {})
		case 5: // until the test has restarted the server
			b.add("WAIT UNTIL SELECT 1 AS yes FROM gate WHERE tag >= ABS("+changeTag+")", func(*modelRun) {})
		case 6:
			b.callEcho(b.anyRow())
		default:
			b.move()
		}
	}
	b.move()
	b.add(fmt.Sprintf("INSERT INTO booked (flow, tag, step, n, %s) SELECT flow, tag, %d, n, %[1]s FROM state%[3]s",
		eachColumn(columnName), finalStep, b.ownRow()), func(run *modelRun) { run.booked[finalStep] = run.state })
	b.sql = fmt.Sprintf("CREATE FLOW %s.f%d ON %s OF %[1]s.source%[4]s DO (\n%s\n) "+
		"WITH (retries = 8, backoff = '10ms', owner_concurrency = %d)",
		ns, number, strings.Join(b.ops, ", "), when, strings.Join(b.steps, ";\n"), 1+3*r.IntN(2))
	return b.randomFlow
}

// condition picks the flow's WHEN clause.
func (b *flowBuilder) condition() string {
	k := 2 + b.r.IntN(3)
	switch b.r.IntN(4) {
	case 0:
		b.holds = func(after, _ modelRow) bool { return after.n%k != 0 }
		return fmt.Sprintf(" WHEN NEW.n %% %d <> 0", k)
	case 1:
		b.holds = func(after, before modelRow) bool { return before.n == 0 || after.n > before.n }
		return " WHEN OLD.n IS NULL OR NEW.n > OLD.n"
	case 2:
		c := b.r.IntN(len(sampleColumns))
		b.holds = func(after, before modelRow) bool { return after.picks[c] != 0 || before.picks[c] == 0 }
		return fmt.Sprintf(" WHEN NEW.%s IS NOT NULL OR OLD.%[1]s IS NULL", columnName(c))
	}
	b.holds = func(_, _ modelRow) bool { return true }
	return ""
}

func (b *flowBuilder) add(sql string, effect func(*modelRun)) {
	b.steps, b.effects = append(b.steps, sql), append(b.effects, effect)
}

// addReadable adds a named step that returns a row, and returns the name of that row.
func (b *flowBuilder) addReadable(sql string, result func(*modelRun) modelRow) string {
	row := fmt.Sprint("STEP.s", len(b.steps))
	b.add(fmt.Sprintf("STEP s%d %s", len(b.steps), sql), func(run *modelRun) { run.rows[row] = result(run) })
	b.readable = append(b.readable, row)
	return row
}

func (b *flowBuilder) anyRow() string { return b.readable[b.r.IntN(len(b.readable))] }

func (b *flowBuilder) ownRow() string {
	return fmt.Sprintf(" WHERE flow = %d AND tag = %s", b.number, changeTag)
}

// move reads the state, overwrites it, and books the values that were read.
func (b *flowBuilder) move() {
	b.write(b.anyRow())
	read := b.read()
	b.write(b.anyRow())
	b.book(read)
}

func (b *flowBuilder) read() string {
	prefix := []string{"", "", "WAIT UNTIL "}[b.r.IntN(3)]
	return b.addReadable(prefix+"SELECT n, "+eachColumn(columnName)+" FROM state"+b.ownRow(),
		func(run *modelRun) modelRow { return run.state })
}

// write copies some columns of a row to the state, and changes n so that a repeat would show. It
// may depend on a condition, and may return the new state.
func (b *flowBuilder) write(from string) {
	columns := b.r.Perm(len(sampleColumns))[:1+b.r.IntN(len(sampleColumns))]
	sql := "UPDATE state SET n = (n * 3 + COALESCE(" + from + ".n, 0)) % 9973 + 1"
	for _, c := range columns {
		sql += fmt.Sprintf(", %s = %s.%[1]s", columnName(c), from)
	}
	sql += b.ownRow()
	conditional := b.r.IntN(4) == 0
	if conditional {
		sql += " AND " + from + ".n % 2 = 1"
	}
	update := func(run *modelRun) modelRow {
		row := run.rows[from]
		if conditional && row.n%2 != 1 {
			return modelRow{}
		}
		run.state.n = (run.state.n*3+row.n)%9973 + 1
		for _, c := range columns {
			run.state.picks[c] = row.picks[c]
		}
		return run.state
	}
	if b.r.IntN(4) == 0 {
		b.addReadable(sql+" RETURNING n, "+eachColumn(columnName), update)
	} else {
		b.add(sql, func(run *modelRun) { update(run) })
	}
}

// book inserts a copy of a row under a new key, so that a repeat would show.
func (b *flowBuilder) book(from string) {
	step := len(b.steps)
	b.add(fmt.Sprintf("INSERT INTO booked (flow, tag, step, n, %s) VALUES (%d, %s, %d, %s.n, %s)", eachColumn(columnName),
		b.number, changeTag, step, from, eachColumn(func(c int) string { return from + "." + columnName(c) })),
		func(run *modelRun) { run.booked[step] = run.rows[from] })
}

// callEcho passes a row through another flow.
func (b *flowBuilder) callEcho(from string) {
	b.addReadable(fmt.Sprintf("RUN FLOW echo WITH (n = %s.n, %s)", from,
		eachColumn(func(c int) string { return fmt.Sprintf("%s = %s.%[1]s", columnName(c), from) })),
		func(run *modelRun) modelRow { return run.rows[from] })
}

// run returns the rows that the flow books for a change, by step.
func (f *randomFlow) run(op string, after, before modelRow) map[int]modelRow {
	if !slices.Contains(f.ops, op) || !f.holds(after, before) {
		return nil
	}
	run := &modelRun{rows: map[string]modelRow{"NEW": after, "OLD": before}, booked: make(map[int]modelRow)}
	for _, effect := range f.effects {
		effect(run)
	}
	return run.booked
}
