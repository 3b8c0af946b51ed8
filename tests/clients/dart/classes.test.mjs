// The classes from kalam schema dart must pass the analyzer, and read a real server's rows.
import assert from "node:assert/strict";
import { test } from "node:test";
import { password, Server } from "../../../sdk/typescript/test/server.mjs";
import { Project } from "./project.mjs";

/** For each type: a declaration, its Dart type, and a value in Dart. */
const types = {
  BOOLEAN: ["BOOLEAN", "bool", "true"],
  TINYINT: ["TINYINT", "int", "-1"],
  SMALLINT: ["SMALLINT", "int", "-2"],
  INT: ["INT", "int", "-3"],
  BIGINT: ["BIGINT", "int", "-9007199254740993"],
  "TINYINT UNSIGNED": ["TINYINT UNSIGNED", "int", "1"],
  "SMALLINT UNSIGNED": ["SMALLINT UNSIGNED", "int", "2"],
  "INT UNSIGNED": ["INT UNSIGNED", "int", "4294967295"],
  "BIGINT UNSIGNED": ["BIGINT UNSIGNED", "BigInt", "BigInt.parse('18446744073709551615')"],
  FLOAT: ["REAL", "double", "0.5"],
  DOUBLE: ["DOUBLE", "double", "2.0"],
  DECIMAL: ["NUMERIC(10, 2)", "String", "'12.30'"],
  TEXT: ["VARCHAR(20)", "String", "'grüße 😀'"],
  BYTES: ["BLOB", "Uint8List", "Uint8List.fromList([0, 255])"],
  JSON: ["JSON", "Object?", "{'a': [1, 'b', null]}"],
  DATE: ["DATE", "KalamDate", "const KalamDate(2026, 1, 2)"],
  TIME: ["TIME", "Duration", "const Duration(hours: -100, microseconds: -1)"],
  DATETIME: ["DATETIME", "DateTime", "DateTime.utc(1, 2, 3)"],
  TIMESTAMP: ["TIMESTAMP", "DateTime", "DateTime.utc(2026, 1, 2, 3, 4, 5, 6, 7)"],
  UUID: ["UUID", "String", "'123e4567-e89b-12d3-a456-426614174000'"],
  ENUM: ["ENUM('a', 'b')", "Object", "FilledC20.b"],
  EMBEDDING: ["EMBEDDING(2)", "List<double>", "[0.5, 1.0]"],
};
const columns = [
  ...Object.values(types),
  ["YEAR", "int", "2026"],
  ["BIT(8)", "BigInt", "BigInt.two"],
  ["SET('a', 'b')", "String", "'a,b'"],
  ["TINYINT(1)", "int", "1"],
  ["BIGINT(20) UNSIGNED", "BigInt", "BigInt.one"],
  ["DECIMAL(5, 1) UNSIGNED", "String", "'1.5'"],
  ["DOUBLE UNSIGNED", "double", "1.5"],
  ["FLOAT UNSIGNED", "double", "1.5"],
  ["DATETIME(3)", "DateTime", "DateTime.utc(2000)"],
  ["BINARY(1)", "Uint8List", "Uint8List(1)"],
];
const parameters = Object.values(types);
const list = (all, f) => all.map(([declared, type, value], i) => f({ name: `c${i}`, declared, type, value })).join(", ");

const ident = (name) => `\`${name.replaceAll("`", "``")}\``;
const text = (value) => `'${value.replaceAll("\\", "\\\\").replaceAll("'", "''")}'`;
const dartText = (value) => `'${[...value].map((c) => `\\u{${c.codePointAt(0).toString(16)}}`).join("")}'`;

/** Dart's keywords of all kinds, and names that a generated class has or uses. */
const words = `abstract as assert async augment await base break case catch class const continue covariant default deferred do
  dynamic else enum export extends extension external factory false final finally for function get hide if implements import in
  interface is late library mixin new null of on operator part required rethrow return sealed set show static super switch sync
  this throw true try type typedef var void when while with yield hash_code no_such_method runtime_type to_string from_row row
  column bool double int num string list object override call label values index name`.split(/\s+/);
const oddNames = ["user_id", "userId", "user id", "user_id2", "größe", "名前", "名", "1st", "$x", "it's", "${x}", "a\\b", "+", "-"];
const labels = [...words, ...oddNames, "", "A", "a", "IN_PROGRESS", "👍", "two\nlines\r", "'''", "\u202e", "[Missing]"];
const comment = "*/ [Missing] <b> `\n// ignore_for_file: x\r{@macro y} @nodoc \u202e\u2028 \\";

