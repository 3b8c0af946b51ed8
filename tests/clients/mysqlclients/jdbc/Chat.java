// Uses Connector/J, with prepared statements on the client and then on the server.

import module java.sql;

final String TEXT = "Grüße, 世界 🙂 'single' \"double\" back\\slash\nline";
final byte[] BYTES = {0, -1, '\'', '\\'};
final Object[] SAMPLE = {
  1, true, -128, -32768, -8388608, Integer.MIN_VALUE, Long.MIN_VALUE,
  new BigInteger("18446744073709551615"), 1.5f, 0.1, new BigDecimal("-1234567890123456.7891"),
  new byte[] {10, 1}, "abc", TEXT, TEXT, BYTES, BYTES, BYTES, "assistant", "a,c", "[\"ü\"]",
  (short) 2024, LocalDate.of(2024, 2, 29), LocalTime.of(12, 34, 56, 789_000),
  LocalDateTime.of(2024, 2, 29, 12, 34, 56, 789_000),
  LocalDateTime.of(2024, 2, 29, 12, 34, 56, 789_000_000),
};

void main() throws Exception {
  var env = System.getenv();
  var url = "jdbc:mysql://%s:%s/%s".formatted(env.get("DB_HOST"), env.get("DB_PORT"), env.get("DB_NAME"));
  for (var options : List.of("", "?useServerPrepStmts=true&rewriteBatchedStatements=true")) {
    try (var db = DriverManager.getConnection(url + options, env.get("DB_USER"), env.get("DB_PASSWORD"))) {
      migrate(db, "up.sql");
      checkTypes(db);
      checkRows(db);
      checkSchema(db);
      migrate(db, "down.sql");
      equal(rows(db.getMetaData().getTables(db.getCatalog(), null, "%", null), "TABLE_NAME"), "");
    }
  }
}

void migrate(Connection db, String file) throws Exception {
  for (var statement : Files.readString(Path.of("../schema", file)).strip().split(";")) {
    db.createStatement().execute(statement);
  }
}

void checkTypes(Connection db) throws SQLException {
  var insert = db.prepareStatement("INSERT INTO samples VALUES (?" + ", ?".repeat(SAMPLE.length - 1) + ")");
  for (int i = 0; i < SAMPLE.length; i++) {
    // Connector/J would send a BigInteger as a signed long.
    insert.setObject(i + 1, SAMPLE[i] instanceof BigInteger n ? new BigDecimal(n) : SAMPLE[i]);
  }
  equal(insert.executeUpdate(), 1);
  var row = db.prepareStatement("SELECT * FROM samples").executeQuery();
  equal(row.next(), true);
  var types = new StringJoiner(",");
  for (int i = 0; i < SAMPLE.length; i++) {
    equal(row.getObject(i + 1, SAMPLE[i].getClass()), SAMPLE[i]);
    types.add(row.getMetaData().getColumnTypeName(i + 1));
  }
  equal(types.toString(), "INT,BIT,TINYINT,SMALLINT,MEDIUMINT,INT,BIGINT,BIGINT UNSIGNED,FLOAT,DOUBLE,DECIMAL,BIT,"
      + "CHAR,VARCHAR,LONGTEXT,BINARY,VARBINARY,BLOB,CHAR,CHAR,JSON,YEAR,DATE,TIME,DATETIME,TIMESTAMP");
}

void checkRows(Connection db) throws SQLException {
  db.setTransactionIsolation(Connection.TRANSACTION_READ_COMMITTED);
  db.setAutoCommit(false);
  db.createStatement().execute("INSERT INTO chats (title) VALUES ('First')");
  var add = db.prepareStatement("INSERT INTO messages (chat_id, body) VALUES (?, ?)", Statement.RETURN_GENERATED_KEYS);
  add.setInt(1, 1);
  for (var body : List.of("one", "two")) {
    add.setString(2, body);
    add.addBatch();
  }
  add.executeBatch();
  equal(rows(add.getGeneratedKeys(), "GENERATED_KEY"), "1; 2");
  var nested = db.setSavepoint();
  add.setString(2, "undone");
  add.executeUpdate();
  try {
    add.setInt(1, 99);
    add.executeUpdate();
    throw new AssertionError("a message without a chat was stored");
  } catch (SQLIntegrityConstraintViolationException e) {
    equal(e.getErrorCode(), 1452);
    db.rollback(nested);
  }
  db.commit();
  db.setAutoCommit(true);
  var read = db.prepareStatement("SELECT body FROM messages ORDER BY id");
  equal(rows(read.executeQuery(), "body"), "one; two");
  db.createStatement().execute("DELETE FROM chats");
  equal(rows(read.executeQuery(), "body"), "");
  equal(db.isReadOnly(), false);
  equal(db.isValid(30), true);
}

void checkSchema(Connection db) throws SQLException {
  var meta = db.getMetaData();
  var name = db.getCatalog();
  equal(meta.getDatabaseMajorVersion() + "." + meta.getDatabaseMinorVersion(), "8.4");
  equal(rows(meta.getTables(name, null, "%", new String[] {"TABLE"}), "TABLE_NAME"), "chats; messages; samples");
  equal(rows(meta.getColumns(name, null, "chats", "%"), "COLUMN_NAME", "TYPE_NAME", "COLUMN_SIZE", "IS_AUTOINCREMENT"),
      "id INT 10 YES; title VARCHAR 100 NO");
  equal(rows(meta.getPrimaryKeys(name, null, "messages"), "COLUMN_NAME"), "id");
  equal(rows(meta.getIndexInfo(name, null, "chats", true, true), "INDEX_NAME", "COLUMN_NAME"),
      "chats_title title; PRIMARY id");
  equal(rows(meta.getImportedKeys(name, null, "messages"), "FK_NAME", "FKCOLUMN_NAME", "PKTABLE_NAME", "DELETE_RULE"),
      "messages_chat chat_id chats 0; messages_reply reply_to messages 2");
  // Not chats: Connector/J repeats an exported key for each unique key of the parent.
  equal(rows(meta.getExportedKeys(name, null, "messages"), "FK_NAME", "PK_NAME"), "messages_reply PRIMARY");
}

/** Returns the given columns of all rows as one string. */
String rows(ResultSet result, String... columns) throws SQLException {
  var rows = new StringJoiner("; ");
  while (result.next()) {
    var row = new StringJoiner(" ");
    for (var column : columns) {
      row.add(result.getString(column));
    }
    rows.add(row.toString());
  }
  return rows.toString();
}

void equal(Object got, Object want) {
  if (!Objects.deepEquals(got, want)) {
    throw new AssertionError("got and want: " + Arrays.deepToString(new Object[] {got, want}));
  }
}
