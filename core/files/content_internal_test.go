package files

import (
	"bytes"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

// slowLink takes a time to read or write, and reads one byte per call.
type slowLink time.Duration

func (d slowLink) Read([]byte) (int, error) {
	<-time.After(time.Duration(d))
	return 1, nil
}

func (d slowLink) Write(p []byte) (int, error) {
	<-time.After(time.Duration(d))
	return len(p), nil
}

func TestPieceReader_endsEarlyOnlyForASlowSender(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		of, slow := piece{most: 1 << 20, least: 1, wait: time.Second}, slowLink(400*time.Millisecond)
		fast := bytes.NewReader(make([]byte, 2*of.most))
		if n, err := io.Copy(slow, &pieceReader{from: fast, of: of}); err != nil || n != of.most {
			t.Errorf("with a slow storage: %d bytes, %v; want %d", n, err, of.most)
		}
		if n, err := io.Copy(io.Discard, &pieceReader{from: slow, of: of}); err != nil || n != 3 {
			t.Errorf("with a slow sender: %d bytes, %v; want 3", n, err)
		}
	})
}
