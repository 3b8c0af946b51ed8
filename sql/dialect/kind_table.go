package dialect

// Who may run a statement, in the words of the documentation.
const (
	whoAll      = "any user"
	whoDBA      = "dba"
	whoReaders  = "anyone who can read the tables"
	whoWriters  = "anyone who can write to the table"
	whoCreators = "dba; service for USER and STREAM tables"
	whoMakers   = "dba, service"
	whoSelf     = "dba; any user can change their own password"
	whoOwn      = "any user (only their own); dba (all)"
	whoAdmins   = "group admins, dba, service"
	whoMembers  = "group members, dba, service"
	whoFlows    = "dba; any user, for flows on their own rows"
	whoJobs     = "any user (only their own); service and dba (all)"
	whoOwnRows  = "the user, or anyone who can act for the user"
	whoOwnData  = "the user, anyone who can act for the user, or the group's admins"
)

// What ends the statements that change rows.
const returning = " [RETURNING * | value [AS name], ...]"

// The column definitions that the forms of CREATE TABLE share.
const (
	tableBody = " TABLE [IF NOT EXISTS] [ns.]t (column type [NOT NULL] " +
		"[DEFAULT literal | function()] [ON UPDATE CURRENT_TIMESTAMP] [PRIMARY KEY] " +
		"[EMBED column USING model] " +
		"[UNIQUE] [AUTO_INCREMENT] " +
		"[CHECK (condition)] [COMMENT 's'], ... [, PRIMARY KEY (column, ...)] " +
		"[, [UNIQUE] INDEX [i] (column, ...)] [, [CONSTRAINT name] CHECK (condition)] " +
		"[, " + foreignKeyForm + "]) "
	tableQuery     = " [[IGNORE | REPLACE] [AS] SELECT ...]"
	foreignKeyForm = "[CONSTRAINT name] FOREIGN KEY (column, ...) REFERENCES [ns.]t [(column, ...)] " +
		"[ON DELETE | UPDATE RESTRICT | CASCADE | SET NULL] [[NOT] ENFORCED]"
)

// The options of the cold tier; FLUSH ROWS n INTERVAL 's' and STORAGE 'id' may
// also stand outside of WITH.
const tierOptions = "STORAGE = 'id', " +
	"FLUSH_POLICY = 'rows:n,interval:s,keep:n' | 'none' | 'default', " +
	"DELETED_RETENTION = 's', RETAIN = 's' | 'none', RETAIN_BY = 'column', "

// The options of USER and STREAM tables.
const authorOption = "AUTHOR = 'column', READERS = 'users', OWNERS = 'users' | 'groups' | 'both', "

// The parts that the forms of GRANT, REVOKE and CREATE POLICY share.
const (
	privileges    = "ALL | SELECT | INSERT [(column, ...)] | UPDATE [(column, ...)] | DELETE, ..."
	tableGrantees = "user | reader | writer | admin, ..."
)

// What the forms of backups and restores share.
const (
	backupTo    = " TO STORAGE 'id' [PATH 'p'] [INCREMENTAL | CONTINUOUS]"
	restoreFrom = " FROM STORAGE 'id' [PATH 'p'] [UNTIL 'timestamp'] [WITH DROPPED USERS] " +
		"[VERIFY ONLY]"
)

