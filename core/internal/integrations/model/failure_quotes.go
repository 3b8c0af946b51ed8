package model

import (
	"encoding/json"
	"errors"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
)

// A provider's error message may quote a user's text, and no erasure reaches the log. So the log
// gets the message without the words that may come from the input. A word stays if it is
//
//   - plain ASCII and occurs nowhere in the input, not even inside a longer word, or
//   - one of errorWords or a part of the model's definition, unless it is in a run of quotedRun
//     words that the input has too.
//
// Looking only for long shared passages would miss a quoted name, and a text that the provider has
// escaped or shortened. Removing every shared word would leave nothing of the message after a long
// conversation. If the provider had text that we can't compare, only the second rule applies.

const (
	quotedRun   = 4
	removedMark = "[...]"
)

var (
	// A word includes escapes such as \n, \u00fc and %C3, and all characters beyond ASCII.
	messageWord = regexp.MustCompile(`(?:[\\%]*[[:alnum:]]|[^[:ascii:]])+`)
	plainWord   = regexp.MustCompile(`^[[:alnum:]]+$`)

	// errorWords are common in providers' errors, and say nothing about a person.
	errorWords = strings.Fields(`a about access account after again all allowed an and another answer
		any api are argument arguments array assistant at authentication available bad balance be
		because been before billing block blocks but by cache call calls can cannot capacity chat check
		code completion completions content context control could credit current currently decode
		default deprecated details did dimensions do document does down during effort either embedding
		embeddings empty enabled encrypted end endpoint error exceed exceeded exceeds exist expected
		failed field file files filter first for format found from function functions gateway got had
		has have id if image images in incorrect input instead internal invalid is it item items json
		key large last later least length less limit load long longer low many match max maximum may
		memory message messages minimum missing model models more most must name no none not number
		object occurred of on one only or organization output overloaded parameter parse pdf per
		permission plan please policy process processing project prompt provided provider quota rate
		reached reason reasoning reduce reported request requested requests required requires response
		responses result retry returned role s safety schema server service set should shut signature
		size status stream string support supported supports system t temperature text than that the
		there thinking this time timeout to token tokens too tool tools try type unable unavailable
		unexpected unknown unrecognized unsupported url usage use used user v1 valid value values was
		were when which while with without written wrong wrote you your`)
)

// loggedFailure is a failed request with its message for the log.
type loggedFailure struct {
	err     *modelapi.Error
	message string
}

// loggedMessage returns the message of a failure without any text of a user.
func (h *Handle) loggedMessage(e *modelapi.Error) string {
	switch {
	case e.Err != nil: // the cause is in the connection or our settings
		return h.withoutSecret(e.Message)
	case e == h.lastFailure.err:
		return h.lastFailure.message
	}
	return h.withoutQuotes(e.Message, nil, false)
}

// noteEmbedFailure prepares the log's message while the texts are at hand. It also compares those
// of the handle's few earlier failures, since a gateway may repeat its last error for a probe.
func (h *Handle) noteEmbedFailure(err error, texts []string) {
	if e, ok := errors.AsType[*modelapi.Error](err); ok && e.Err == nil {
		h.failedTexts = slices.Concat(h.failedTexts, texts)
		h.lastFailure = loggedFailure{e, h.withoutQuotes(e.Message, h.failedTexts, true)}
	}
}

// noteGenerateFailure prepares the log's message while the prompt is at hand. began is set if the
// model had begun to answer.
func (h *Handle) noteGenerateFailure(err error, prompt modelapi.Prompt, began bool) {
	e, ok := errors.AsType[*modelapi.Error](err)
	if !ok || e.Err != nil {
		return
	}
	// With status 500, local servers quote output of the model that they could not parse.
	complete := !began && e.Status != http.StatusInternalServerError
	input := []string{string(prompt.Schema)}
	for _, m := range prompt.Messages {
		encoded, err := json.Marshal(m) // has the reasoning and the tool calls too
		complete, input = complete && err == nil, append(input, m.Text, string(encoded))
		for _, f := range m.Files {
			if input = append(input, f.Name); modelapi.IsText(f.MediaType) {
				input = append(input, string(f.Data))
			} else {
				complete = false
			}
		}
	}
	h.lastFailure = loggedFailure{e, h.withoutQuotes(e.Message, input, complete)}
}

// withoutQuotes replaces the words of a message that may come from the input. complete is set if
// the provider had no other text of the user.
func (h *Handle) withoutQuotes(message string, input []string, complete bool) string {
	message = h.withoutSecret(message)
	spans := messageWord.FindAllStringIndex(message, -1)
	words, removed := make([]string, len(spans)), make([]bool, len(spans))
	inputWords := normalizeWords(input...)
	ownWords := strings.Fields(normalizeWords(h.RemoteName, h.Options))
	for i, span := range spans {
		word := strings.ToLower(message[span[0]:span[1]])
		words[i] = word
		removed[i] = !slices.Contains(errorWords, word) && !slices.Contains(ownWords, word) &&
			(!complete || !plainWord.MatchString(word) || strings.Contains(inputWords, word))
		first := i + 1 - quotedRun
		if first >= 0 && strings.Contains(inputWords, strings.Join(words[first:i+1], " ")) {
			copy(removed[first:], slices.Repeat([]bool{true}, quotedRun))
		}
	}
	var out strings.Builder
	end := 0
	for i, span := range spans {
		if !removed[i] {
			out.WriteString(message[end:span[1]])
		} else if i == 0 || !removed[i-1] {
			out.WriteString(message[end:span[0]] + removedMark)
		}
		end = span[1]
	}
	return out.String() + message[end:]
}

// normalizeWords returns the runs of ASCII letters and digits in lower case, each followed by a
// space.
func normalizeWords(texts ...string) string {
	var out strings.Builder
	isSeparator := func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9')
	}
	for _, text := range texts {
		for word := range strings.FieldsFuncSeq(text, isSeparator) {
			out.WriteString(strings.ToLower(word))
			out.WriteByte(' ')
		}
	}
	return out.String()
}
