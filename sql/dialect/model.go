package dialect

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

const (
	areaModel = "model"
	wordModel = "MODEL"
)

var modelOptionNames = []string{
	"api", "url", "name", "secret", "dimensions", "max_tokens", "daily_tokens", "options", "headers",
	"query",
}

// The rows of the table of kinds that are about models.
var (
	createModelInfo = KindInfo{Area: areaModel, Text: "CREATE MODEL", Class: Schema, Who: whoDBA,
		Form: "CREATE [OR REPLACE] MODEL [IF NOT EXISTS] m WITH (api = 'api', url = 'url', " +
			"name = 'name' [, secret = 'key'] [, dimensions = n] [, max_tokens = n] " +
			"[, daily_tokens = n] [, options = 'json'] [, headers = 'json'] [, query = 'a=b'])",
		Example: "CREATE MODEL mini WITH (api = 'openai', url = 'https://api.openai.com/v1', " +
			"name = 'text-embedding-3-small', secret = 'sk-example', dimensions = 384)",
		Note: "See [models](../data/models.md)."}
	alterModelInfo = KindInfo{Area: areaModel, Text: "ALTER MODEL", Class: Schema, Who: whoDBA,
		Form:    "ALTER MODEL m SET (option = value, ...)",
		Example: "ALTER MODEL mini SET (secret = 'sk-another')"}
	dropModelInfo = KindInfo{Area: areaModel, Text: "DROP MODEL", Class: Schema, Who: whoDBA,
		Form: "DROP MODEL [IF EXISTS] m", Example: "DROP MODEL mini"}
	showModelsInfo = KindInfo{Area: areaModel, Text: "SHOW MODELS", Class: Session, Who: whoAll,
		Form: "SHOW MODELS", Example: "SHOW MODELS",
		Note: "Only a dba sees more than the names. Users see the models granted to user or visitor."}
	grantModelInfo = KindInfo{Area: areaModel, Text: "GRANT EXECUTE ON MODEL", Class: Schema,
		Who: whoDBA, Form: "GRANT EXECUTE ON MODEL m TO" + executeGranteeList,
		Example: "GRANT EXECUTE ON MODEL mini TO user"}
	revokeModelInfo = KindInfo{Area: areaModel, Text: "REVOKE EXECUTE ON MODEL", Class: Schema,
		Who: whoDBA, Form: "REVOKE EXECUTE ON MODEL m FROM" + executeGranteeList,
		Example: "REVOKE EXECUTE ON MODEL mini FROM user"}
)

// acceptModelStatement is acceptProcedureStatement for models.
func (p *parser) acceptModelStatement() func() (Kind, Node, error) {
	switch {
	case p.accept(wordCreate, wordModel):
		return func() (Kind, Node, error) { return p.createModel(false) }
	case p.accept(wordCreate, "OR", "REPLACE", wordModel):
		return func() (Kind, Node, error) { return p.createModel(true) }
	case p.accept(wordAlter, wordModel):
		return p.alterModel
	case p.accept(wordDrop, wordModel):
		return p.dropModel
	case p.accept("GRANT", wordExecute, "ON", wordModel):
		return func() (Kind, Node, error) { return p.modelGrant(GrantModel, "TO") }
	case p.accept("REVOKE", wordExecute, "ON", wordModel):
		return func() (Kind, Node, error) { return p.modelGrant(RevokeModel, "FROM") }
	case p.accept(wordShow, "MODELS"):
		return func() (Kind, Node, error) { return p.complete(ShowModels, new(ast.ShowModels)) }
	}
	return nil
}

func (p *parser) createModel(replace bool) (_ Kind, _ Node, err error) {
	n := &ast.CreateModel{Replace: replace, IfNotExists: p.accept("IF", "NOT", "EXISTS")}
	if n.Replace && n.IfNotExists {
		return 0, nil, p.fail(fault.InvalidSQL, "use either OR REPLACE or IF NOT EXISTS, not both")
	}
	if n.Name, err = p.nameOrString(areaModel); err == nil {
		n.Options, err = p.modelOptions(wordWith)
	}
	if err != nil {
		return 0, nil, err
	}
	return CreateModel, n, nil
}

func (p *parser) alterModel() (_ Kind, _ Node, err error) {
	n := new(ast.AlterModel)
	if n.Name, err = p.nameOrString(areaModel); err == nil {
		n.Options, err = p.modelOptions("SET")
	}
	if err != nil {
		return 0, nil, err
	}
	return AlterModel, n, nil
}

// modelOptions reads keyword (option = value, ...) and the end of the statement. Its errors quote
// nothing, because a misplaced token may be the secret.
func (p *parser) modelOptions(keyword string) (map[string]string, error) {
	expected := func(what string) (map[string]string, error) {
		return nil, p.fail(fault.InvalidSQL, "expected %s; the syntax is %s (option = 'value', ...)",
			what, keyword)
	}
	if !p.accept(keyword) || !p.acceptKind(LeftParen) {
		return expected(keyword + " and a list of options")
	}
	options := make(map[string]string)
	for more := true; more; more = p.acceptKind(Comma) {
		name := p.peekNameOrString()
		if !slices.Contains(modelOptionNames, name) {
			return expected("one of the options " + strings.Join(modelOptionNames, ", "))
		}
		if _, repeated := options[name]; repeated {
			return nil, p.fail(fault.InvalidParameter, "option %s is specified twice; remove one", name)
		}
		if p.next(); !p.acceptOperator("=") {
			return expected("=")
		}
		switch p.peek().Kind { // a word would appear in system.processes
		case String:
			options[name] = UnquoteString(p.next().Text(p.src))
		case Number:
			options[name] = p.next().Text(p.src)
		default:
			return expected("a number, or a string in single quotes")
		}
	}
	if !p.acceptKind(RightParen) {
		return expected("a comma or )")
	}
	if p.i < len(p.toks) {
		return expected("the end of the statement")
	}
	return options, nil
}

func (p *parser) dropModel() (_ Kind, _ Node, err error) {
	n := &ast.DropModel{IfExists: p.ifExists()}
	if n.Name, err = p.nameOrString(areaModel); err != nil {
		return 0, nil, err
	}
	return p.complete(DropModel, n)
}

func (p *parser) modelGrant(k Kind, preposition string) (_ Kind, _ Node, err error) {
	n := &ast.ModelGrant{Revoke: k == RevokeModel}
	if n.Name, err = p.nameOrString(areaModel); err == nil {
		n.Grantees, err = p.executeGrantees(preposition)
	}
	if err != nil {
		return 0, nil, err
	}
	return p.complete(k, n)
}
