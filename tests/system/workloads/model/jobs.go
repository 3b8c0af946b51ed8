package model

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// insertForOwners writes rows of several owners with INSERT INTO ns.*.t. The keys come from VALUES,
// or from another table.
func (s *sequence) insertForOwners() {
	s.createTable()
	t, from := s.randomTable(), s.randomTable()
	if t.shared {
		return
	}
	key, c := t.columns[0], pick(s.rand, t.columns[1:])
	value := c.typ.value(s.rand)
	items := slices.Collect(maps.Keys(from.rows))
	source := fmt.Sprintf("SELECT _owner, id, %s FROM %s.*.%s", c.typ.literal(value), s.ns, from.name)
	if from == t || from.shared || len(items) == 0 {
		var tuples []string
		items = nil
		for _, owner := range s.owners() {
			k := item{owner, strconv.Itoa(1 + s.rand.IntN(8))}
			items = append(items, k)
			tuples = append(tuples,
				fmt.Sprintf("('%s', %s, %s)", owner, key.typ.literal(k.key), c.typ.literal(value)))
		}
		source = "VALUES " + strings.Join(tuples, ", ")
	}
	verb := "INSERT"
	if slices.ContainsFunc(items, func(k item) bool { return t.rows[k] != nil }) {
		verb = pick(s.rand, []string{"REPLACE", "INSERT IGNORE"})
	}
	s.change(func() {
		s.runJob("%s INTO %s.*.%s (_owner, id, %s) %s", verb, s.ns, t.name, c.name, source)
		for _, k := range items {
			if t.rows[k] == nil || verb == "REPLACE" {
				t.rows[k] = t.defaults().with(key, k.key).with(c, value)
			}
		}
	})
	s.count("inserts for all owners")
	s.expectCurrent()
}

// expireRows sets RETAIN, waits for its job and removes the option, all in one change. So no
// version has the option, and no rows expire in a restore that is compared.
func (s *sequence) expireRows() {
	t := s.randomTable()
	c, ok := t.find(func(c column) bool { return c.typ.family() == "TIMESTAMP" })
	if !ok {
		c = column{id: s.newID(), name: s.freeColumnName(t), typ: typeNamed("TIMESTAMP"), def: null,
			fill: null}
		t.columns = append(t.columns, c)
		s.alter(t, "ADD COLUMN %s", c.definition())
	}
	s.writeTo(t, s.ownerIn(t))
	// The limit is near New Year, and all values are in July. A new period makes a job due at once.
	today := now()
	hours := 24*today.YearDay() + s.newID()
	s.change(func() {
		s.runMaintenance("delete_old_rows", "kind = 'expire' AND namespace = '"+s.ns+"'", func() {
			s.exec("ALTER TABLE %s SET (RETAIN = '%dh', RETAIN_BY = '%s')", s.fullName(t), hours, c.name)
		})
		s.exec("ALTER TABLE %s SET (RETAIN = 'none')", s.fullName(t))
		for k, r := range t.rows {
			if v := r.value(c); v != null && v < strconv.Itoa(today.Year()) {
				delete(t.rows, k)
				s.count("expired rows")
			}
		}
	})
	s.expectCurrent()
}

// scrub checks all files while other sequences change them. It must find none to repair.
func (s *sequence) scrub() {
	message := s.runMaintenance("scrub_files", "kind = 'scrub'", func() {})
	if !strings.Contains(message, " 0 from backups, 0 lost") {
		s.fail("damaged files", "no file was damaged, but: %s", message)
	}
	s.count("scrubs")
}

// runMaintenance calls prepare, and runs a system flow until a new job meets a condition. It waits
// for that job, and returns its message.
func (a *actor) runMaintenance(flow, condition string, prepare func()) string {
	newest := func() string {
		return field(a.query(root, "SELECT MAX(job_id) AS id FROM system.jobs WHERE "+condition)[0], "id")
	}
	before, deadline := newest(), time.Now().Add(patience)
	prepare()
	var sent time.Time
	for ; newest() == before; time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			a.fail("no job", "the flow system.%s has started no job", flow)
		}
		// A fault may lose the request, and it starts no job while an equal one is unfinished.
		if time.Since(sent) > time.Second {
			a.exec("RUN FLOW system.%s", flow)
			sent = time.Now()
		}
	}
	message, err := a.await(newest())
	a.check(err)
	a.logf("  -> %s", message)
	return message
}