const schema = `CREATE NAMESPACE app; USE app;
  CREATE TABLE filled (id INT PRIMARY KEY, ${list(columns, (c) => `${c.name} ${c.declared} NOT NULL`)});
  CREATE TABLE blank (id INT PRIMARY KEY, ${list(columns, (c) => `${c.name} ${c.declared}`)}, photo FILE, secret INT NOT NULL DEFAULT 7 INVISIBLE);
  CREATE VIEW seen AS SELECT * FROM filled;
  CREATE VIEW joined AS SELECT b.id, f.c3, f.c20, b.photo FROM blank b LEFT JOIN filled f ON FALSE;
  CREATE VIEW computed AS SELECT COUNT(*) AS n, SUM(c3) AS total, AVG(c3) AS mean, MAX(c15) AS latest, MAX(c20) AS label,
    1 = 1 AS yes, 1.5e0 AS ratio, NULL AS nothing, MAX(c8) AS large, JSON_ARRAYAGG(c3) AS items FROM filled;
  CREATE PROCEDURE echo(${list(parameters, (c) => `${c.name} ${c.declared}`)}) DO (SELECT ${list(parameters, (c) => c.name)});
  CREATE PROCEDURE filled() DO (SELECT id AS twice, c12 AS twice, c20 FROM filled);
  CREATE PROCEDURE clear() DO (DELETE FROM blank);
  CREATE PROCEDURE broken() DO (SELECT x FROM missing);
  CREATE TABLE names (id INT PRIMARY KEY COMMENT ${text(comment)},
    ${[...words, ...oddNames].map((name, i) => `${ident(name)} INT NOT NULL DEFAULT ${i}`).join(", ")}) COMMENT ${text(comment)};
  CREATE TABLE labels (id INT AUTO_INCREMENT PRIMARY KEY, kind ENUM(${labels.map(text)}) NOT NULL);
  CREATE TABLE ${ident("date")} (id INT PRIMARY KEY, ${ident("time")} ENUM('x'), ${ident("row")} ENUM('x'), at DATETIME);
  ${["kalam", "list", "table", "log1", "log_1", "größe", "名前", "2nd"].map((name) => `CREATE TABLE ${ident(name)} (id INT PRIMARY KEY)`).join(";")};
  CREATE NAMESPACE other; CREATE PROCEDURE other.nothing() DO (DELETE FROM app.blank)`;

const position = (name) => [...words, ...oddNames].indexOf(name);
const fields = {
  class_: "class", hashCode_: "hash_code", int_: "int", required: "required", userId: "user_id", userId$2: "userId",
  userId$3: "user id", userId2: "user_id2", u540dU524d: "名前", $1st: "1st",
};

