package front_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

func TestServer_largeHeadsShareABudget(t *testing.T) {
	var lines strings.Builder
	for i := range 7000 { // 55 KB, and 900 KB once it is parsed
		fmt.Fprintf(&lines, "x%d:\r\n", i)
	}
	const begin = "GET / HTTP/1.1\r\nHost: a\r\n"
	large, small := begin+lines.String()+"\r\n", begin+"\r\n"
	entered, release := make(chan struct{}), make(chan struct{})
	_, addr := start(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/wait" {
			entered <- struct{}{}
			<-release
		}
		io.WriteString(w, "ok")
	}, func(s *http.Server) { s.MaxHeaderValueCount = len(large) })
	answered := func(head string) bool {
		p := dial(t, addr)
		defer p.Close()
		io.WriteString(p, head) // fails if the server has closed the connection
		res, err := http.ReadResponse(p.r, nil)
		return err == nil && res.StatusCode == http.StatusOK
	}

	held := 0
	for ; answered(large); held++ {
		if held == 50 {
			t.Fatal("50 large heads are held at once")
		}
		p := dial(t, addr)
		closed := make(chan struct{})
		go func() {
			defer close(closed)
			io.WriteString(p, strings.Replace(large, "/", "/wait", 1))
			p.r.ReadByte()
		}()
		select {
		case <-entered:
		case <-closed:
		}
	}
	if held < 20 {
		t.Errorf("only %d large heads fit", held)
	}
	if !answered(small) {
		t.Error("an ordinary request is refused")
	}
	close(release)
	testkit.Eventually(t, "large heads are read again", func() bool { return answered(large) })

	p := dial(t, addr)
	for range 50 { // each is released in turn
		p.send(large)
		p.answer()
	}
}
