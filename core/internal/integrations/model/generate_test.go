package model

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
)

func TestPromptBytes_files(t *testing.T) {
	data := make([]byte, 4_000_000)
	for mediaType, want := range map[string]int{"image/png": 8, "application/pdf": 200, "text/plain": 4000} {
		p := modelapi.Prompt{Messages: []modelapi.Message{{Files: []modelapi.File{{MediaType: mediaType, Data: data}}}}}
		if got := promptBytes(p); got/1000 != want {
			t.Errorf("%s reserves %d tokens, want about %d,000", mediaType, got, want)
		}
	}
}
