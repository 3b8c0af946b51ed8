package blackbox

import (
	"fmt"
	"net"
	"testing"
)

func TestFreePort(t *testing.T) {
	for range cap(claims) + 10 {
		port, err := FreePort()
		if err != nil {
			t.Fatal(err)
		}
		if claim(port) == nil {
			t.Fatalf("port %d can be given twice", port)
		}
		l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
		if err != nil {
			t.Fatal(err)
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
