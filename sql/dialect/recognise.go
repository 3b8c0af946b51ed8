package dialect

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// Words that statements begin with.
const (
	wordSelect    = "SELECT"
	wordWith      = "WITH"
	wordValues    = "VALUES"
	wordExplain   = "EXPLAIN"
	wordCreate    = "CREATE"
	wordAlter     = "ALTER"
	wordDrop      = "DROP"
	wordShow      = "SHOW"
	wordUse       = "USE"
	wordDescribe  = "DESCRIBE"
	wordDesc      = "DESC"
	wordSubscribe = "SUBSCRIBE"
	wordExecute   = "EXECUTE"
	wordBegin     = "BEGIN"
	wordStart     = "START"
	wordCommit    = "COMMIT"
	wordRollback  = "ROLLBACK"
	wordTruncate  = "TRUNCATE"
	wordKill      = "KILL"
	wordRestore   = "RESTORE"
	wordTrace     = "TRACE"
	wordFlush     = "FLUSH"
	wordCompact   = "COMPACT"
	wordStorage   = "STORAGE"
	wordCheck     = "CHECK"
	wordWait      = "WAIT"
	wordClear     = "CLEAR"
	wordCluster   = "CLUSTER"
	wordSet       = "SET"
	wordGroup     = "GROUP"
	wordMember    = "MEMBER"
	wordExport    = "EXPORT"
	wordImport    = "IMPORT"
	wordCopy      = "COPY"
	wordErase     = "ERASE"
	wordBackup    = "BACKUP"
)

// engineKinds are the statements that the query engine parses itself.
var engineKinds = map[string]Kind{
	wordSelect: Select, wordValues: Select, "INSERT": Insert, "UPDATE": Update, "DELETE": Delete,
	"REPLACE": Replace,
}

// ownWords are the first words of statements that are parsed here.
var ownWords = []string{
	wordWith, wordExplain, wordCreate, wordAlter, wordDrop, wordShow, wordUse, wordDescribe,
	wordDesc, wordSubscribe, wordExecute, wordTruncate, wordBegin, wordStart, wordCommit,
	wordRollback, wordKill, wordRestore,
	wordTrace, wordFlush, wordCompact, wordStorage, wordCheck, wordWait,
	wordClear, wordCluster, wordSet, wordExport, wordImport, wordCopy, wordErase,
	wordBackup, wordRun, wordReplay, wordRetry, wordConsume, wordAck, "GRANT", "REVOKE",
	wordCall, wordCancel, wordRename,
	wordJoin, wordOpen, wordBlock, wordUnblock,
	wordExtend, wordNack, wordReset, wordSavepoint, wordUndo, wordApprove, wordDeny,
}

// notOffered are the first words of statements that are SQL, and are refused by name.
var notOffered = strings.Fields(`ANALYZE BINLOG CACHE CHANGE CHECKSUM DEALLOCATE DECLARE DO END
	FETCH HANDLER HELP INSTALL LISTEN LOAD LOCK MERGE NOTIFY OPTIMIZE PREPARE PURGE REFRESH RELEASE
	REPAIR RESET RESIGNAL SHUTDOWN SIGNAL STOP TABLE UNINSTALL UNLISTEN UNLOCK VACUUM XA`)

// statement recognises the whole statement: its kind, and its node when it is
// one of our own.
func (p *parser) statement() (Kind, Node, error) {
	word := p.word()
	if kind, ok := engineKinds[word]; ok {
		return kind, nil, nil
	}
	if err := p.refuseStoredProgram(); err != nil {
		return 0, nil, err
	}
	if parse := p.acceptModelStatement(); parse != nil {
		return parse()
	}
	if parse := p.acceptProcedureStatement(); parse != nil {
		return parse()
	}
	if parse := p.acceptWebhookStatement(); parse != nil {
		return parse()
	}
	if parse := p.acceptChangesStatement(); parse != nil {
		return parse()
	}
	if parse := p.acceptCatalogStatement(); parse != nil {
		return parse()
	}
	if kind := p.acceptSavepointStatement(); kind != 0 {
		return p.savepoint(kind)
	}
	if p.mysql {
		if kind, node, err := p.sessionStatement(word); node != nil || err != nil {
			return kind, node, err
		}
	}
	switch word {
	case "":
		return p.openingSign()
	case wordWith:
		return p.with()
	case wordExplain:
		return p.explain()
	case wordCreate:
		return p.create()
	case wordAlter:
		return p.alter()
	case wordDrop:
		return p.drop()
	case wordShow:
		return p.show()
	case wordUse:
		return p.use()
	case wordDescribe, wordDesc:
		return p.describe()
	case wordSubscribe:
		return p.subscribe()
	case wordBegin, wordStart, wordCommit, wordRollback:
		return p.transaction(word)
	case wordTruncate:
		return p.truncateTable()
	case wordRename:
		return p.renameTables()
	case wordKill:
		return p.kill()
	case wordRestore:
		return p.restore()
	case wordTrace:
		return p.traceDelivery()
	case wordClear:
		return p.clearCache()
	case wordCluster:
		return p.cluster()
	case wordSet:
		return p.set()
	case "GRANT", "REVOKE":
		return p.tableGrant()
	}
	return p.tierStatement(word)
}

