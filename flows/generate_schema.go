package flows

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/google/jsonschema-go/jsonschema"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
)

// The validator follows references without a limit, so a circle would overflow the stack, and a
// chain could take exponential time. These bound a schema with its references expanded.
const (
	maxSchemaValues = 5000
	maxSchemaDepth  = 64
)

var (
	localReference = regexp.MustCompile(`^#/(\$defs|definitions)/([\w.-]+)$`)
	codeFence      = regexp.MustCompile("(?s)^\\s*```(?:json)?\\s*(.*?)\\s*```\\s*$")
	jsonTypeName   = regexp.MustCompile(`^(object|array|string|number|integer|boolean|null)$`)
)

// compileSchema checks the text after SCHEMA. Without a loader, the validator fetches nothing.
func compileSchema(text string) (resolved *jsonschema.Resolved, err error) {
	defer func() {
		if err != nil {
			err = fault.New(fault.InvalidParameter, "SCHEMA is not a usable JSON schema: %s",
				fault.Excerpt(err.Error(), maxErrorBytes))
		}
	}()
	var walk schemaWalk
	if err := json.Unmarshal([]byte(text), &walk.root); err != nil {
		return nil, err
	}
	if walk.root == nil {
		return nil, errors.New("it must be an object")
	}
	if err := walk.check("", walk.root, 0); err != nil {
		return nil, err
	}
	// The text may repeat a member, of which only the last was checked.
	checked, err := json.Marshal(walk.root)
	var schema jsonschema.Schema
	if err == nil {
		err = json.Unmarshal(checked, &schema)
	}
	if err != nil {
		return nil, err
	}
	return schema.Resolve(&jsonschema.ResolveOptions{ValidateDefaults: true})
}

type schemaWalk struct {
	root   map[string]any
	values int
}

// check visits the value of a member.
func (w *schemaWalk) check(name string, v any, depth int) error {
	if w.values++; w.values > maxSchemaValues || depth > maxSchemaDepth {
		return fmt.Errorf("it refers to itself, or has more than %d values or %d levels; simplify it",
			maxSchemaValues, maxSchemaDepth)
	}
	switch v := v.(type) {
	case map[string]any:
		for name, member := range v {
			if err := w.check(name, member, depth+1); err != nil {
				return err
			}
		}
	case []any:
		for _, item := range v {
			if err := w.check("", item, depth+1); err != nil {
				return err
			}
		}
	}
	return w.checkKeyword(name, v, depth)
}

// checkKeyword allows only the keywords with a $ whose targets are plain to see. That excludes
// other spellings such as $REF, which the validator would accept.
func (w *schemaWalk) checkKeyword(name string, v any, depth int) error {
	text, _ := v.(string)
	switch match := localReference.FindStringSubmatch(text); {
	case name == "$ref" && match != nil:
		definitions, _ := w.root[match[1]].(map[string]any)
		return w.check("", definitions[match[2]], depth+1)
	case name == "type" && depth == 1 && text != "" && !jsonTypeName.MatchString(text):
		return fmt.Errorf("%q is not a type; use one such as object", text)
	case name == "$defs", name == "definitions", name == "$comment", name == "$schema",
		name == "$id" && depth == 1:
	case strings.HasPrefix(name, "$"), depth == 1 && strings.EqualFold(name, "definitions"):
		return fmt.Errorf(`this use of %s is not supported; write references as "$ref": `+
			`"#/$defs/name"`, name)
	}
	return nil
}

// askForSchema is askWithinContext. With a SCHEMA, it leaves only JSON that matches in the column.
// Local servers enforce a schema only while no tool may be called, so they get a second chance.
func (g *generation) askForSchema(ctx context.Context) (modelapi.Answer, error) {
	for {
		answer, err := g.askWithinContext(ctx)
		if err != nil || g.Schema == "" {
			return answer, err
		}
		if !g.isLast(answer) {
			return answer, g.resetText(ctx, "")
		}
		text := codeFence.ReplaceAllString(g.Text, "$1")
		if err = g.checkAnswer(text, answer.Finish); err == nil {
			return answer, g.resetText(ctx, text)
		}
		if !g.mayCall() || answer.Finish != modelapi.FinishStop {
			return answer, err
		}
		g.mustAnswer = true
		if err := g.resetText(ctx, ""); err != nil {
			return answer, err
		}
	}
}

func (g *generation) checkAnswer(text string, finish modelapi.FinishReason) error {
	schema, err := compileSchema(g.Schema)
	if err != nil {
		return flowrun.Permanent(err)
	}
	var instance any
	// Readers disagree on which of two members with one name counts.
	err = cmp.Or(json.Unmarshal([]byte(text), &instance), wire.DecodeStrict([]byte(text), new(any)))
	if err == nil {
		err = schema.Validate(instance)
	}
	if err != nil {
		return flowrun.Permanent(fault.New(fault.PreconditionFailed, "the answer, which ended with "+
			"the reason %s, doesn't match SCHEMA (%s); use a model with structured output and enough "+
			"max_tokens", finish, fault.Excerpt(err.Error(), 300)))
	}
	return nil
}
