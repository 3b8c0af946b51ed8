package access_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// modelRow is a row of app.t (id INT PRIMARY KEY, a INT DEFAULT 1, b TEXT DEFAULT 'x').
type modelRow struct {
	id, a int
	b     string
}

var (
	modelGrantees = []string{"user", "reader", "writer", "admin"}
	modelColumns  = []string{"id", "a", "b"}
)

// modelWrite is what a policy sees. A missing row is nil, and makes comparisons false.
type modelWrite struct {
	old, new *modelRow
	grantee  string
	before   map[int]modelRow // with the statement's earlier rows
}

var modelConditions = map[string]func(w modelWrite) bool{
	"NEW.a < 3":     func(w modelWrite) bool { return w.new != nil && w.new.a < 3 },
	"OLD.a <> 2":    func(w modelWrite) bool { return w.old != nil && w.old.a != 2 },
	"NEW.b = OLD.b": func(w modelWrite) bool { return w.new != nil && w.old != nil && w.new.b == w.old.b },
	"LENGTH(b) < 3": func(w modelWrite) bool { return w.new != nil && len(w.new.b) < 3 || w.new == nil && len(w.old.b) < 3 },
	"GROUP_ROLE() = 'admin' OR COALESCE(OLD.id, NEW.id) > 1": func(w modelWrite) bool {
		return w.grantee == "admin" || w.old != nil && w.old.id > 1 || w.old == nil && w.new.id > 1
	},
	"NOT EXISTS (SELECT 1 FROM app.t AS other WHERE other.a = NEW.a)": func(w modelWrite) bool {
		return w.new == nil || !slices.ContainsFunc(slices.Collect(maps.Values(w.before)), func(r modelRow) bool { return r.a == w.new.a })
	},
}

type modelPolicy struct {
	events, grantees []string
	holds            func(modelWrite) bool
}

// rulesModel decides statements on one table, by the rules of docs/access/rules.md.
type rulesModel struct {
	*enginetest.Fixture
	r        *rand.Rand
	stream   bool
	granted  map[string]bool // by "grantee privilege column"; the column "" is one that is added later
	policies map[string]modelPolicy
	rows     map[bool]map[int]modelRow // by whether they are the group's
	outcomes map[string]int

	// Of the statement that is being decided.
	grantee      string // "" if no rules bind it
	before, next map[int]modelRow
	refusal      fault.Code
}

func (m *rulesModel) some(list []string) []string {
	list = slices.Clone(list)
	m.r.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list[:1+m.r.IntN(len(list))]
}

func (m *rulesModel) pick(list []string) string { return list[m.r.IntN(len(list))] }

func (m *rulesModel) changeGrant() {
	allow, privilege, grantees := m.r.IntN(4) > 0, m.pick([]string{"SELECT", "INSERT", "UPDATE", "DELETE"}), m.some(modelGrantees)
	columns, list := append([]string{""}, modelColumns...), ""
	if (privilege == "INSERT" || privilege == "UPDATE") && m.r.IntN(2) == 0 {
		columns = m.some(modelColumns)
		list = "(" + strings.Join(columns, ", ") + ")"
	}
	format := map[bool]string{true: "GRANT %s %s ON app.t TO %s", false: "REVOKE %s %s ON app.t FROM %s"}[allow]
	m.Run(backEnd, fmt.Sprintf(format, privilege, list, strings.Join(grantees, ", ")))
	for _, g := range grantees {
		for _, c := range columns {
			m.granted[g+" "+privilege+" "+c] = allow
		}
	}
}

