package modelapi

import (
	"bytes"
	"encoding/json"
	"slices"
)

// schemaInstruction is always sent, since local servers enforce a schema without showing it to the
// model, and some services can't enforce one.
const schemaInstruction = "Your final answer must be only JSON, without Markdown, that matches " +
	"this JSON schema:\n"

// notForAnthropic has the keywords that Anthropic refuses.
var notForAnthropic = []string{"minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum",
	"multipleOf", "minLength", "maxLength", "minItems", "maxItems", "uniqueItems"}

// callsToolsWithSchema reports whether a model can call tools while a schema is enforced, or else
// refuses the request. Local servers apply it to all output, which silently prevents calls.
func (m Model) callsToolsWithSchema() bool {
	return m.API == Anthropic || m.API == Gemini || m.API != Ollama && m.isOpenAI()
}

// schemaMembers returns the members of a request that make the service enforce a schema.
func (m Model) schemaMembers(schema json.RawMessage) object {
	switch m.API {
	case Ollama:
		return object{"format": schema}
	case Gemini:
		return object{"generationConfig": object{"responseMimeType": "application/json",
			"responseJsonSchema": schema}}
	case Anthropic:
		closed := (&schemaCloser{without: notForAnthropic}).close(schema)
		return object{"output_config": object{"format": object{"type": "json_schema", "schema": closed}}}
	}
	var closer schemaCloser
	format := object{"name": "answer", "schema": closer.close(schema)}
	if format["strict"] = !closer.optional; m.API == OpenAI {
		return object{"response_format": object{"type": "json_schema", "json_schema": format}}
	}
	return object{"text": object{"format": merge(format, object{"type": "json_schema"})}}
}

// schemaCloser forbids the properties that a schema doesn't list, as OpenAI and Anthropic demand.
type schemaCloser struct {
	without  []string // keywords to remove
	optional bool     // a property is not required, which OpenAI's strict mode refuses
}

func (c *schemaCloser) close(schema json.RawMessage) json.RawMessage {
	var members map[string]json.RawMessage
	if json.Unmarshal(schema, &members) != nil {
		return schema // such as true
	}
	for name, member := range members {
		switch {
		case slices.Contains(c.without, name):
			delete(members, name)
		case name == "items":
			members[name] = c.close(member)
		case name == "properties" || name == "$defs" || name == "definitions" ||
			name == "anyOf" && members["properties"] == nil:
			members[name] = c.closeEach(member)
		}
	}
	var shape struct {
		Properties map[string]json.RawMessage
		Required   []string
	}
	if json.Unmarshal(schema, &shape) == nil && len(shape.Properties) > 0 {
		c.optional = c.optional || len(shape.Required) < len(shape.Properties)
		unlisted := func(name string) bool { return shape.Properties[name] == nil }
		if members["additionalProperties"] == nil && !slices.ContainsFunc(shape.Required, unlisted) {
			members["additionalProperties"] = json.RawMessage("false")
		}
	}
	closed, _ := marshal(members) // they are valid JSON
	return closed
}

// closeEach closes the schemas in an object or array. It keeps their order, in which a model writes
// the properties.
func (c *schemaCloser) closeEach(list json.RawMessage) (closed json.RawMessage) {
	d, copied := json.NewDecoder(bytes.NewReader(list)), 0
	for start, _ := d.Token(); d.More(); { // the list is valid JSON
		if start == json.Delim('{') {
			_, _ = d.Token() // the name
		}
		var schema json.RawMessage
		if d.Decode(&schema) != nil {
			return list
		}
		end := int(d.InputOffset())
		closed = append(append(closed, list[copied:end-len(schema)]...), c.close(schema)...)
		copied = end
	}
	return append(closed, list[copied:]...)
}