const program = (url) => `import 'dart:typed_data';

import 'package:kalamdb/kalamdb.dart';

import 'app.dart';

/// The type argument checks the field's static type.
void same<T>(T got, Object? want) {
  if ('$got' != '$want') print('got $got, want $want');
}

void refuse(KalamRow row) {
  try {
    ListRow.fromRow(row);
    print('accepted $row');
  } on FormatException catch (error) {
    print(error.message);
  }
}

Future<void> main() async {
  final db = KalamClient('${url}', namespace: 'app', options: const KalamOptions(log: null));
  await db.auth.signIn('root', '${password}');
  Future<KalamRow> first(String sql) async => (await db.query(sql)).rows.first;

  await db.query('INSERT INTO filled VALUES (1, ${list(columns, () => "?")})', params: [${list(columns, (c) => c.value)}]);
  final live = await db.live('SELECT * FROM filled').mapRows(FilledRow.fromRow).first;
  for (final row in [FilledRow.fromRow(await first('SELECT * FROM filled')), live.single]) {
    ${checks(columns, "row", (c) => [c.type, c.value])}
  }
  final again = FilledRow.fromRow(await first('SELECT * FROM filled'));
  same({again, live.single}.length, 1);
  same(again == FilledRow.fromRow({...await first('SELECT * FROM filled'), 'c13': Uint8List(2)}), false);
  same(const ListRow(id: 1), 'ListRow{id: 1}');
  same(<Object>{const ListRow(id: 1), const ListRow(id: 2), const Log1Row(id: 1)}.length, 3);
  final seen = SeenRow.fromRow(await first('SELECT * FROM seen'));
  ${checks(columns, "seen", (c) => [nullable(c.type), c.value])}
  final echo = EchoRow.fromRow((await db.call('echo', args: {${list(parameters, (c) => `'${c.name}': ${c.value}`)}})).rows.single);
  ${checks(parameters, "echo", (c) => [nullable(c.type), c.value])}
  EchoRow.fromRow(await first('CALL echo(${list(parameters, () => "NULL")})'));
  same<String?>(FilledRow$2.fromRow(await first('CALL filled()')).twice, ${types.TEXT[2]});

  await db.query('INSERT INTO blank (id) VALUES (1)');
  final blank = BlankRow.fromRow(await first('SELECT * FROM blank'));
  ${checks(columns, "blank", (c) => [nullable(c.type), "null"])}
  same<String?>(blank.photo, null);
  same<int?>(blank.secret, null);
  same<int?>(BlankRow.fromRow(await first('SELECT *, secret FROM blank')).secret, 7);
  same<int?>(JoinedRow.fromRow(await first('SELECT * FROM joined')).c3, null);
  same<int?>(ComputedRow.fromRow(await first('SELECT * FROM computed')).n, 1);
  await db.files().upload('a.txt', FileData.bytes([1]));
  same<int?>(UserFilesRow.fromRow(await first('SELECT * FROM user_files')).size, 1);

  await db.query('INSERT INTO names (id) VALUES (1)');
  final names = NamesRow.fromRow(await first('SELECT * FROM names'));
  ${Object.entries(fields).map(([field, name]) => `same<int>(names.${field}, ${position(name)});`).join("\n")}

  const labels = [${labels.map(dartText)}];
  same(LabelsKind.values.map((kind) => kind.label).toList(), labels);
  for (final kind in LabelsKind.values) {
    await db.query('INSERT INTO labels (kind) VALUES (?)', params: [kind]);
  }
  same([for (final row in (await db.query('SELECT * FROM labels ORDER BY id')).rows) LabelsRow.fromRow(row).kind], labels);
  same<LabelsKind>(.inProgress, 'IN_PROGRESS');
  await db.query("ALTER TABLE filled MODIFY COLUMN c20 ENUM('a', 'b', 'later') NOT NULL");
  await db.query("UPDATE filled SET c20 = 'later'");
  same<String>(FilledRow.fromRow(await first('SELECT * FROM filled')).c20.label, 'later');

  refuse(await first('SELECT 1 AS other'));
  refuse(await first("SELECT 'one' AS id"));
  await db.close();
}
`;

const nullable = (type) => type.replace(/\??$/, "?");

/** Returns statements that compare each field of a row with the type and value from want. */
function checks(all, row, want) {
  return all.map(([, type, value], i) => {
    const [wantedType, wantedValue] = want({ type, value });
    return `same<${wantedType}>(${row}.c${i}, ${wantedValue});`;
  }).join("\n");
}

test("kalam schema dart writes classes for every type and for awkward names", async (t) => {
  const server = await Server.start(t);
  const known = await server.rows("SELECT sql_name FROM system.data_types");
  assert.deepEqual(Object.keys(types).sort(), known.map((row) => row.sql_name).sort());
  await server.sql(schema);
  const project = await Project.linked(t);
  await project.kalam(server, `rmdir lib; kalam schema dart --out lib/all.dart
    for name in app other system; do kalam schema dart --namespace $name --out lib/$name.dart; done`);
  assert.match(project.read("lib/all.dart"), /^final class AppFilledRow /m);
  assert.match(project.read("lib/app.dart"), /^\/\/ No class for 'app.broken'/m);

  // Without its exemption, the generated code must pass the package's own lints too.
  for (const name of ["all", "app", "other", "system"]) {
    project.write(`lib/${name}.dart`, project.read(`lib/${name}.dart`).replace("// ignore_for_file: type=lint\n", ""));
  }
  project.write("lib/main.dart", program(server.url));
  await project.dart("analyze", "--fatal-infos");
  assert.equal(await project.dart("lib/main.dart"),
    'the row has no column "id"; select it, or run kalam schema dart again\n' +
    'column "id" is String, not int; run kalam schema dart again\n');
});