func (m *rulesModel) changePolicy() {
	name, condition := m.pick([]string{"p", "q"}), m.pick(slices.Sorted(maps.Keys(modelConditions)))
	p := modelPolicy{m.some([]string{"INSERT", "UPDATE", "DELETE"}), m.some(modelGrantees), modelConditions[condition]}
	events := strings.Join(p.events, ", ")
	sql := fmt.Sprintf("CREATE OR REPLACE POLICY %s ON app.t FOR %s TO %s CHECK (%s)", name, events, strings.Join(p.grantees, ", "), condition)
	switch {
	case m.r.IntN(3) == 0:
		m.Run(backEnd, "DROP POLICY IF EXISTS "+name+" ON app.t")
		delete(m.policies, name)
	case events == "INSERT" && strings.Contains(condition, "OLD"), events == "DELETE" && strings.Contains(condition, "NEW"):
		m.Fails(backEnd, fault.InvalidSQL, sql)
	default:
		m.Run(backEnd, sql)
		m.policies[name] = p
	}
}

func (m *rulesModel) refuse(code fault.Code) {
	if m.refusal == "" {
		m.refusal = code
	}
}

func (m *rulesModel) has(privilege, column string) bool {
	allowed, set := m.granted[m.grantee+" "+privilege+" "+column]
	return allowed || !set && (m.grantee != "reader" || privilege == "SELECT")
}

func (m *rulesModel) need(privilege string, columns ...string) {
	has := func(column string) bool { return m.has(privilege, column) }
	if !has("") && !slices.ContainsFunc(modelColumns, has) || slices.ContainsFunc(columns, func(c string) bool { return !has(c) }) {
		m.refuse(fault.PermissionDenied)
	}
}

func (m *rulesModel) check(event string, old, next *modelRow) {
	for _, p := range m.policies {
		if slices.Contains(p.events, event) && slices.Contains(p.grantees, m.grantee) && !p.holds(modelWrite{old, next, m.grantee, m.next}) {
			m.refuse(fault.PermissionDenied)
		}
	}
}

func (m *rulesModel) insert(row modelRow) {
	m.check("INSERT", nil, &row)
	if _, taken := m.next[row.id]; taken {
		m.refuse(fault.DuplicateKey)
	}
	m.next[row.id] = row
}

func (m *rulesModel) update(id int, change func(*modelRow)) {
	if old, ok := m.before[id]; ok {
		row := old
		change(&row)
		m.check("UPDATE", &old, &row)
		m.next[id] = row
	}
}

func (m *rulesModel) remove(id int) {
	if old, ok := m.before[id]; ok {
		m.check("DELETE", &old, nil)
		delete(m.next, id)
	}
}

func (m *rulesModel) replace(row modelRow) {
	m.need("DELETE")
	if old, ok := m.before[row.id]; ok {
		m.need("UPDATE")
		if old.a != row.a {
			m.need("UPDATE", "a")
		}
		if old.b != row.b {
			m.need("UPDATE", "b")
		}
		m.check("UPDATE", &old, &row)
		m.check("DELETE", &old, nil)
	}
	m.check("INSERT", nil, &row)
	m.next[row.id] = row
}

// insertStatement returns a random statement that inserts, and decides it.
func (m *rulesModel) insertStatement(row modelRow) (route, sql string) {
	columns, values := []string{"id", "a", "b"}, fmt.Sprintf("%d, %d, '%s'", row.id, row.a, row.b)
	if m.r.IntN(2) == 0 {
		row.a, row.b, columns, values = 1, "x", columns[:1], fmt.Sprint(row.id)
	}
	into := " INTO app.t (" + strings.Join(columns, ", ") + ") "
	plain := into + "VALUES (" + values + ")"
	m.need("INSERT", columns...)
	_, exists := m.before[row.id]
	switch route = m.pick([]string{"insert", "select", "returning", "ignore", "replace", "duplicate", "conflict", "bind"}); route {
	case "select":
		m.insert(row)
		return route, "INSERT" + into + "SELECT " + values
	case "returning":
		m.need("SELECT")
		m.insert(row)
		return route, "INSERT" + plain + " RETURNING a"
	case "ignore":
		if !exists {
			m.insert(row)
		}
		return route, "INSERT IGNORE" + plain
	case "replace":
		m.replace(row)
		return route, "REPLACE" + plain
	case "duplicate", "conflict":
		m.need("UPDATE", "a")
		m.need("SELECT")
		if m.update(row.id, func(r *modelRow) { r.a = 2 }); !exists {
			m.insert(row)
		}
		return route, "INSERT" + plain + map[string]string{"duplicate": " ON DUPLICATE KEY", "conflict": " ON CONFLICT (id) DO"}[route] +
			map[string]string{"duplicate": " UPDATE a = 2", "conflict": " UPDATE SET a = 2"}[route]
	case "bind":
		if m.stream && !exists {
			m.need("DELETE")
			m.check("INSERT", nil, &row)
			m.check("DELETE", &row, nil)
			return route, "INSERT" + plain
		}
	}
	m.insert(row)
	return "insert", "INSERT" + plain
}

