package modelapi

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"
)

// FinishReason is why a model stopped, in the same words for all APIs.
type FinishReason string

// The finish reasons.
const (
	FinishStop      FinishReason = "stop"
	FinishLength    FinishReason = "length" // a token limit cut the answer short
	FinishToolCalls FinishReason = "tool_calls"
	FinishRefusal   FinishReason = "refusal"        // the text may have the model's explanation
	FinishFiltered  FinishReason = "content_filter" // the service blocked the prompt or the answer
	FinishOther     FinishReason = "other"

	// These become errors.
	finishInvalid     FinishReason = "invalid"
	finishInterrupted FinishReason = "interrupted" // by the service, so a retry may succeed
	finishFailed      FinishReason = "failed"      // a retry would cost as much, and end the same way
)

// maxKeepAlive is how long after an event comments count as a sign of life.
const maxKeepAlive = 10 * time.Minute

// Delta is what one event adds to an answer.
type Delta struct {
	Text, Reasoning string
	KeepAlive       bool // it is only a comment, so the model may not have begun
	Thinking        bool // the model reasons without showing it, so the next event may be far off
}

// SendsCallsWhole reports whether the API is silent while the model writes a tool call.
func (a API) SendsCallsWhole() bool { return a == Gemini || a == Ollama }

// Answer is the result of Generate.
type Answer struct {
	// Message can be appended to the conversation. It has tool calls only with FinishToolCalls, so
	// a call that was cut short is never made.
	Message
	Reasoning     string
	Finish        FinishReason
	ServiceReason string // the service's own name for Finish
	ContextFull   bool   // the reason for FinishLength is the context, not MaxTokens
	Usage         Usage
	// UncountedBytes is the size of the output, with reasoning and tool calls, if the service sent no
	// final count of its tokens. It is set after an error too.
	UncountedBytes int
}

// protocol is how an API generates answers.
type protocol struct {
	// request returns a request without the model's options.
	request func(Model, *conversation) (path string, body object)
	// forbidCalls changes a request with tools so that the model calls none.
	forbidCalls func(body object)
	decode      func(*decoder, event)
	end         func(*decoder) // completes the decoder's blocks
}

var protocols = map[API]protocol{
	OpenAI: {openAIRequest, forbidOpenAICalls, (*decoder).decodeOpenAI, (*decoder).endOpenAI},
	OpenAIResponses: {responsesRequest, forbidOpenAICalls, (*decoder).decodeResponses,
		(*decoder).endResponses},
	Anthropic: {anthropicRequest, forbidAnthropicCalls, (*decoder).decodeAnthropic, func(*decoder) {}},
	Gemini:    {geminiRequest, forbidGeminiCalls, (*decoder).decodeGemini, func(*decoder) {}},
	Ollama:    {ollamaRequest, forbidOllamaCalls, (*decoder).decodeOllama, (*decoder).endOllama},
}

// Generate asks for the next message of a conversation. It calls onEvent for each event of the
// stream, even one that adds nothing, so that the caller can detect silence. An error of onEvent
// ends the call and is returned as it is. Any other error is an *Error. After an error, the answer
// has only the usage that was reported until then.
func (m Model) Generate(ctx context.Context, client *http.Client, prompt Prompt,
	onEvent func(Delta) error,
) (Answer, error) {
	if err := m.Validate(); err != nil {
		return Answer{}, &Error{Message: err.Error()}
	}
	var failure *Error
	if prompt.Messages, failure = m.checkFiles(prompt.Messages); failure != nil {
		return Answer{}, m.redact(failure)
	}
	c, err := m.newConversation(prompt)
	if err != nil {
		return Answer{}, m.redact(&Error{Message: err.Error(), BadInput: true})
	}
	if m.API == Ollama && c.hasFiles() && m.ollamaLacksVision(ctx, client) {
		return Answer{}, refusedFile("the model takes no images; send text, or use a model with vision")
	}
	for {
		began := false
		answer, err := m.send(ctx, client, c, func(d Delta) error {
			began = began || !d.KeepAlive
			return onEvent(d)
		})
		failure, failed := errors.AsType[*Error](err)
		if failed && !began && c.adapt(failure) {
			continue
		}
		if failed && c.hasFiles() {
			failure.blameFiles()
		}
		answer.OmitsReasoning = err == nil && c.omitsReasoning()
		return answer, err
	}
}

