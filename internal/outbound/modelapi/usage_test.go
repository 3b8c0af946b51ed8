package modelapi

import (
	"strings"
	"testing"
)

// The service bills such an answer, so it must count against a cap.
func TestReadAnswer_reportsUnreadableOutput(t *testing.T) {
	for _, body := range []string{"data: {oops\n\n", "data: {\"usage\":7}\n\n", "<html></html>",
		`{"choices":[{"message":{"content":"not streamed"}}]}`} {
		answer, err := Model{API: OpenAI}.readAnswer(t.Context(), strings.NewReader(body), func(Delta) error { return nil })
		if err == nil || answer.UncountedBytes == 0 {
			t.Errorf("%q: %d uncounted bytes, error %v", body, answer.UncountedBytes, err)
		}
	}
}