// tierStatement recognises what is about the cold tier and its jobs.
func (p *parser) tierStatement(word string) (Kind, Node, error) {
	switch word {
	case wordFlush:
		return p.flush()
	case wordCompact:
		return p.compact()
	case wordStorage:
		return p.storage()
	case wordCheck:
		return p.check()
	case wordWait:
		return p.waitForJob()
	case wordExport:
		return p.exportUserData()
	case wordImport:
		return p.importUserData()
	case wordCopy:
		if p.accept(wordCopy, "FILE") {
			return p.copyFile()
		}
		return p.copyUser()
	case wordErase:
		return p.eraseUser()
	case wordBackup:
		return p.backup()
	case wordRun:
		return p.runFlow()
	case wordReplay:
		return p.replayFlow()
	case wordRetry:
		return p.retry()
	case wordCancel:
		return p.cancelFlowRun()
	case wordApprove:
		return p.decideToolCall(ApproveToolCall)
	case wordDeny:
		return p.decideToolCall(DenyToolCall)
	case wordConsume:
		return p.consume()
	case wordAck:
		return p.ack()
	case wordExtend:
		return p.extend()
	case wordNack:
		return p.nack()
	case wordReset:
		if p.accept(wordReset, wordConsumer) {
			return p.resetConsumerGroup()
		}
	case wordJoin:
		return p.joinGroup()
	case wordOpen:
		return p.openDirectGroup()
	case wordBlock:
		return p.blockUser(BlockUser)
	case wordUnblock:
		return p.blockUser(UnblockUser)
	}
	return p.unknown(word)
}

// openingSign recognises a SELECT in parentheses.
func (p *parser) openingSign() (Kind, Node, error) {
	for p.acceptKind(LeftParen) {
	}
	switch p.word() {
	case wordSelect, wordWith, wordValues:
		return Select, nil, nil
	}
	return 0, nil, p.failExpected("a statement, such as SELECT")
}

// with recognises what WITH ... stands in front of.
func (p *parser) with() (Kind, Node, error) {
	depth := 0
	for i, t := range p.toks {
		switch t.Kind {
		case LeftParen:
			if depth == 0 && p.toks[i-1].Kind == RightParen {
				return Select, nil, nil // WITH a AS (...) (SELECT ...)
			}
			depth++
		case RightParen:
			depth--
		case Identifier:
			kind, ok := engineKinds[strings.ToUpper(t.Text(p.src))]
			if ok && depth == 0 && (kind == Select || p.toks[i-1].Kind == RightParen) {
				return kind, nil, nil
			}
		}
	}
	p.i = len(p.toks)
	return 0, nil, p.failExpected("SELECT after WITH")
}

// explain reads EXPLAIN [ANALYZE | LIVE] SELECT. The SELECT is cut out as text; running
// it judges the rest.
func (p *parser) explain() (Kind, Node, error) {
	p.next()
	if p.is(wordFlow, wordRun) {
		id, err := p.runID()
		if err != nil {
			return 0, nil, err
		}
		return p.complete(ExplainFlowRun, &ast.ExplainFlowRun{ID: id})
	}
	n := &ast.Explain{Analyze: p.accept("ANALYZE")}
	n.Live = !n.Analyze && p.accept("LIVE")
	if p.accept("FORMAT") {
		p.acceptOperator("=")
		n.JSON = !n.Live && p.accept("JSON")
		if !n.JSON && !p.accept("TREE") && !p.accept("TRADITIONAL") { // both are the default
			return 0, nil, p.unsupported("this EXPLAIN FORMAT is not supported; use FORMAT=TREE")
		}
	}
	start := p.peek()
	switch word := p.word(); word {
	case wordSelect, wordWith, wordValues:
	case "FORMAT", "PLAN", "INSERT", "UPDATE", "DELETE", "REPLACE", "ANALYZE", "EXTENDED",
		"VERBOSE":
		return 0, nil, p.unsupported("EXPLAIN %s is not supported; use EXPLAIN SELECT", word)
	default:
		if start.Kind == LeftParen || n.Live && p.atCall() {
			break
		}
		if next := p.i + 1; word != "" && (next == len(p.toks) || p.toks[next].Kind == Dot) {
			return 0, nil, p.unsupported("EXPLAIN of a table is not supported; use DESCRIBE")
		}
		return 0, nil, p.failExpected("a SELECT to explain")
	}
	n.Offset = int(start.Start - p.toks[0].Start)
	n.Query = p.src[start.Start:p.toks[len(p.toks)-1].End]
	return Explain, n, nil
}

