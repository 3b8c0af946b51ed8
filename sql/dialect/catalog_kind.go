package dialect

const (
	showFilter   = " [LIKE 'pattern' | WHERE condition]"
	noteAnyShape = "Has MySQL's columns; see " + schemaLink + "."
	noteNoRows   = "Returns no rows; see " + schemaLink + "."
	schemaLink   = "[reading the schema](../clients/mysql.md#reading-the-schema)"
)

// The rows of the table of kinds for views, and for MySQL's SHOW statements.
var (
	createViewInfo = KindInfo{Area: areaTable, Text: "CREATE VIEW", Class: Schema, Who: whoMakers,
		Form: "CREATE [OR REPLACE] VIEW [ns.]v [(column, ...)] AS SELECT ... | " +
			"ALTER VIEW [ns.]v [(column, ...)] AS SELECT ...",
		Example: "CREATE VIEW chat.texts AS SELECT id, content FROM chat.messages",
		Note:    "See [views](../data/sql.md#views)."}
	dropViewInfo = KindInfo{Area: areaTable, Text: "DROP VIEW", Class: Schema, Who: whoMakers,
		Form: "DROP VIEW [IF EXISTS] [ns.]v, ...", Example: "DROP VIEW chat.texts"}
	showCreateViewInfo = KindInfo{Area: areaTable, Text: "SHOW CREATE VIEW", Class: Session,
		Who: whoReaders, Form: "SHOW CREATE VIEW [ns.]v", Example: "SHOW CREATE VIEW chat.texts"}

	showCreateDatabaseInfo = KindInfo{Area: areaNamespace, Text: "SHOW CREATE DATABASE",
		Class: Session, Who: whoAll, Form: "SHOW CREATE DATABASE [IF NOT EXISTS] ns",
		Example: "SHOW CREATE DATABASE chat", Note: noteAnyShape}
	showTableStatusInfo = KindInfo{Area: areaTable, Text: "SHOW TABLE STATUS", Class: Session,
		Who: whoAll, Form: "SHOW TABLE STATUS [FROM ns]" + showFilter,
		Example: "SHOW TABLE STATUS FROM chat LIKE 'messages'", Note: noteAnyShape}
	showTriggersInfo = KindInfo{Area: areaOther, Text: "SHOW TRIGGERS", Class: Session, Who: whoAll,
		Form: "SHOW TRIGGERS [FROM ns]" + showFilter, Example: "SHOW TRIGGERS FROM chat",
		Note: noteNoRows}
	showEventsInfo = KindInfo{Area: areaOther, Text: "SHOW EVENTS", Class: Session, Who: whoAll,
		Form: "SHOW EVENTS [FROM ns]" + showFilter, Example: "SHOW EVENTS FROM chat", Note: noteNoRows}
	showRoutineStatusInfo = KindInfo{Area: areaOther, Text: "SHOW PROCEDURE STATUS", Class: Session,
		Who: whoAll, Form: "SHOW PROCEDURE | FUNCTION STATUS" + showFilter,
		Example: "SHOW PROCEDURE STATUS", Note: noteNoRows}
	showCollationInfo = KindInfo{Area: areaOther, Text: "SHOW COLLATION", Class: Session, Who: whoAll,
		Form: "SHOW COLLATION" + showFilter, Example: "SHOW COLLATION LIKE 'utf8mb4%'",
		Note: noteAnyShape}
	showCharacterSetInfo = KindInfo{Area: areaOther, Text: "SHOW CHARACTER SET", Class: Session,
		Who: whoAll, Form: "SHOW CHARACTER SET" + showFilter, Example: "SHOW CHARACTER SET",
		Note: noteAnyShape}
	showEnginesInfo = KindInfo{Area: areaOther, Text: "SHOW ENGINES", Class: Session, Who: whoAll,
		Form: "SHOW ENGINES", Example: "SHOW ENGINES", Note: noteAnyShape}
)