// statement returns a random statement, and decides it.
func (m *rulesModel) statement() (route, sql string) {
	row := modelRow{m.r.IntN(5), m.r.IntN(4), m.pick([]string{"x", "y", "long"})}
	where := fmt.Sprint(" WHERE id = ", row.id)
	route = m.pick([]string{"", "", "", "", "", "read", "update", "update all", "increment", "append", "join", "delete", "delete all"})
	switch route {
	case "":
		return m.insertStatement(row)
	case "read":
		sql = "SELECT (SELECT MAX(a) FROM app.t)"
	case "update", "join":
		m.need("UPDATE", "a")
		m.update(row.id, func(r *modelRow) { r.a = row.a })
		if sql = fmt.Sprint("UPDATE app.t SET a = ", row.a, where); route == "join" {
			sql = fmt.Sprintf("UPDATE app.t JOIN (SELECT %d AS k) AS j ON id = k SET t.a = %d", row.id, row.a)
		}
	case "update all":
		m.need("UPDATE", "b")
		for _, id := range slices.Sorted(maps.Keys(m.before)) {
			m.update(id, func(r *modelRow) { r.b = row.b })
		}
		return route, "UPDATE app.t SET b = '" + row.b + "'"
	case "increment":
		m.need("UPDATE", "a")
		for _, id := range slices.Sorted(maps.Keys(m.before)) {
			m.update(id, func(r *modelRow) { r.a = (r.a + 1) % 4 })
		}
		sql = "UPDATE app.t SET a = (a + 1) % 4"
	case "append":
		m.need("UPDATE", "b")
		m.update(row.id, func(r *modelRow) { r.b += "+" })
		sql = "UPDATE app.t SET b = CONCAT(b, '+')" + where
	case "delete":
		m.need("DELETE")
		m.remove(row.id)
		sql = "DELETE FROM app.t" + where
	case "delete all":
		m.need("DELETE")
		for _, id := range slices.Sorted(maps.Keys(m.before)) {
			m.remove(id)
		}
		return route, "DELETE FROM app.t"
	}
	m.need("SELECT")
	return route, sql
}

// send runs a statement in a session that ends after it.
func (m *rulesModel) send(id engine.Identity, sql string, bind bool) error {
	s := m.DB.NewSession()
	defer s.Close()
	err := m.DB.Execute(m.T.Context(), id, engine.Request{SQL: sql, Session: s, Bind: bind}, func(*engine.Result) error { return nil })
	if err := s.Unbind(m.T.Context()); err != nil {
		m.T.Fatal(err)
	}
	return err
}

// importRow has the caller import one row that they exported from the group source.
func (m *rulesModel) importRow(id engine.Identity, to string) error {
	row := modelRow{5 + m.r.IntN(2), m.r.IntN(4), "x"}
	m.Run(dba, fmt.Sprintf(`DELETE FROM app."source".t; INSERT INTO app."source".t VALUES (%d, %d, 'x')`, row.id, row.a))
	grantee := m.grantee
	m.grantee = "admin"
	exported := m.has("SELECT", "")
	if m.grantee = grantee; exported {
		m.need("SELECT")
		if old, ok := m.before[row.id]; !ok {
			m.need("INSERT", modelColumns...)
			m.insert(row)
		} else if old != row {
			m.refuse(fault.DuplicateKey)
		}
	}
	job := m.Run(dba, "WAIT FOR JOB '"+m.Job(id, "COPY USER 'source' TO '"+to+"'")+"'").Rows[0]
	for _, code := range []fault.Code{fault.PermissionDenied, fault.DuplicateKey} {
		if strings.Contains(job[12].Text(), string(code)) {
			return fault.New(code, "%s", job[12].Text())
		}
	}
	if job[2].Str() != "completed" {
		m.T.Fatalf("the import ended as %v", job)
	}
	return nil
}