// unknown refuses a statement that is not offered, or is none.
func (p *parser) unknown(word string) (Kind, Node, error) {
	if slices.Contains(notOffered, word) {
		p2 := *p
		p2.i++
		return 0, nil, p.refuse(strings.TrimSpace(word+" "+p2.secondWord(word)), "")
	}
	known := slices.Concat(ownWords, notOffered)
	for w := range engineKinds {
		known = append(known, w)
	}
	return 0, nil, p.fail(fault.InvalidSQL, "unknown statement %q%s",
		fault.Excerpt(p.peek().Text(p.src), maxExcerpt), suggest(word, known))
}

// secondWord returns the next word where the first alone names no statement.
func (p *parser) secondWord(first string) string {
	switch first {
	case "LOAD", "SET", "START", "LOCK", "UNLOCK", "CLUSTER", "KILL", "EXPORT", "IMPORT",
		"RENAME", "RUN":
		switch word := p.word(); word {
		case "DATA", "XML", "GLOBAL", "SESSION", "NAMES", "TRANSACTION", "TABLE", "TABLES", "ALL",
			"DATABASE", "NAMESPACE", "FLUSH", "COMPACT", "JOIN", "LEAVE", "CACHE", "JOB", "USER",
			"QUERY", "LIVE", "READ", "PASSWORD", "FLOW", "FOR":
			return word
		}
	}
	return ""
}

// refuse says that a statement is known and not offered.
func (p *parser) refuse(statement, instead string) error {
	if instead != "" {
		instead = "; " + instead
	}
	return p.unsupported("%s is not supported%s", statement, instead)
}

// object recognises the word behind CREATE, ALTER, DROP or SHOW that names no
// statement of ours: one of known is refused by name.
func (p *parser) object(verb string, own, known []string) error {
	word := p.word()
	for _, k := range known {
		if word == k {
			return p.at(0, p.refuse(verb+" "+word, ""))
		}
	}
	if word == "" {
		return p.failExpected(strings.Join(own, ", ") + " after " + verb)
	}
	return p.fail(fault.InvalidSQL, "unknown statement %s %s%s", verb,
		fault.Excerpt(p.peek().Text(p.src), maxExcerpt),
		suggest(word, append(append([]string(nil), own...), known...)))
}

// Objects that other databases, or later versions of this one, create and drop.
var otherObjects = []string{
	"AGGREGATE", "DATABASE", "DEFINER", "EVENT", "EXTENSION", "FULLTEXT", "FUNCTION",
	"LOGFILE", "MATERIALIZED", "PROCEDURE", "ROLE", "SCHEMA", "SEQUENCE",
	"SERVER", "SPATIAL", "SQL", "TABLESPACE", "TEMPORARY",
	"TRIGGER", "TYPE", "VIEW", "ALGORITHM", "ONLINE", "INSTANCE", "PREPARE",
}