var kinds = [kindEnd]KindInfo{
	Select: {Area: areaQuery, Text: "SELECT", Who: whoReaders, Class: Read,
		Form:    "[WITH ...] SELECT ... FROM ... [WHERE ...] [GROUP BY ...] [ORDER BY ...] [LIMIT n]",
		Example: "SELECT id, content FROM chat.messages WHERE id = 1"},
	Insert: {Area: areaQuery, Text: "INSERT", Who: whoWriters, Class: Write,
		Form: "INSERT [IGNORE] INTO t [(column, ...)] VALUES (value, ...), ... [AS new] | SELECT ... " +
			"[ON DUPLICATE KEY UPDATE column = value, ...] " +
			"[ON CONFLICT [(key column, ...) | ON CONSTRAINT index] " +
			"DO NOTHING | DO UPDATE SET column = value, ... [WHERE ...]]" +
			returning,
		Example: "INSERT INTO chat.messages (id, content) VALUES (1, 'hello')"},
	Update: {Area: areaQuery, Text: "UPDATE", Who: whoWriters, Class: Write,
		Form: "UPDATE t SET column = value, ... [WHERE ...] [ORDER BY ...] [LIMIT n]" + returning +
			" | UPDATE t JOIN u ON ... SET t.column = value, ... [WHERE ...]" + returning,
		Example: "UPDATE chat.messages SET content = 'bye' WHERE id = 1"},
	Delete: {Area: areaQuery, Text: "DELETE", Who: whoWriters, Class: Write,
		Form: "DELETE FROM t [WHERE ...] [ORDER BY ...] [LIMIT n]" + returning +
			" | DELETE t FROM t JOIN u ON ... [WHERE ...]" + returning,
		Example: "DELETE FROM chat.messages WHERE id = 1"},
	Replace: {Area: areaQuery, Text: "REPLACE", Who: whoWriters, Class: Write,
		Form:    "REPLACE INTO t [(column, ...)] VALUES (value, ...), ... | SELECT ..." + returning,
		Example: "REPLACE INTO chat.messages (id, content) VALUES (1, 'hello')"},
	Explain: {Area: areaQuery, Text: "EXPLAIN", Who: whoReaders, Class: Read,
		Form:    "EXPLAIN [ANALYZE | LIVE] SELECT ...",
		Example: "EXPLAIN SELECT * FROM chat.messages WHERE id > 1"},

	CreateNamespace: {Area: areaNamespace, Text: "CREATE NAMESPACE", Who: whoDBA, Class: Schema,
		Form:    "CREATE NAMESPACE [IF NOT EXISTS] n [STRICT] [WITH (k = 'v', ...)]",
		Example: "CREATE NAMESPACE IF NOT EXISTS chat STRICT WITH (team = 'web')"},
	AlterNamespace: {Area: areaNamespace, Text: "ALTER NAMESPACE", Who: whoDBA, Class: Schema,
		Form:    "ALTER NAMESPACE n STRICT | SET (k = 'v', ...)",
		Example: "ALTER NAMESPACE chat SET (team = 'mobile')",
		Note: "Migrations set `kalam_locked = 'people,orders'` to hold the app's writes to those " +
			"tables, and `''` to release them. A write waits for up to 10 seconds, and then runs with " +
			"the new schema or fails with `TRANSACTION_CONFLICT`. It fails at once if the option was " +
			"last set over a minute ago. An open transaction is rolled back. A dba's own statements " +
			"pass, as does any request of a dba whose id starts with `migrate-`."},
	DropNamespace: {Area: areaNamespace, Text: "DROP NAMESPACE", Who: whoDBA, Class: Schema,
		Form:    "DROP NAMESPACE [IF EXISTS] n [RESTRICT | CASCADE]",
		Example: "DROP NAMESPACE IF EXISTS chat CASCADE"},
	ShowNamespaces: {Area: areaNamespace, Text: "SHOW NAMESPACES", Who: whoAll, Class: Session,
		Form: "SHOW NAMESPACES | DATABASES | SCHEMAS", Example: "SHOW NAMESPACES"},
	UseNamespace: {Area: areaNamespace, Text: "USE", Who: whoAll, Class: Session,
		Form: "USE [NAMESPACE] n | SET search_path TO n", Example: "USE chat"},

	CreateUserTable: {Area: areaTable, Text: "CREATE USER TABLE", Who: whoMakers, Class: Schema,
		Form: "CREATE [USER]" + tableBody + "[WITH (" + tierOptions +
			"USE_USER_STORAGE = true, " + authorOption + "CODEC = 'row', COMMENT = 's')]" + tableQuery,
		Example: "CREATE USER TABLE chat.messages " +
			"(id BIGINT AUTO_INCREMENT PRIMARY KEY, sender TEXT, content TEXT)",
		Note: "MySQL clients can also run " +
			"[CREATE TEMPORARY TABLE](../clients/mysql.md#temporary-tables)."},
	CreateSharedTable: {Area: areaTable, Text: "CREATE SHARED TABLE", Who: whoDBA, Class: Schema,
		Form: "CREATE SHARED" + tableBody +
			"[WITH (ACCESS = 'public' | 'private' | 'restricted', " + tierOptions +
			"CODEC = 'row', COMMENT = 's')]" + tableQuery,
		Example: "CREATE SHARED TABLE chat.rooms (id INT PRIMARY KEY, name TEXT) " +
			"WITH (ACCESS = 'public')"},
	CreateStreamTable: {Area: areaTable, Text: "CREATE STREAM TABLE", Who: whoMakers,
		Class: Schema,
		Form: "CREATE STREAM" + tableBody + "WITH (TTL = '10s' | TTL_SECONDS = n " +
			"[, SCOPE = 'user' | 'namespace'] [, " + authorOption + "CODEC = 'row', COMMENT = 's'])",
		Example: "CREATE STREAM TABLE chat.typing (room INT, who TEXT, PRIMARY KEY (room, who)) " +
			"WITH (TTL = '10s')"},
	AlterTable: {Area: areaTable, Text: "ALTER TABLE", Who: whoCreators, Class: Schema,
		Form: "ALTER [USER | SHARED | STREAM] TABLE [IF EXISTS] [ns.]t action, ... where an action is " +
			"ADD [COLUMN] [IF NOT EXISTS] column definition [FIRST | AFTER c] | " +
			"DROP [COLUMN] [IF EXISTS] column | RENAME [COLUMN] a TO b | " +
			"MODIFY [COLUMN] column definition [FIRST | AFTER c] | " +
			"CHANGE [COLUMN] a b definition [FIRST | AFTER c] | RENAME TO [ns.]name | " +
			"ADD PRIMARY KEY (column, ...) | DROP PRIMARY KEY | " +
			"ADD [UNIQUE] INDEX [i] (column, ...) | RENAME INDEX i TO j | " +
			"ADD [CONSTRAINT name] CHECK (condition) | COMMENT 's' | " +
			"[DEFAULT] COLLATE name | CONVERT TO CHARACTER SET name [COLLATE name] | " +
			"ALTER [COLUMN] column SET DEFAULT literal | function() | " +
			"ALTER [COLUMN] column DROP DEFAULT | DROP INDEX [IF EXISTS] i | " +
			"DROP CHECK [IF EXISTS] name | DROP CONSTRAINT [IF EXISTS] name | " +
			"ADD " + foreignKeyForm + " | DROP FOREIGN KEY [IF EXISTS] name | AUTO_INCREMENT = n | " +
			"SET (ACCESS = 'public', " + tierOptions +
			"USE_USER_STORAGE = true, " + authorOption + "CODEC = 'row', COMMENT = 's')",
		Example: "ALTER TABLE chat.messages ADD COLUMN edited BOOLEAN NOT NULL DEFAULT FALSE"},
	RenameTable: {Area: areaTable, Text: "RENAME TABLE", Who: whoCreators, Class: Schema,
		Form:    "RENAME TABLE [ns.]t TO [ns.]name, ...",
		Example: "RENAME TABLE chat.messages TO chat.posts"},
	TruncateTable: {Area: areaTable, Text: "TRUNCATE TABLE", Who: whoDBA, Class: Schema,
		Form:    "TRUNCATE [TABLE] [ns.]t",
		Example: "TRUNCATE TABLE chat.messages",
		Note: "**It deletes the rows of all users and groups**. To delete one owner's rows, use " +
			"DELETE. On behalf of a user or group, it is refused if other owners have rows. " +
			"On behalf of a user, it is also refused if the table has grants or policies."},
	DropTable: {Area: areaTable, Text: "DROP TABLE", Who: whoCreators, Class: Schema,
		Form:    "DROP [USER | SHARED | STREAM | TEMPORARY] TABLE [IF EXISTS] [ns.]t, ...",
		Example: "DROP TABLE IF EXISTS chat.messages"},
	CreateIndex: {Area: areaTable, Text: "CREATE INDEX", Who: whoCreators, Class: Schema,
		Form: "CREATE [UNIQUE | FULLTEXT | VECTOR] INDEX [[IF NOT EXISTS] i] ON [ns.]t (column, ...) " +
			"[WITH (language = 'l', tokenizer = 1 | 2)]",
		Example: "CREATE INDEX by_sender ON chat.messages (sender, id)"},
	DropIndex: {Area: areaTable, Text: "DROP INDEX", Who: whoCreators, Class: Schema,
		Form:    "DROP INDEX [IF EXISTS] i ON [ns.]t",
		Example: "DROP INDEX IF EXISTS by_sender ON chat.messages"},
	ShowIndexes: {Area: areaTable, Text: "SHOW INDEX", Who: whoReaders, Class: Session,
		Form: "SHOW INDEX | INDEXES | KEYS FROM [ns.]t", Example: "SHOW INDEX FROM chat.messages"},
	ShowTables: {Area: areaTable, Text: "SHOW TABLES", Who: whoAll, Class: Session,
		Form: "SHOW TABLES [IN [NAMESPACE] ns]", Example: "SHOW TABLES IN chat"},
	DescribeTable: {Area: areaTable, Text: "DESCRIBE", Who: whoReaders, Class: Session,
		Form:    "DESCRIBE | DESC [ns.]t [HISTORY] | SHOW COLUMNS FROM [ns.]t",
		Example: "DESCRIBE chat.messages"},
	ShowCreateTable: {Area: areaTable, Text: "SHOW CREATE TABLE", Who: whoReaders, Class: Session,
		Form: "SHOW CREATE TABLE [ns.]t", Example: "SHOW CREATE TABLE chat.messages"},

	Grant: {Area: areaRules, Text: "GRANT", Who: whoMakers, Class: Schema,
		Form:    "GRANT " + privileges + " ON [ns.]t TO " + tableGrantees,
		Example: "GRANT INSERT, DELETE ON chat.messages TO reader"},
	Revoke: {Area: areaRules, Text: "REVOKE", Who: whoMakers, Class: Schema,
		Form:    "REVOKE " + privileges + " ON [ns.]t FROM " + tableGrantees,
		Example: "REVOKE INSERT (id), UPDATE (id) ON chat.messages FROM user, writer"},
	ShowGrants: {Area: areaRules, Text: "SHOW GRANTS", Who: whoAll, Class: Session,
		Form: "SHOW GRANTS [ON [ns.]t]", Example: "SHOW GRANTS ON chat.messages"},
	CreatePolicy: {Area: areaRules, Text: "CREATE POLICY", Who: whoMakers, Class: Schema,
		Form: "CREATE [OR REPLACE] POLICY [IF NOT EXISTS] p ON [ns.]t " +
			"[FOR INSERT | UPDATE | DELETE, ...] [TO " + tableGrantees + "] CHECK (condition)",
		Example: "CREATE POLICY brief ON chat.messages FOR INSERT CHECK (LENGTH(NEW.content) < 500)"},
	DropPolicy: {Area: areaRules, Text: "DROP POLICY", Who: whoMakers, Class: Schema,
		Form:    "DROP POLICY [IF EXISTS] p ON [ns.]t",
		Example: "DROP POLICY IF EXISTS brief ON chat.messages"},
	ShowPolicies: {Area: areaRules, Text: "SHOW POLICIES", Who: whoAll, Class: Session,
		Form: "SHOW POLICIES [ON [ns.]t]", Example: "SHOW POLICIES"},

	CreateUser: {Area: areaUser, Text: "CREATE USER", Who: whoMakers, Class: Account,
		Form: "CREATE USER [IF NOT EXISTS] 'id' [WITH] [PASSWORD [HASH] 'p' | API KEY] [READ ONLY] " +
			"[ROLE user | service | dba | monitor] [EMAIL 'e' [VERIFIED]] [STORAGE 'id'] " +
			"[ACCOUNT LOCK]",
		Note: "The default role is user. A service can create only accounts with that role, " +
			"without API KEY, VERIFIED or STORAGE, and can't reuse the id of a dropped user. " +
			"VERIFIED [vouches for the address](../access/addresses.md). " +
			"HASH takes [another system's hash](../access/accounts.md#imported-passwords).",
		Example: "CREATE USER 'alice' WITH PASSWORD 'plum-Kettle-47' ROLE user " +
			"EMAIL 'alice@example.com'"},
	AlterUser: {Area: areaUser, Text: "ALTER USER", Who: whoSelf, Class: Account,
		Form: "ALTER USER 'id' SET PASSWORD [HASH] 'p' | API KEY | READ ONLY | READ WRITE | " +
			"ROLE r | EMAIL 'e' [VERIFIED] | STORAGE 'id' | NULL; " +
			"ALTER USER 'id' ACCOUNT LOCK | ACCOUNT UNLOCK | DROP TOTP",
		Note: "ACCOUNT LOCK [suspends](../access/accounts.md#suspension) an account, and DROP TOTP " +
			"removes its [second factor](../access/second-factor.md#a-lost-device). A service can use " +
			"both on accounts with the role user. Nobody can use them on their own account.",
		Example: "ALTER USER 'alice' SET ROLE service"},
	DropUser: {Area: areaUser, Text: "DROP USER", Who: whoDBA, Class: Account,
		Form: "DROP USER [IF EXISTS] 'id'", Example: "DROP USER IF EXISTS 'alice'"},
	RestoreUser: {Area: areaUser, Text: "RESTORE USER", Who: whoDBA, Class: Account,
		Form: "RESTORE USER 'id'", Example: "RESTORE USER 'alice'"},
	ShowUsers: {Area: areaUser, Text: "SHOW USERS", Who: whoDBA, Class: Session,
		Form: "SHOW USERS", Example: "SHOW USERS"},

	CreateGroup: {Area: areaGroup, Text: "CREATE GROUP", Class: Account,
		Who:     "dba, service; any user if auth.user_groups is on and no id is given",
		Form:    "CREATE GROUP [IF NOT EXISTS] ['id'] [WITH (name = 's', join = 'invite' | 'open')]",
		Example: "CREATE GROUP 'room-42' WITH (name = 'Holidays')"},
	AlterGroup: {Area: areaGroup, Text: "ALTER GROUP", Class: Account,
		Who: whoAdmins + "; any member can remove themselves; only dba and service set payer",
		Form: "ALTER GROUP 'id' ADD MEMBER 'user' [ROLE reader | writer | admin] | " +
			"SET MEMBER 'user' ROLE r | DROP MEMBER 'user' | " +
			"SET (name = 's', join = 'invite' | 'open', payer = 'creator' | 'group')",
		Example: "ALTER GROUP 'room-42' ADD MEMBER 'alice' ROLE writer"},
	DropGroup: {Area: areaGroup, Text: "DROP GROUP", Who: whoAdmins, Class: Account,
		Form: "DROP GROUP [IF EXISTS] 'id'", Example: "DROP GROUP IF EXISTS 'room-42'"},
	ShowGroups: {Area: areaGroup, Text: "SHOW GROUPS", Who: whoJobs, Class: Session,
		Form: "SHOW GROUPS", Example: "SHOW GROUPS"},
	ShowMembers: {Area: areaGroup, Text: "SHOW MEMBERS", Who: whoMembers, Class: Session,
		Form: "SHOW MEMBERS OF 'id'", Example: "SHOW MEMBERS OF 'room-42'"},
	CreateInvite: {Area: areaGroup, Text: "CREATE INVITE", Who: whoAdmins, Class: Account,
		Form: "CREATE INVITE FOR GROUP 'id' [ROLE reader | writer | admin] " +
			"[WITH (expires = '7d', uses = n, user = 'id')]",
		Example: "CREATE INVITE FOR GROUP 'room-42' WITH (expires = '1d', uses = 10)"},
	JoinByInvite: {Area: areaGroup, Text: "JOIN GROUP BY INVITE", Class: Account,
		Who:     "anyone who has the token; only the invited user if it names one",
		Form:    "JOIN GROUP BY INVITE 'token'",
		Example: "JOIN GROUP BY INVITE 'MZ4QJ7XH2KD5TWB3NRV6YCAFGEcm9vbS00Mg'"},
	DropInvite: {Area: areaGroup, Text: "DROP INVITE", Class: Account,
		Who:     whoAdmins + "; the invited user",
		Form:    "DROP INVITE [IF EXISTS] 'token'",
		Example: "DROP INVITE 'MZ4QJ7XH2KD5TWB3NRV6YCAFGEcm9vbS00Mg'"},
	ShowInvites: {Area: areaGroup, Text: "SHOW INVITES", Class: Session,
		Who: "any user (those addressed to them, and those of groups they are an admin of); " +
			"service and dba (all)",
		Form: "SHOW INVITES", Example: "SHOW INVITES"},
	JoinGroup: {Area: areaGroup, Text: "JOIN GROUP", Class: Account,
		Who:  "any user, if the group is open",
		Form: "JOIN GROUP 'id'", Example: "JOIN GROUP 'room-42'"},
	ShowOpenGroups: {Area: areaGroup, Text: "SHOW OPEN GROUPS", Who: whoAll, Class: Session,
		Form: "SHOW OPEN GROUPS", Example: "SHOW OPEN GROUPS"},
	OpenDirectGroup: {Area: areaGroup, Text: "OPEN DIRECT GROUP", Class: Account,
		Who:  "dba, service; any user if auth.user_groups or auth.signup is on, or the group exists",
		Form: "OPEN DIRECT GROUP WITH 'user'", Example: "OPEN DIRECT GROUP WITH 'alice'"},
	BlockUser: {Area: areaGroup, Text: "BLOCK USER", Who: whoAll, Class: Account,
		Form: "BLOCK USER 'id'", Example: "BLOCK USER 'mallory'"},
	UnblockUser: {Area: areaGroup, Text: "UNBLOCK USER", Who: whoAll, Class: Account,
		Form: "UNBLOCK USER 'id'", Example: "UNBLOCK USER 'mallory'"},
	ShowBlockedUsers: {Area: areaGroup, Text: "SHOW BLOCKED USERS", Class: Session,
		Who:  "any user (only their own)",
		Form: "SHOW BLOCKED USERS", Example: "SHOW BLOCKED USERS"},

	ExportUserData: {Area: areaOwner, Text: "EXPORT USER DATA", Class: Work, Who: whoOwnData,
		Form: "EXPORT USER DATA [FOR 'id']", Example: "EXPORT USER DATA"},
	ShowExports: {Area: areaOwner, Text: "SHOW EXPORTS", Class: Session, Who: whoOwn,
		Form: "SHOW EXPORTS", Example: "SHOW EXPORTS"},
	ImportUserData: {Area: areaOwner, Text: "IMPORT USER DATA", Class: Work, Who: whoOwnData,
		Form:    "IMPORT USER DATA FROM 'export id' | FILE('name') [AS 'id']",
		Example: "IMPORT USER DATA FROM FILE('alice.zip') AS 'alice'"},
	ShowUsage: {Area: areaOwner, Text: "SHOW USAGE", Class: Session, Who: whoOwnData,
		Form: "SHOW USAGE [FOR 'id']", Example: "SHOW USAGE FOR 'alice'"},
	CopyUser: {Area: areaOwner, Text: "COPY USER", Class: Work, Who: whoOwnData,
		Form: "COPY USER 'id' TO 'id'", Example: "COPY USER 'alice' TO 'alice-test'"},
	CopyFile: {Area: areaOwner, Text: "COPY FILE", Class: Write, Who: whoMakers,
		Form:    "COPY FILE 'id' IN ns FROM {USER | GROUP} 'id' TO {USER | GROUP} 'id'",
		Example: "COPY FILE '01JHV3Q8Z5N4T7W2K9XB6MCDRE' IN chat FROM USER 'alice' TO GROUP 'room-42'",
		Note: "Returns the `id` of the copy. " +
			"See [files](../data/files.md#copying-to-another-owner)."},
	EraseUser: {Area: areaOwner, Text: "ERASE USER", Class: Work, Who: whoOwn,
		Form: "ERASE USER 'id' [WITH GROUPS]", Example: "ERASE USER 'alice'",
		Note: "WITH GROUPS also erases the groups that the user created and that never had " +
			"another member, unless they pay for themselves."},

	BackupDatabase: {Area: areaBackup, Text: "BACKUP DATABASE", Class: Work, Who: whoDBA,
		Form: "BACKUP DATABASE" + backupTo, Example: "BACKUP DATABASE TO STORAGE 'archive'"},
	BackupNamespace: {Area: areaBackup, Text: "BACKUP NAMESPACE", Class: Work, Who: whoDBA,
		Form:    "BACKUP NAMESPACE ns" + backupTo,
		Example: "BACKUP NAMESPACE chat TO STORAGE 'archive' PATH 'chat' INCREMENTAL"},
	BackupUser: {Area: areaBackup, Text: "BACKUP USER", Class: Work, Who: whoDBA,
		Form: "BACKUP USER 'id'" + backupTo, Example: "BACKUP USER 'alice' TO STORAGE 'archive'"},
	DropBackup: {Area: areaBackup, Text: "DROP BACKUP", Class: Work, Who: whoDBA,
		Form: "DROP BACKUP 'id'", Example: "DROP BACKUP '01JDB7Q8W0G5S6T7V8X9Y0Z1A2'"},
	ShowBackups: {Area: areaBackup, Text: "SHOW BACKUPS", Class: Session, Who: whoDBA,
		Form:    "SHOW BACKUPS [IN STORAGE 'id'] | SHOW BACKUP FOR DATABASE | NAMESPACE ns",
		Example: "SHOW BACKUPS"},
	RestoreDatabase: {Area: areaBackup, Text: "RESTORE DATABASE", Class: Work, Who: whoDBA,
		Form: "RESTORE DATABASE" + restoreFrom, Example: "RESTORE DATABASE FROM STORAGE 'archive'"},
	RestoreNamespace: {Area: areaBackup, Text: "RESTORE NAMESPACE", Class: Work, Who: whoDBA,
		Form:    "RESTORE NAMESPACE ns [AS ns2]" + restoreFrom,
		Example: "RESTORE NAMESPACE chat AS before FROM STORAGE 'archive' UNTIL '2026-07-01 12:00:00'"},
	RestoreTable: {Area: areaBackup, Text: "RESTORE TABLE", Class: Work, Who: whoDBA,
		Form: "RESTORE TABLE [ns.]t [AS [ns.]t2] FROM STORAGE 'id' [PATH 'p'] [UNTIL 'timestamp'] " +
			"[WITH DROPPED USERS]",
		Example: "RESTORE TABLE chat.messages AS chat.messages_before FROM STORAGE 'archive'"},
	RestoreUserData: {Area: areaBackup, Text: "RESTORE USER FROM", Class: Work, Who: whoDBA,
		Form: "RESTORE USER 'id'" + restoreFrom, Example: "RESTORE USER 'alice' FROM STORAGE 'archive'"},
	RestoreShard: {Area: areaBackup, Text: "RESTORE SHARD", Class: Work, Who: whoDBA,
		Form: "RESTORE SHARD n FROM STORAGE 'id' [PATH 'p'] [UNTIL 'timestamp'] " +
			"[WITH DROPPED USERS]",
		Example: "RESTORE SHARD 2 FROM STORAGE 'archive'"},

	CreateFlow: {Area: areaFlow, Text: "CREATE FLOW", Class: Schema, Who: whoFlows,
		Form: "CREATE [OR REPLACE] FLOW [ns.]f ON INSERT, UPDATE, DELETE OF [ns.]t | STREAM [ns.]t | " +
			"SCHEDULE 'cron' [TIME ZONE 'z'] [FOR EACH USER | GROUP | OWNER [IN [ns.]t]] | " +
			"ACTION 'action' | RUN [(name type, ...) [COMMENT 'text']] " +
			"[WHEN condition] [AS USER 'id'] " +
			"DO ([STEP name] [WHEN condition] statement | WAIT '10m' | WAIT UNTIL TIME value | " +
			"WAIT UNTIL SELECT ... [TIMEOUT '1h'] | FOR EACH name IN (SELECT ...) DO (...) | " +
			"HTTP GET | POST | PUT | PATCH | DELETE url [HEADERS (name = value, ...)] [BODY value] " +
			"[ACCEPT (status, ...)] [STREAM 'path' INTO [ns.]t.column WHERE condition] | " +
			"PUSH TO USER {value | SELECT ...} BODY value [TTL '1d'] [URGENCY 'high'] | " +
			"GENERATE USING model " +
			"MESSAGES (SELECT ...) [TOOLS ([FLOW] p [WITH APPROVAL [TIMEOUT '1d']], ...) " +
			"[ROUNDS n] [LABEL value]] [SCHEMA 'json'] " +
			"INTO [ns.]t.column [PARTS column [WITH REASONING]] WHERE condition " +
			"[ON ERROR CONTINUE] | " +
			"RUN FLOW g [WITH (name = value, ...)]; ...) [WITH (retries = n, " +
			"backoff = 's', timeout = 's', concurrency = n, owner_concurrency = n, " +
			"start = 'now' | 'earliest' | seq, missed = 'skip' | 'run', " +
			"overlap = 'skip' | 'queue' | 'allow', final = '400-499', rate = '10/s', " +
			"keep_texts = false, stream_interval = '240ms')]",
		Example: "CREATE FLOW chat.welcome ON INSERT OF chat.messages WHEN NEW.content = 'hello' " +
			"DO (INSERT INTO chat.messages (sender, content) VALUES ('bot', 'Welcome!'))"},
	AlterFlow: {Area: areaFlow, Text: "ALTER FLOW", Class: Schema, Who: whoFlows,
		Form: "ALTER FLOW f PAUSE | RESUME | SET (retries = n, schedule = 'cron', " +
			"secret_name = 's', ...)",
		Example: "ALTER FLOW chat.welcome PAUSE"},
	DropFlow: {Area: areaFlow, Text: "DROP FLOW", Class: Schema, Who: whoFlows,
		Form: "DROP FLOW [IF EXISTS] f", Example: "DROP FLOW chat.welcome"},
	RunFlow: {Area: areaFlow, Text: "RUN FLOW", Class: Work, Who: whoFlows,
		Form:    "RUN FLOW f [WITH (name = value, ...)]",
		Example: "RUN FLOW chat.nightly",
		Note: "The flow must be an ON RUN or ON SCHEDULE flow, such as `CREATE FLOW chat.nightly " +
			"ON RUN DO (DELETE FROM chat.messages WHERE sender = 'bot')`."},
	ReplayFlow: {Area: areaFlow, Text: "REPLAY FLOW", Class: Work, Who: whoFlows,
		Form:    "REPLAY FLOW f FROM seq | 'earliest' | 'now'",
		Example: "REPLAY FLOW chat.welcome FROM 'earliest'"},
	ShowFlows: {Area: areaFlow, Text: "SHOW FLOWS", Class: Session, Who: whoOwn,
		Form: "SHOW FLOWS", Example: "SHOW FLOWS"},
	ShowFlowRuns: {Area: areaFlow, Text: "SHOW FLOW RUNS", Class: Session, Who: whoOwn,
		Form: "SHOW FLOW RUNS [FOR f]", Example: "SHOW FLOW RUNS FOR chat.welcome"},
	ExplainFlowRun: {Area: areaFlow, Text: "EXPLAIN FLOW RUN", Class: Session, Who: whoOwn,
		Form: "EXPLAIN FLOW RUN 'id'", Example: "EXPLAIN FLOW RUN '7-3-922597592561352704'"},
	RetryFlowRun: {Area: areaFlow, Text: "RETRY FLOW RUN", Class: Work, Who: whoFlows,
		Form:    "RETRY FLOW RUN 'id' [CURRENT VERSION]",
		Example: "RETRY FLOW RUN '7-3-922597592561352704'"},
	RetryFlow: {Area: areaFlow, Text: "RETRY FLOW", Class: Work, Who: whoFlows,
		Form: "RETRY FLOW f [CURRENT VERSION]", Example: "RETRY FLOW chat.welcome CURRENT VERSION"},
	CancelFlowRun: {Area: areaFlow, Text: "CANCEL FLOW RUN", Class: Work, Who: whoFlows,
		Form: "CANCEL FLOW RUN 'id'", Example: "CANCEL FLOW RUN '7-3-922597592561352704'"},
	ApproveToolCall: {Area: areaFlow, Text: "APPROVE TOOL CALL", Class: Account,
		Who: "any user (only their own)", Form: "APPROVE TOOL CALL 'id' [SHOWN 'part']",
		Example: "APPROVE TOOL CALL '7-3-922597592561352704.K5TQ2ZJH7MWD4XBN'",
		Note: "The id is the `approval.id` in the parts of a GENERATE step. SHOWN takes the " +
			"JSON of the part that the user saw, and is required unless the row is the user's own."},
	DenyToolCall: {Area: areaFlow, Text: "DENY TOOL CALL", Class: Account,
		Who: "any user (only their own)", Form: "DENY TOOL CALL 'id'",
		Example: "DENY TOOL CALL '7-3-922597592561352704.K5TQ2ZJH7MWD4XBN'"},

	CreateProcedure: createProcedureInfo, DropProcedure: dropProcedureInfo, Call: callInfo,
	GrantExecute: grantExecuteInfo, RevokeExecute: revokeExecuteInfo,
	ShowProcedures: showProceduresInfo, ShowCreateProcedure: showCreateProcedureInfo,
	ShowProcedureGrants: showProcedureGrantsInfo,

	CreateWebhook: createWebhookInfo, ShowWebhooks: showWebhooksInfo, DropWebhook: dropWebhookInfo,
	CreateModel: createModelInfo, AlterModel: alterModelInfo, ShowModels: showModelsInfo,
	GrantModel: grantModelInfo, RevokeModel: revokeModelInfo, DropModel: dropModelInfo,

	ShowChanges: showChangesInfo, UndoChanges: undoChangesInfo,

	CreateTopic: {Area: areaTopic, Text: "CREATE TOPIC", Class: Schema, Who: whoMakers,
		Form:    "CREATE TOPIC [IF NOT EXISTS] [ns.]t [PARTITIONS n] [WITH (order = 'row' | 'owner')]",
		Example: "CREATE TOPIC chat.news"},
	AlterTopic: {Area: areaTopic, Text: "ALTER TOPIC", Class: Schema, Who: whoMakers,
		Form: "ALTER TOPIC t ADD SOURCE [ns.]t ON INSERT, UPDATE, DELETE [WHERE condition] " +
			"[WITH (payload = 'key' | 'full' | 'diff')] | DROP SOURCE [ns.]t",
		Example: "ALTER TOPIC chat.news ADD SOURCE chat.messages ON INSERT WHERE sender <> 'bot'"},
	DropTopic: {Area: areaTopic, Text: "DROP TOPIC", Class: Schema, Who: whoMakers,
		Form: "DROP TOPIC [IF EXISTS] t", Example: "DROP TOPIC chat.news"},
	Consume: {Area: areaTopic, Text: "CONSUME", Class: Work, Who: whoMakers,
		Form: "CONSUME FROM t [GROUP 'g'] [PARTITION p] [FROM EARLIEST | LATEST | offset] [LIMIT n] " +
			"[WAIT 's'] [VISIBILITY 's']",
		Example: "CONSUME FROM chat.news GROUP 'workers' LIMIT 10 WAIT '30s'"},
	Ack: {Area: areaTopic, Text: "ACK", Class: Work, Who: whoMakers,
		Form:    "ACK t GROUP 'g' [PARTITION p] UPTO OFFSET o",
		Example: "ACK chat.news GROUP 'workers' UPTO OFFSET 9"},
	RetryTopic: {Area: areaTopic, Text: "RETRY TOPIC", Class: Work, Who: whoMakers,
		Form:    "RETRY TOPIC t GROUP 'g' [PARTITION p [OFFSET o]]",
		Example: "RETRY TOPIC chat.news GROUP 'workers'"},
	Extend: extendInfo, Nack: nackInfo, ShowTopics: showTopicsInfo,
	ResetConsumerGroup: resetConsumerGroupInfo, DropConsumerGroup: dropConsumerGroupInfo,

	ShowSettings: {Area: areaOther, Text: "SHOW SETTINGS", Who: whoDBA, Class: Session,
		Form: "SHOW SETTINGS", Example: "SHOW SETTINGS"},
	ClearCache: {Area: areaOther, Text: "CLEAR CACHE", Who: whoDBA, Class: Session,
		Form: "CLEAR CACHE", Example: "CLEAR CACHE"},
	ShowLiveQueries: {Area: areaLive, Text: "SHOW LIVE QUERIES", Who: whoOwn, Class: Session,
		Form: "SHOW LIVE QUERIES", Example: "SHOW LIVE QUERIES"},
	KillLiveQuery: {Area: areaLive, Text: "KILL LIVE QUERY", Who: whoOwn, Class: Session,
		Form: "KILL LIVE QUERY 'id'", Example: "KILL LIVE QUERY 'live-7'"},
	ShowProcesses: {Area: areaOther, Text: "SHOW PROCESSLIST", Who: whoOwn, Class: Session,
		Form: "SHOW [FULL] PROCESSLIST", Example: "SHOW PROCESSLIST"},
	KillQuery: {Area: areaOther, Text: "KILL QUERY", Who: whoOwn, Class: Session,
		Form: "KILL QUERY 'id'", Example: "KILL QUERY 'query-42'"},
	TraceDelivery: {Area: areaLive, Text: "TRACE DELIVERY", Who: whoOwn, Class: Session,
		Form:    "TRACE DELIVERY 'live id' FOR key | (key, ...)",
		Example: "TRACE DELIVERY 'live-7' FOR 42"},
	ShowStreams: {Area: areaLive, Text: "SHOW STREAMS", Who: whoAll, Class: Session,
		Form: "SHOW STREAMS", Example: "SHOW STREAMS"},
	Subscribe: {Area: areaLive, Text: "SUBSCRIBE", Who: whoOwnRows, Class: Session,
		Form: "SUBSCRIBE TO [ns.]t [WHERE ...] | SELECT ... " +
			"[OPTIONS (last_rows = n, from = seq, batch_size = n, " +
			"policy = 'replay' | 'conflate' | 'disconnect')]",
		Example: "SUBSCRIBE TO chat.messages OPTIONS (last_rows = 50)"},

	CreateStorage: {Area: areaStorage, Text: "CREATE STORAGE", Who: whoDBA, Class: Schema,
		Form: "CREATE STORAGE [IF NOT EXISTS] id TYPE filesystem | s3 | gcs | azure WITH (uri = 's' " +
			"[, shared_tables_template = 's'] [, user_tables_template = 's'] [, credentials = '{json}'])",
		Example: "CREATE STORAGE archive TYPE s3 WITH (uri = 's3://bucket/prefix?region=eu-west-1')"},
	AlterStorage: {Area: areaStorage, Text: "ALTER STORAGE", Who: whoDBA, Class: Schema,
		Form: "ALTER STORAGE id SET (uri = 's' | shared_tables_template = 's' | " +
			"user_tables_template = 's' | credentials = '{json}', ...)",
		Example: "ALTER STORAGE archive SET (uri = 's3://bucket/other')"},
	DropStorage: {Area: areaStorage, Text: "DROP STORAGE", Who: whoDBA, Class: Schema,
		Form: "DROP STORAGE [IF EXISTS] id", Example: "DROP STORAGE archive"},
	ShowStorages: {Area: areaStorage, Text: "SHOW STORAGES", Who: whoDBA, Class: Session,
		Form: "SHOW STORAGES", Example: "SHOW STORAGES"},
	CheckStorage: {Area: areaStorage, Text: "CHECK STORAGE", Who: whoDBA, Class: Session,
		Form: "CHECK STORAGE id", Example: "CHECK STORAGE local"},

	FlushTable: {Area: areaTier, Text: "FLUSH TABLE", Who: whoMakers, Class: Work,
		Form:    "[STORAGE] FLUSH TABLE [ns.]t [FOR USER 'id' | FOR GROUP 'id']",
		Example: "FLUSH TABLE chat.messages"},
	FlushAll: {Area: areaTier, Text: "FLUSH ALL", Who: whoMakers, Class: Work,
		Form: "[STORAGE] FLUSH ALL [IN ns]", Example: "FLUSH ALL IN chat"},
	CompactTable: {Area: areaTier, Text: "COMPACT TABLE", Who: whoMakers, Class: Work,
		Form: "[STORAGE] COMPACT TABLE [ns.]t", Example: "COMPACT TABLE chat.messages"},
	ShowManifest: {Area: areaTier, Text: "SHOW MANIFEST", Who: whoMakers, Class: Session,
		Form: "SHOW MANIFEST FOR [ns.]t", Example: "SHOW MANIFEST FOR chat.messages"},
	ShowStats: {Area: areaTier, Text: "SHOW STATS", Who: whoMakers, Class: Session,
		Form: "SHOW STATS FOR TABLE [ns.]t", Example: "SHOW STATS FOR TABLE chat.messages"},
	CheckTable: {Area: areaTier, Text: "CHECK TABLE", Who: whoDBA, Class: Session,
		Form: "CHECK TABLE [ns.]t", Example: "CHECK TABLE chat.messages"},
	ShowJobs: {Area: areaJob, Text: "SHOW JOBS", Who: whoJobs, Class: Session,
		Form: "SHOW JOBS", Example: "SHOW JOBS"},
	KillJob: {Area: areaJob, Text: "KILL JOB", Who: whoJobs, Class: Work,
		Form: "KILL JOB 'id'", Example: "KILL JOB '01JDB7Q8W0G5S6T7V8X9Y0Z1A2'"},
	WaitForJob: {Area: areaJob, Text: "WAIT FOR JOB", Who: whoJobs, Class: Session,
		Form:    "WAIT FOR JOB 'id' [TIMEOUT 's']",
		Example: "WAIT FOR JOB '01JDB7Q8W0G5S6T7V8X9Y0Z1A2' TIMEOUT '30s'"},

	Begin: {Area: areaTx, Text: "BEGIN", Who: whoAll, Class: Transaction,
		Form: "BEGIN [WORK | TRANSACTION] | START TRANSACTION", Example: "BEGIN"},
	Commit: {Area: areaTx, Text: "COMMIT", Who: whoAll, Class: Transaction,
		Form: "COMMIT [WORK | TRANSACTION]", Example: "COMMIT"},
	Rollback: {Area: areaTx, Text: "ROLLBACK", Who: whoAll, Class: Transaction,
		Form: "ROLLBACK [WORK | TRANSACTION]", Example: "ROLLBACK"},
	Savepoint: savepointInfo, RollbackToSavepoint: rollbackToSavepointInfo,
	ReleaseSavepoint: releaseSavepointInfo,

	CreateView:         createViewInfo,
	DropView:           dropViewInfo,
	ShowCreateView:     showCreateViewInfo,
	ShowCreateDatabase: showCreateDatabaseInfo,
	ShowTableStatus:    showTableStatusInfo,
	ShowTriggers:       showTriggersInfo,
	ShowEvents:         showEventsInfo,
	ShowRoutineStatus:  showRoutineStatusInfo,
	ShowCollation:      showCollationInfo,
	ShowCharacterSet:   showCharacterSetInfo,
	ShowEngines:        showEnginesInfo,

	ShowCluster: {Area: areaCluster, Text: "SHOW CLUSTER", Who: whoDBA, Class: Session,
		Form: "SHOW CLUSTER", Example: "SHOW CLUSTER"},
	ClusterJoin: {Area: areaCluster, Text: "CLUSTER JOIN", Who: whoDBA, Class: Schema,
		Form:    "CLUSTER JOIN 'number=host:port[/port]'",
		Example: "CLUSTER JOIN '4=db4.example.com:9000'"},
	ClusterLeave: {Area: areaCluster, Text: "CLUSTER LEAVE", Who: whoDBA, Class: Schema,
		Form: "CLUSTER LEAVE number", Example: "CLUSTER LEAVE 2"},
	ClusterReplace: {Area: areaCluster, Text: "CLUSTER REPLACE", Who: whoDBA, Class: Schema,
		Form:    "CLUSTER REPLACE number WITH 'number=host:port[/port]'",
		Example: "CLUSTER REPLACE 2 WITH '4=db4.example.com:9000'"},
	ClusterTransfer: {Area: areaCluster, Text: "CLUSTER TRANSFER", Who: whoDBA, Class: Schema,
		Form:    "CLUSTER TRANSFER LEADER OF shard TO number",
		Example: "CLUSTER TRANSFER LEADER OF 3 TO 2"},
	ClusterRebalance: {Area: areaCluster, Text: "CLUSTER REBALANCE", Who: whoDBA, Class: Schema,
		Form: "CLUSTER REBALANCE", Example: "CLUSTER REBALANCE"},
	ClusterRecover: {Area: areaCluster, Text: "CLUSTER RECOVER", Who: whoDBA, Class: Schema,
		Form:    "CLUSTER RECOVER SHARD shard [WITHOUT number, ... [EMPTY]]",
		Example: "CLUSTER RECOVER SHARD 3 WITHOUT 4, 5"},
	ClusterSplit: {Area: areaCluster, Text: "CLUSTER SPLIT", Who: whoDBA, Class: Work,
		Form: "CLUSTER SPLIT", Example: "CLUSTER SPLIT"},
	ClusterUpgrade: {Area: areaCluster, Text: "CLUSTER UPGRADE", Who: whoDBA, Class: Schema,
		Form: "CLUSTER UPGRADE", Example: "CLUSTER UPGRADE"},
	ClusterSnapshot: {Area: areaCluster, Text: "CLUSTER SNAPSHOT", Who: whoDBA, Class: Session,
		Form: "CLUSTER SNAPSHOT", Example: "CLUSTER SNAPSHOT"},
	SetStaleness: {Area: areaCluster, Text: "SET READ STALENESS", Who: whoAll, Class: Session,
		Form: "SET READ STALENESS 's' | OFF", Example: "SET READ STALENESS '5s'"},
}
