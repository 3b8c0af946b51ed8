package dialect

const (
	areaProcedure = "procedure"

	whoExecutes = "dba, service; users, members and visitors who were granted EXECUTE"
	whoDefiners = "dba; service, unless a dba defined the procedure"

	executeGranteeList = " user | reader | writer | admin | visitor, ..."
)

// The rows of the table of kinds that are about procedures.
var (
	createProcedureInfo = KindInfo{Area: areaProcedure, Text: "CREATE PROCEDURE", Class: Schema,
		Who: whoMakers,
		Form: "CREATE [OR REPLACE] PROCEDURE [ns.]p ([name type [DEFAULT literal], ...]) " +
			"[SQL SECURITY DEFINER | INVOKER] [COMMIT ON RETURN] [COMMENT 'text'] " +
			"DO (step; ...) where a step is " +
			"[STEP name] SELECT | INSERT | UPDATE | DELETE | REPLACE ..., or RAISE message [WHEN condition]",
		Example: "CREATE PROCEDURE chat.say(words TEXT) DO (RAISE 'say something' WHEN words = ''; " +
			"INSERT INTO chat.messages (content) VALUES (words) RETURNING id)",
		Note: "See [procedures](../access/procedures.md)."}
	dropProcedureInfo = KindInfo{Area: areaProcedure, Text: "DROP PROCEDURE", Class: Schema,
		Who: whoDefiners, Form: "DROP PROCEDURE [IF EXISTS] [ns.]p", Example: "DROP PROCEDURE chat.say"}
	callInfo = KindInfo{Area: areaProcedure, Text: "CALL", Class: Write, Who: whoExecutes,
		Form: "CALL [ns.]p [(value, ...) | USING (json_object)]", Example: "CALL chat.say('hello')"}
	grantExecuteInfo = KindInfo{Area: areaProcedure, Text: "GRANT EXECUTE", Class: Schema,
		Who: whoDefiners, Form: "GRANT EXECUTE ON PROCEDURE [ns.]p TO" + executeGranteeList,
		Example: "GRANT EXECUTE ON PROCEDURE chat.say TO user, writer"}
	revokeExecuteInfo = KindInfo{Area: areaProcedure, Text: "REVOKE EXECUTE", Class: Schema,
		Who: whoDefiners, Form: "REVOKE EXECUTE ON PROCEDURE [ns.]p FROM" + executeGranteeList,
		Example: "REVOKE EXECUTE ON PROCEDURE chat.say FROM writer"}
	showProceduresInfo = KindInfo{Area: areaProcedure, Text: "SHOW PROCEDURES", Class: Session,
		Who: whoAll, Form: "SHOW PROCEDURES [IN ns]", Example: "SHOW PROCEDURES",
		Note: "The role user sees only procedures that have a grant."}
	showCreateProcedureInfo = KindInfo{Area: areaProcedure, Text: "SHOW CREATE PROCEDURE",
		Class: Session, Who: whoMakers, Form: "SHOW CREATE PROCEDURE [ns.]p",
		Example: "SHOW CREATE PROCEDURE chat.say"}
	showProcedureGrantsInfo = KindInfo{Area: areaProcedure, Text: "SHOW GRANTS ON PROCEDURE",
		Class: Session, Who: whoMakers, Form: "SHOW GRANTS ON PROCEDURE [ns.]p",
		Example: "SHOW GRANTS ON PROCEDURE chat.say"}
)