func (p *parser) create() (Kind, Node, error) {
	p.next()
	switch {
	case p.accept("OR", "REPLACE", wordFlow):
		return p.createFlow(true)
	case p.accept(wordFlow):
		return p.createFlow(false)
	case p.accept(wordTopic):
		return p.createTopic()
	case p.accept("OR", "REPLACE", "POLICY"):
		return p.createPolicy(true)
	case p.accept("POLICY"):
		return p.createPolicy(false)
	case p.is("OR", "REPLACE"):
		return 0, nil, p.unsupported(
			"CREATE OR REPLACE is supported only for views, flows, policies, procedures, " +
				"webhooks and models; drop the object and create it again")
	case p.acceptDatabase():
		return p.createDatabase()
	case p.is("DATABASE"), p.is("SCHEMA"):
		return 0, nil, p.unsupported("CREATE %s is not supported; use CREATE NAMESPACE", p.word())
	case p.is("TEMPORARY", "TABLE"):
		return p.createTemporaryTable()
	case p.accept("NAMESPACE"):
		return p.createNamespace()
	case p.is("TABLE"), p.is("USER", "TABLE"), p.is("SHARED", "TABLE"), p.is("STREAM", "TABLE"):
		return p.createTable()
	case p.is("INDEX"), p.is("UNIQUE", "INDEX"), p.is("FULLTEXT", "INDEX"), p.is("VECTOR", "INDEX"):
		return p.createIndex()
	case p.accept("USER"):
		return p.createUser()
	case p.accept(wordGroup):
		return p.createGroup()
	case p.accept(wordInvite):
		return p.createInvite()
	case p.accept(wordStorage):
		return p.createStorage()
	case p.accept("SHARED"), p.accept("STREAM"):
		return 0, nil, p.failExpected("TABLE")
	}
	return 0, nil, p.object(wordCreate,
		[]string{"NAMESPACE", "USER", "SHARED", "STREAM", "TABLE", "INDEX", wordStorage,
			wordGroup},
		otherObjects)
}

func (p *parser) alter() (Kind, Node, error) {
	p.next()
	switch {
	case p.accept("NAMESPACE"):
		return p.alterNamespace()
	case p.acceptDatabase():
		return p.alterDatabase()
	case p.is("TABLE"), p.is("USER", "TABLE"), p.is("SHARED", "TABLE"), p.is("STREAM", "TABLE"):
		return p.alterTable()
	case p.accept("USER"):
		return p.alterUser()
	case p.accept(wordGroup):
		return p.alterGroup()
	case p.accept(wordStorage):
		return p.alterStorage()
	case p.accept(wordFlow):
		return p.alterFlow()
	case p.accept(wordTopic):
		return p.alterTopic()
	case p.is("POLICY"):
		return 0, nil, p.at(0, p.refuse("ALTER POLICY", "use CREATE OR REPLACE POLICY"))
	}
	return 0, nil, p.object(wordAlter,
		[]string{"NAMESPACE", "USER", "TABLE", wordStorage, wordGroup}, otherObjects)
}

func (p *parser) drop() (Kind, Node, error) {
	p.next()
	switch {
	case p.acceptDatabase():
		return p.dropDatabase()
	case p.is("DATABASE"), p.is("SCHEMA"):
		return 0, nil, p.unsupported("DROP %s is not supported; use DROP NAMESPACE", p.word())
	case p.is("TEMPORARY", "TABLE"):
		return p.dropTemporaryTable()
	case p.accept("NAMESPACE"):
		return p.dropNamespace()
	case p.is("TABLE"), p.is("USER", "TABLE"), p.is("SHARED", "TABLE"), p.is("STREAM", "TABLE"):
		return p.dropTable()
	case p.accept("INDEX"):
		return p.dropIndex()
	case p.accept("USER"):
		return p.dropUser()
	case p.accept(wordGroup):
		return p.dropGroup()
	case p.accept(wordInvite):
		return p.dropInvite()
	case p.accept(wordStorage):
		return p.dropStorage()
	case p.accept(wordBackup):
		return p.dropBackup()
	case p.accept(wordFlow):
		return p.dropFlow()
	case p.accept(wordTopic):
		return p.dropTopic()
	case p.accept(wordConsumer, wordGroup):
		return p.dropConsumerGroup()
	case p.accept("POLICY"):
		return p.dropPolicy()
	case p.accept("SHARED"), p.accept("STREAM"):
		return 0, nil, p.failExpected("TABLE")
	}
	return 0, nil, p.object(wordDrop,
		[]string{"NAMESPACE", "USER", "SHARED", "STREAM", "TABLE", "INDEX", wordStorage,
			wordGroup, wordBackup},
		otherObjects)
}

// clearCache reads CLEAR CACHE.
func (p *parser) clearCache() (Kind, Node, error) {
	p.next()
	if err := p.expect("CACHE"); err != nil {
		return 0, nil, err
	}
	return p.complete(ClearCache, &ast.ClearCache{})
}

// complete returns a statement that has nothing more to say.
func (p *parser) complete(k Kind, n Node) (Kind, Node, error) {
	if p.is("LIKE") || p.is("WHERE") {
		return 0, nil, p.unsupported("%s with %s is not supported; query the tables in the "+
			"system namespace instead", k, p.word())
	}
	if err := p.end(); err != nil {
		return 0, nil, err
	}
	return k, n, nil
}
