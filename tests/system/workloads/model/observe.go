package model

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/internal/text/textsearch"
)

// observe reads a namespace from the server, in the form of state.facts.
func (s *sequence) observe(ns string) (facts []string) {
	schema := s.query(root, fmt.Sprintf(`
		SELECT name, kind FROM system.tables WHERE namespace = '%[1]s';
		SELECT table_name, position, name, data_type FROM system.columns WHERE namespace = '%[1]s';
		SELECT table_name, name FROM system.indexes WHERE namespace = '%[1]s';
		SHOW POLICIES`, ns))
	for _, p := range schema[3].Strings() {
		if p[0] == ns {
			facts = append(facts, policyFact(p[1], p[5]))
		}
	}
	for _, c := range schema[1].Strings() {
		if c[0] != filesTable {
			facts = append(facts, columnFact(c[0], c[1], c[2], c[3]))
		}
	}
	for _, i := range schema[2].Strings() {
		if i[0] != filesTable && i[1] != "PRIMARY" {
			facts = append(facts, indexFact(i[0], i[1]))
		}
	}
	byKind := map[string][]string{}
	for _, t := range schema[0].Strings() {
		byKind[t[1]] = append(byKind[t[1]], t[0])
		if t[0] == childTable {
			facts = append(facts, s.observeAction(ns))
		}
	}
	facts = append(facts, s.observeOwner(ns, "", byKind["SHARED"])...)
	for _, owner := range s.owners() {
		facts = append(facts, s.observeOwner(ns, owner, byKind["USER"])...)
	}
	return facts
}

const filesTable = "user_files"

func (s *sequence) observeOwner(ns, owner string, tables []string) (facts []string) {
	if len(tables) == 0 {
		return nil
	}
	var selects []string
	for _, name := range tables {
		columns := "*"
		if name == filesTable {
			columns = "path, id"
		}
		selects = append(selects, fmt.Sprintf("SELECT %s FROM %s.%s", columns, ns, name))
	}
	var idsAndPaths []string
	for i, result := range s.query(s.rootFor(owner), strings.Join(selects, "; ")) {
		for _, values := range result.Strings() {
			if tables[i] != filesTable {
				facts = append(facts, rowFact(tables[i], owner, columnNames(result), values))
				continue
			}
			content := s.transfer(s.rootFor(owner), http.MethodGet, "/v1/files/"+ns+"/"+values[0], "")
			facts = append(facts, fileFact(item{owner, values[0]}, string(content)))
			idsAndPaths = append(idsAndPaths, values[1], values[0])
		}
	}
	return withPaths(facts, idsAndPaths)
}

// withPaths replaces the ids of files, which the server chooses, with their paths.
func withPaths(facts, idsAndPaths []string) []string {
	replacer := strings.NewReplacer(idsAndPaths...)
	for i := range facts {
		facts[i] = replacer.Replace(facts[i])
	}
	return facts
}

// expect fails unless a namespace on the server equals one of the states, and returns that state.
func (s *sequence) expect(kind, ns string, states ...*state) *state {
	got, difference := s.observe(ns), ""
	for _, want := range states {
		if difference = diff(want.facts(), got); difference == "" {
			s.expectIndexes(ns, want)
			return want
		}
	}
	s.fail(kind, "namespace %s differs from the model:%s", ns, difference)
	return nil
}

// expectIndexes looks up one value in each index, for each owner.
func (s *sequence) expectIndexes(ns string, want *state) {
	for _, t := range want.sortedTables() {
		for name, x := range t.indexes {
			c, _ := t.byID(x.column)
			for _, owner := range append(s.owners(), "") {
				if x.words {
					s.expectMatch(ns, t, name, c, owner)
				} else {
					s.expectLookup(ns, t, name, c, owner)
				}
			}
		}
	}
}

func (s *sequence) expectLookup(ns string, t *table, index string, c column, owner string) {
	value := null
	var want, got []string
	for _, key := range keysOf(t.rows, owner) {
		v := t.rows[item{owner, key}].value(c)
		if value == null {
			value = v
		}
		if v == value && v != null {
			want = append(want, key)
		}
	}
	if value == null {
		return
	}
	sql := fmt.Sprintf("SELECT id FROM %s.%s WHERE %s = %s", ns, t.name, c.name, c.typ.literal(value))
	for _, values := range s.query(s.rootFor(owner), sql)[0].Strings() {
		got = append(got, values[0])
	}
	if difference := diff(want, got); difference != "" {
		s.fail("wrong index", "index %s: %s%s:%s", index, s.rootFor(owner), sql, difference)
	}
}

// expectMatch searches a full-text index for the last word of a row, which may have been appended.
func (s *sequence) expectMatch(ns string, t *table, index string, c column, owner string) {
	analyzer, err := textsearch.For("none")
	if err != nil {
		s.fail("wrong index", "%v", err)
	}
	word, rowsWith := "", map[string][]string{}
	for _, key := range keysOf(t.rows, owner) {
		v := t.rows[item{owner, key}].value(c)
		if v == null {
			continue
		}
		for token := range analyzer.Tokens(v) {
			isASCII := utf8.RuneCountInString(token.Term) == len(token.Term)
			if isASCII && !slices.Contains(rowsWith[token.Term], key) {
				word, rowsWith[token.Term] = token.Term, append(rowsWith[token.Term], key)
			}
		}
	}
	if word == "" {
		return
	}
	var got []string
	sql := fmt.Sprintf("SELECT id FROM %s.%s WHERE MATCH (%s) AGAINST (%s)", ns, t.name, c.name,
		c.typ.literal(word))
	for _, values := range s.query(s.rootFor(owner), sql)[0].Strings() {
		got = append(got, values[0])
	}
	if difference := diff(rowsWith[word], got); difference != "" {
		s.fail("wrong index", "index %s: %s%s:%s", index, s.rootFor(owner), sql, difference)
	}
}

// expectMembers fails unless the group has the members of one of the states.
func (s *sequence) expectMembers(states ...*state) {
	var got []string
	sql := "SELECT user_id, role FROM system.group_members WHERE group_id = '" + s.group + "'"
	for _, values := range s.query(root, sql)[0].Strings() {
		got = append(got, strings.Join(values, " "))
	}
	difference := ""
	for _, want := range states {
		var wanted []string
		for user, role := range want.members {
			wanted = append(wanted, user+" "+role)
		}
		if difference = diff(wanted, got); difference == "" {
			return
		}
	}
	s.fail("wrong members", "the members of %s differ from the model:%s", s.group, difference)
}

// expectCurrent fails unless the server has the current state.
func (s *sequence) expectCurrent() {
	s.expect("wrong live data", s.ns, s.state)
	s.expectMembers(s.state)
}