func (m *rulesModel) step() {
	m.grantee, m.refusal = m.pick(modelGrantees), ""
	id, owner, inGroup := member(m.grantee), "room", m.grantee != "user"
	if !inGroup {
		id, owner = ana, "ana"
	}
	m.before = m.rows[inGroup]
	m.next = maps.Clone(m.before)
	if m.r.IntN(4) == 0 {
		id = engine.Identity{Caller: backEnd.Caller, Role: ident.RoleService, As: id.Caller, Group: id.Group}
	}
	route, sql, err := "import", "COPY USER", error(nil)
	if (m.grantee == "user" || m.grantee == "admin") && m.r.IntN(20) == 0 {
		err = m.importRow(id, owner)
	} else {
		if inGroup && m.r.IntN(6) == 0 {
			id, m.grantee = engine.Identity{Caller: backEnd.Caller, Role: ident.RoleService, Group: "room"}, ""
		}
		if route, sql = m.statement(); route != "bind" && m.r.IntN(4) == 0 {
			sql = "BEGIN; " + sql + "; COMMIT"
		}
		err = m.send(id, sql, route == "bind")
	}
	if fault.CodeOf(err) != m.refusal {
		m.T.Fatalf("%s as %q on %v: %v, want %q\n%s", sql, m.grantee, m.before, err, m.refusal, m.Rows(dba, "SHOW CREATE TABLE app.t"))
	}
	if m.outcomes[route+" "+string(m.refusal)]++; err == nil {
		m.rows[inGroup] = m.next
	}
	var want []string
	for _, key := range slices.Sorted(maps.Keys(m.rows[inGroup])) {
		r := m.rows[inGroup][key]
		want = append(want, fmt.Sprint(r.id, " ", r.a, " ", r.b))
	}
	if m.Want(dba, strings.Join(want, "\n"), `SELECT * FROM app."`+owner+`".t`); m.T.Failed() {
		m.T.Fatalf("after %s as %q", sql, m.grantee)
	}
}

// TestRules_model changes rules at random, and compares the decisions on random statements with a model.
func TestRules_model(t *testing.T) {
	t.Parallel()
	r, outcomes := rand.New(rand.NewPCG(testkit.Seed(t), 0)), make(map[string]int)
	for round := range 4 {
		create := "CREATE TABLE app.t (id INT PRIMARY KEY, a INT DEFAULT 1, b TEXT DEFAULT 'x')"
		m := &rulesModel{r: r, stream: round%2 == 1, granted: map[string]bool{}, policies: map[string]modelPolicy{},
			rows: map[bool]map[int]modelRow{true: {}, false: {}}, outcomes: outcomes}
		if m.stream {
			create = strings.Replace(create, "TABLE", "STREAM TABLE", 1) + " WITH (TTL = '1h')"
		}
		m.Fixture = openApp(t, t.TempDir(), create, "CREATE GROUP 'source'",
			"ALTER GROUP 'source' ADD MEMBER 'ana' ROLE admin; ALTER GROUP 'source' ADD MEMBER 'a-admin' ROLE admin")
		for range 1000 {
			switch r.IntN(25) {
			case 0, 1:
				m.changeGrant()
			case 2:
				m.changePolicy()
			default:
				m.step()
			}
		}
	}
	for outcome := range outcomes {
		route, _, _ := strings.Cut(outcome, " PERMISSION_DENIED")
		if route != outcome && outcomes[route+" "] == 0 || strings.HasSuffix(outcome, " ") && outcomes[outcome+"PERMISSION_DENIED"] == 0 {
			t.Errorf("%q was not both allowed and refused: %v", outcome, outcomes)
		}
	}
}
