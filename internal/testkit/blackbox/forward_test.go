package blackbox

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"
)

func TestLimitBody_closedAfterItsLastByte(t *testing.T) {
	const sent = "SELECT 1"
	body := io.MultiReader(strings.NewReader(sent), iotest.ErrReader(http.ErrBodyReadAfterClose))
	r := httptest.NewRequest(http.MethodPost, "/", body)
	r.ContentLength = int64(len(sent))
	LimitBody(r)
	var written strings.Builder
	if err := r.Write(&written); err != nil || !strings.HasSuffix(written.String(), sent) {
		t.Fatalf("wrote %q, %v; want the whole request", written.String(), err)
	}
}
