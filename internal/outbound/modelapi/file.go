package modelapi

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"
)

// MaxFileBytes bounds all files of a prompt. As base64, they fit Anthropic's 32 MB.
const MaxFileBytes = 20 << 20

const pdfType = "application/pdf"

// File is an attachment of a user's message.
type File struct {
	Name, MediaType string
	Data            []byte
}

// Takes reports whether the API has a form for files of a type. A model may still refuse them.
func (a API) Takes(mediaType string) bool {
	switch mediaType {
	case "image/png", "image/jpeg", "image/webp":
		return true
	case "image/gif":
		return a != Gemini && a != Ollama
	case pdfType:
		return a != Ollama
	}
	return IsText(mediaType)
}

// IsText reports whether files of a type are sent as a part of the message's text.
func IsText(mediaType string) bool {
	kind, subtype, _ := strings.Cut(mediaType, "/")
	switch subtype[strings.LastIndexByte(subtype, '+')+1:] {
	case "json", "x-ndjson", "xml", "yaml", "x-yaml", "toml", "sql", "javascript", "x-sh":
		return kind == "application" || kind == "text"
	}
	return kind == "text"
}

// TextBytes returns the length of a text with roughly as many tokens as the file. Services scale
// images down, and most bytes of a large PDF are images and fonts.
func (f File) TextBytes() int {
	const image, largestPDF = 8000, 200_000
	switch {
	case IsText(f.MediaType):
		return len(f.Data)
	case f.MediaType == pdfType:
		return min(image+len(f.Data)/8, largestPDF)
	}
	return image
}

func (f File) dataURL() string {
	return "data:" + f.MediaType + ";base64," + base64.StdEncoding.EncodeToString(f.Data)
}

func refusedFile(format string, args ...any) *Error {
	return &Error{Kind: FileRefused, BadInput: true, Message: fmt.Sprintf(format, args...)}
}

// checkFiles returns a copy of the messages in which text files are a part of the text.
func (m Model) checkFiles(messages []Message) ([]Message, *Error) {
	checked, total := slices.Clone(messages), 0
	for i, message := range messages {
		checked[i].Files = nil
		for _, f := range message.Files {
			// Browsers take the type from the name, and Anthropic refuses a wrong one.
			if found := http.DetectContentType(f.Data); strings.HasPrefix(found, "image/") &&
				strings.HasPrefix(f.MediaType, "image/") {
				f.MediaType = found
			}
			switch total += len(f.Data); {
			case message.Role != RoleUser:
				return nil, refusedFile("only a user's message can have a file")
			case total > MaxFileBytes:
				return nil, refusedFile("the files have more than %d bytes; send fewer or smaller ones",
					MaxFileBytes)
			case !m.API.Takes(f.MediaType):
				return nil, refusedFile("the %s API takes no files of the type %.60q; send a PNG or JPEG "+
					"image, or a text file", m.API, f.MediaType)
			case !IsText(f.MediaType):
				f.Name = cmp.Or(f.Name, "document.pdf") // only a PDF's name is sent, and it needs one
				checked[i].Files = append(checked[i].Files, f)
			case !utf8.Valid(f.Data):
				return nil, refusedFile("the text file is not in UTF-8; save it with that encoding")
			default:
				checked[i].Text += fmt.Sprintf("\n\n<file name=%q>\n%s\n</file>", f.Name,
					strings.TrimPrefix(string(f.Data), "\uFEFF"))
			}
		}
	}
	return checked, nil
}

func (c *conversation) hasFiles() bool {
	return slices.ContainsFunc(c.turns, func(t turn) bool { return len(t.Files) > 0 })
}

// content returns the files and then the text of a message, as the parts of an API.
func (m Message) content(file func(File) any, text func(string) any) (parts []any) {
	for _, f := range m.Files {
		parts = append(parts, file(f))
	}
	if m.Text != "" {
		parts = append(parts, text(m.Text))
	}
	return parts
}

// ollamaLacksVision reports whether a model is known to take no images, which Ollama would ignore.
func (m Model) ollamaLacksVision(ctx context.Context, client *http.Client) bool {
	body, failure := m.post(ctx, client, "/show", object{"model": m.Name})
	if failure != nil {
		return false // a proxy may lack this method, and the next request reports any other cause
	}
	defer body.Close()
	var model struct {
		Capabilities []string `json:"capabilities"`
	}
	return json.NewDecoder(io.LimitReader(body, maxEvent)).Decode(&model) == nil &&
		len(model.Capabilities) > 0 && !slices.Contains(model.Capabilities, "vision")
}