// send makes one request.
func (m Model) send(ctx context.Context, client *http.Client, c *conversation,
	onEvent func(Delta) error,
) (Answer, error) {
	options, _ := m.options() // a copy, since merge changes nested objects
	path, request := protocols[m.API].request(m, c)
	if merge(request, options); c.noToolCalls && len(c.tools) > 0 {
		protocols[m.API].forbidCalls(request)
	}
	if c.schema != nil {
		merge(request, m.schemaMembers(c.schema))
	}
	body, failure := m.post(ctx, client, path, request)
	if failure != nil {
		return Answer{}, m.redact(failure)
	}
	defer body.Close()
	return m.readAnswer(ctx, body, onEvent)
}

func (m Model) readAnswer(ctx context.Context, body io.Reader, onEvent func(Delta) error) (
	result Answer, _ error,
) {
	s := &stream{reader: newEventReader(body), api: m.API,
		decoder: decoder{limit: maxAnswerBytes, needsEnd: true}}
	unreadable := 0 // bytes of an event, which the service bills all the same
	defer func() { result.UncountedBytes = max(s.uncountedBytes(), unreadable) }()
	var waitingSince time.Time
	var stopped error
	s.reader.onComment = func() error {
		if time.Since(waitingSince) < maxKeepAlive {
			stopped = onEvent(Delta{KeepAlive: true, Thinking: s.thinksSilently()})
		}
		return stopped
	}
	for {
		waitingSince = time.Now()
		e, err := s.next()
		var failure *Error
		switch {
		case stopped != nil:
			return Answer{Usage: s.usage}, stopped
		case errors.Is(err, io.EOF):
			answer, failure := m.answer(&s.decoder)
			if failure != nil {
				return Answer{Usage: s.usage}, m.redact(failure)
			}
			return answer, nil
		case err != nil:
			failure = streamError(ctx, err)
			if errors.Is(err, ErrNotAStream) || errors.Is(err, errTooLarge) {
				unreadable = 1 // its size is unknown, but the prompt must count
			}
		case e.damaged():
			failure, unreadable = &Error{Message: errMalformed.Error(), Retryable: true}, len(e.data)
		case s.err != nil:
			failure, unreadable = &Error{Message: s.err.Error()}, len(e.data)
		}
		if failure != nil {
			return Answer{Usage: s.usage}, m.redact(failure)
		}
		delta := Delta{Text: s.newText.String(), Reasoning: s.newReasoning.String(),
			Thinking: s.thinksSilently()}
		if err := onEvent(delta); err != nil {
			return Answer{Usage: s.usage}, err
		}
	}
}

func streamError(ctx context.Context, err error) *Error {
	if data, ok := errors.AsType[errorEvent](err); ok {
		return reportedError([]byte(data))
	}
	if errors.Is(err, ErrNotAStream) || errors.Is(err, errTooLarge) {
		return &Error{Message: err.Error() + "; check the model's api and url", Err: err}
	}
	return connectionError(ctx, err)
}

// answer returns the result of a stream that has ended.
func (m Model) answer(d *decoder) (Answer, *Error) {
	a := Answer{Reasoning: d.reasoning.String(), Finish: d.finishReason(), ServiceReason: d.reason,
		Usage: d.usage}
	switch {
	case d.reason == "":
		return a, &Error{Message: ErrCut.Error(), Retryable: true, Err: ErrCut}
	case a.Finish == finishInvalid || a.Finish == FinishToolCalls && len(d.calls) == 0:
		return a, &Error{Code: d.reason, Retryable: true,
			Message: "the model wrote an invalid tool call or answer, with the reason " + d.reason}
	case a.Finish == finishInterrupted || a.Finish == finishFailed:
		err := d.interruption()
		return a, &Error{Code: d.reason, Message: err.Error(), Err: err,
			Retryable: a.Finish == finishInterrupted}
	}
	a.Message, a.ContextFull = m.message(d, a.Finish == FinishToolCalls), m.filledContext(a)
	return a, nil
}

// filledContext reports whether the context has cut an answer short. Local servers give the same
// reason as for the token limit, so the sign is an answer well below that limit.
func (m Model) filledContext(a Answer) bool {
	if a.ServiceReason != "length" {
		return a.ServiceReason == "model_context_window_exceeded" || a.ServiceReason == "model_length"
	}
	otherLimit := strings.Contains(m.Options, "_tokens") || strings.Contains(m.Options, "_predict")
	return !otherLimit && a.Usage.OutputTokens > 0 && a.Usage.OutputTokens < int64(m.MaxTokens)*9/10
}
