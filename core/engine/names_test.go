package engine_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/live"
)

// reservedWords are those of MySQL 8.4, without those that mean something where a name
// could stand: NULL, TRUE, FALSE, DEFAULT, BINARY, DUAL, and the names of the present time and user.
// https://dev.mysql.com/doc/refman/8.4/en/keywords.html
const reservedWords = `accessible add all alter analyze and as asc asensitive before between bigint
blob both by call cascade case change char character check collate column condition constraint continue
convert create cross cube cume_dist cursor database databases day_hour day_microsecond day_minute
day_second dec decimal declare delayed delete dense_rank desc describe deterministic distinct
distinctrow div double drop each else elseif empty enclosed escaped except exists exit explain fetch
first_value float float4 float8 for force foreign from fulltext function generated get grant group
grouping groups having high_priority hour_microsecond hour_minute hour_second if ignore in index infile
inner inout insensitive insert int int1 int2 int3 int4 int8 integer intersect interval into io_after_gtids
io_before_gtids is iterate join json_table key keys kill lag last_value lateral lead leading leave left
like limit linear lines load lock long longblob longtext loop low_priority manual master_bind match
maxvalue mediumblob mediumint mediumtext middleint minute_microsecond minute_second mod modifies natural
not no_write_to_binlog nth_value ntile numeric of on optimize optimizer_costs option optionally or order
out outer outfile over parallel partition percent_rank precision primary procedure purge qualify range
rank read reads read_write real recursive references regexp release rename repeat replace require
resignal restrict return revoke right rlike row rows row_number schema schemas second_microsecond select
sensitive separator set show signal smallint spatial specific sql sqlexception sqlstate sqlwarning
sql_big_result sql_calc_found_rows sql_small_result ssl starting stored straight_join system table
tablesample terminated then tinyblob tinyint tinytext to trailing trigger undo union unique unlock unsigned
update usage use using values varbinary varchar varcharacter varying virtual when where while window with
write xor year_month zerofill
date time timestamp end user offset name type status text level data comment position action uuid json`

func TestNames_ReservedWords(t *testing.T) { testNamesReservedWords(t, true) }

func TestNames_ReservedWords_system(t *testing.T) {
	testkit.SkipIfShort(t)
	testNamesReservedWords(t, false)
}

func testNamesReservedWords(t *testing.T, small bool) {
	t.Parallel()
	b := inMemory(t)
	b.Run(root, "CREATE NAMESPACE app")
	for i, w := range strings.Fields(reservedWords) {
		if small && i%10 != 0 {
			continue
		}
		for _, sql := range []string{
			"CREATE TABLE app.~ (id INT PRIMARY KEY, ~ INT DEFAULT 4, n INT, CHECK (~ < 9), INDEX ~ (~))",
			"INSERT INTO app.~ (id, ~) VALUES (1, 5), (2, DEFAULT)",
			"SELECT ~ FROM app.~",
			"SELECT id, ~, n AS ~ FROM app.~ AS ~ WHERE ~.~ = 5 AND ~ > 1 ORDER BY id, ~.~ DESC LIMIT 1",
			"SELECT ~, COUNT(*) FROM app.~ GROUP BY ~ HAVING ~ > 4",
			"UPDATE app.~ SET n = 1, ~ = ~ + 1 WHERE ~ = 5 RETURNING id, ~",
			"INSERT INTO app.~ (id, ~) VALUES (1, 5) ON CONFLICT (id) DO UPDATE SET ~ = excluded.~",
			"DELETE FROM app.~ WHERE ~ IS NOT NULL AND ~ = 4",
		} {
			id := alice
			if strings.HasPrefix(sql, "CREATE") {
				id = root
			}
			text := strings.ReplaceAll(sql, "~", w)
			text = strings.Replace(text, "INDEX primary", "INDEX", 1) // which is the name of the key
			if _, err := b.DB.Query(t.Context(), id, text); err != nil {
				t.Errorf("%s: %v", text, err)
			}
		}
		if got, err := b.DB.Query(t.Context(), alice, "SELECT `"+w+"` FROM app.`"+w+"`"); err != nil ||
			len(got.Rows) != 1 || got.Rows[0][0].Int() != 5 || got.Columns[0].Name != w {
			t.Errorf("column %s: %v %v", w, got, err)
		}
		sub, err := b.DB.Subscribe(t.Context(), alice, engine.Subscription{
			SQL: strings.ReplaceAll("SELECT id, ~ FROM app.~ WHERE ~ = 5", "~", w)})
		if err != nil {
			t.Errorf("live query of %s: %v", w, err)
			continue
		}
		sub.Close(live.Unsubscribed)
	}
}

func TestNames_KeepTheirCapitals(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Run(root, "CREATE NAMESPACE app")
	b.Run(root, "CREATE TABLE app.t (`roomId` INT PRIMARY KEY, \"createdAt\" INT, plainName INT)")
	b.Run(alice, "INSERT INTO app.t (roomid, `CREATEDAT`, plainname) VALUES (1, 2, 3)")
	for sql, want := range map[string]string{
		"SELECT * FROM app.t":                                               "roomId createdAt plainname",
		"SELECT * FROM app.t ORDER BY createdat + 1":                        "roomId createdAt plainname",
		"SELECT t.* FROM app.t JOIN app.t AS u ON t.roomid = u.\"roomId\"":  "roomId createdAt plainname",
		"SELECT * FROM (SELECT * FROM app.t) x WHERE CREATEDAT = 2":         "roomId createdAt plainname",
		"SELECT \"createdAt\" FROM app.t":                                   "createdAt",
		"SELECT \"createdAt\" FROM app.t WHERE plainname + 1 = 4":           "createdAt",
		"SELECT x.`createdAt` FROM app.t x JOIN app.t y USING (\"roomId\")": "createdAt",
		"UPDATE app.t SET \"createdAt\" = 2 RETURNING *":                    "roomId createdAt plainname",
		"UPDATE app.t SET \"createdAt\" = 2 RETURNING \"createdAt\"":        "createdAt",
	} {
		got := ""
		for _, c := range b.Run(alice, sql).Columns {
			got += c.Name + " "
		}
		if strings.TrimSpace(got) != want {
			t.Errorf("%s has the columns %s, want %s", sql, got, want)
		}
	}
	sub, err := b.DB.Subscribe(t.Context(), alice, engine.Subscription{SQL: "SELECT * FROM app.t"})
	if err != nil {
		t.Fatal(err)
	}
	defer sub.Close(live.Unsubscribed)
	if got := sub.Columns(); got[0].Name != "roomId" || !got[0].Key || got[1].Name != "createdAt" {
		t.Errorf("a live query has the columns %v", got)
	}
}
