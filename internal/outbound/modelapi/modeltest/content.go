package modeltest

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
)

// The beginnings of files, which is all that the server checks.
const (
	PNG = "\x89PNG\r\n\x1a\n"
	PDF = "%PDF-1.7\n"
)

const pdfType = "application/pdf"

// TextOnly is the name of a model without vision.
const TextOnly = "text-only"

// SetContext limits the bytes of the texts in a request for an answer. 0 means no limit.
func (s *Server) SetContext(bytes int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.context = bytes
}

// fitContext reports whether a request fits, and otherwise refuses it in the way of its API.
func (s *Server) fitContext(x *exchange) bool {
	s.mu.Lock()
	limit, size := s.context, 0
	s.mu.Unlock()
	for _, m := range x.Messages {
		size += len(m.Text)
	}
	if limit == 0 || size <= limit ||
		x.API == modelapi.Ollama && !strings.Contains(x.Body, `"truncate":false`) {
		return true
	}
	f := Failure{Status: http.StatusBadRequest, Message: map[modelapi.API]string{
		modelapi.Anthropic: "prompt is too long",
		modelapi.Gemini:    "the input token count exceeds the maximum",
		modelapi.Ollama:    "the input length exceeds the context length",
	}[x.API]}
	if f.Message == "" {
		f.Code = "context_length_exceeded"
	}
	if x.API == modelapi.OpenAIResponses {
		streamResponses(&replyStream{x, Reply{Error: &f}})
	} else {
		x.fail(f)
	}
	return false
}

func showOllama(x *exchange) error {
	capabilities := []string{"completion", "vision"}
	if strings.Contains(x.Body, TextOnly) {
		capabilities = capabilities[:1]
	}
	x.respond(http.StatusOK, encode(object{"capabilities": capabilities}))
	return nil
}

// addFile adds a file to the next message.
func (x *exchange) addFile(name, mediaType string, data []byte, isDocument bool) error {
	switch {
	case x.Model == TextOnly && x.API == modelapi.Ollama:
	case x.Model == TextOnly:
		return errors.New("this model does not support image input")
	case http.DetectContentType(data) != mediaType || isDocument && mediaType != pdfType ||
		!isDocument && !strings.HasPrefix(mediaType, "image/"):
		return errors.New("the image or document does not match its type")
	default:
		x.files = append(x.files, modelapi.File{Name: name, MediaType: mediaType, Data: data})
	}
	return nil
}

// endMessage adds a message for the files that no text has followed.
func (x *exchange) endMessage(role modelapi.Role) {
	if x.files != nil {
		x.addText(role, "")
	}
}

type openAIFile struct {
	Filename string
	Data     string `json:"file_data"`
}

// readContent returns the text of a content in either of OpenAI's APIs, and adds its files.
func (x *exchange) readContent(content any) (string, error) {
	text, isText := content.(string)
	if isText {
		return text, nil
	}
	var parts []struct {
		openAIFile
		Type, Text string
		File       openAIFile
		Image      any `json:"image_url"`
	}
	err := json.Unmarshal([]byte(encode(content)), &parts)
	for _, p := range parts {
		switch string(x.API) + " " + p.Type {
		case "openai text", "openai-responses input_text", "openai-responses output_text":
			text += p.Text
			continue
		case "openai image_url":
			image, _ := p.Image.(object)
			p.Data, _ = image["url"].(string)
		case "openai-responses input_image":
			p.Data, _ = p.Image.(string)
		case "openai file":
			p.openAIFile = p.File
		case "openai-responses input_file":
		default:
			return "", fmt.Errorf("unknown type of part %q", p.Type)
		}
		mediaType, encoded, _ := strings.Cut(strings.TrimPrefix(p.Data, "data:"), ";base64,")
		data, invalid := base64.StdEncoding.DecodeString(encoded)
		err = cmp.Or(err, invalid, x.addFile(p.Filename, mediaType, data, p.Filename != ""))
	}
	return text, err
}

// outputFormat is how OpenAI and Anthropic ask for structured output.
type outputFormat struct {
	Type, Name string
	Strict     bool
	Schema     object
}

func (x *exchange) setFormat(f outputFormat) error {
	if f.Schema == nil {
		return nil
	}
	anthropic := x.API == modelapi.Anthropic
	if x.Schema = encode(f.Schema); !anthropic && (f.Name == "" || f.Schema["type"] != "object") ||
		(anthropic || f.Strict) && !isStrict(f.Schema, anthropic) {
		return errors.New("the schema is not supported")
	}
	return nil
}

func isStrict(schema any, anthropic bool) bool {
	s, _ := schema.(object)
	properties, _ := s["properties"].(object)
	required, _ := s["required"].([]any)
	for _, property := range properties {
		if !isStrict(property, anthropic) {
			return false
		}
	}
	if s["type"] == "object" {
		return s["additionalProperties"] == false && (anthropic || len(required) == len(properties))
	}
	return s == nil || isStrict(s["items"], anthropic) &&
		(!anthropic || s["minimum"] == nil && s["maximum"] == nil && s["maxItems"] == nil)
}
