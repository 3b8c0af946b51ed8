package main_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

func TestKalam_mysqldump_keeps_other_owners(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	s.Process(t) // the names are fixed, so the server must be the test's own
	k := newKalam(t, "KALAM_PASSWORD="+blackbox.RootPassword, "KALAM_URL="+s.URL)
	dumpOf := func(table string) string {
		return strings.ReplaceAll("USE app;\nDROP TABLE IF EXISTS `?`;\n"+
			"/*!40101 SET @saved_cs_client     = @@character_set_client */;\n"+
			"CREATE TABLE `?` (id INT PRIMARY KEY);\nINSERT INTO `?` VALUES (1);\n", "?", table)
	}
	dump := dumpOf("a") + dumpOf("b")
	k.want(0, "", "", "CREATE NAMESPACE app; CREATE SHARED TABLE app.news (id INT PRIMARY KEY);"+dump)
	k.want(1, "", "app.a has rows", dump, "-f", "-")
	k.want(0, "", "", "DELETE FROM app.a; DELETE FROM app.b; INSERT INTO app.news VALUES (77)")
	k.want(1, "", "app.news has rows", dump, "-f", "-")
	k.want(0, "", "", "DELETE FROM app.news; CREATE USER 'ana' WITH PASSWORD 'a long password';"+
		"EXECUTE AS USER 'ana' (INSERT INTO app.b VALUES (88))")
	k.want(1, "", "app.b has rows", dump, "-f", "-")
	k.want(0, "88", "", "SELECT id FROM app.*.b")
	k.want(0, "", "", dumpOf("added")+"DELETE FROM added")

	k.want(1, "", "owners other than", "DROP USER 'ana';"+dump) // only the server sees her rows now
	k.want(0, "app.b dropped", "", "USE app;\nDROP TABLE IF EXISTS `a`;\nDROP TABLE IF EXISTS `b`;\n")
}

func TestKalam_mysqldump_refuses_bits_as_strings(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	s.Process(t) // the names are fixed, so the server must be the test's own
	k := newKalam(t, "KALAM_PASSWORD="+blackbox.RootPassword, "KALAM_URL="+s.URL)
	dumpOf := func(table, value string) string {
		return "USE app;\n/*!40101 SET @saved_cs_client     = @@character_set_client */;\n" +
			"CREATE TABLE `" + table + "` (\n  `id` int PRIMARY KEY,\n  `flags` bit(8)\n);\n" +
			"/*!40101 SET character_set_client = @saved_cs_client */;\n" +
			"INSERT INTO `" + table + "` VALUES\n(1," + value + ");\n"
	}
	k.want(0, "49", "", "CREATE NAMESPACE app;"+dumpOf("hexadecimal", "0x31")+"SELECT flags FROM hexadecimal")
	k.want(1, "", "BIT values", dumpOf("quoted", "'1'"), "-f", "-")
	k.want(0, "empty", "", "SELECT IF(COUNT(*) = 0, 'empty', 'loaded') AS state FROM app.quoted")
}
