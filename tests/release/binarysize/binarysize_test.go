package binarysize_test

import (
	"bytes"
	"os"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// One reachable call of reflect's Method, or of MethodByName with a variable name, makes the
// linker keep every exported method. text/template and html/template make such a call. Even a
// stripped binary has the names of its functions, so an unused method reveals any such cause.
func TestServer_hasNoUnusedMethods(t *testing.T) {
	if os.Getenv("KALAM_TEST_BINARIES") == "" {
		t.Skip("needs the Makefile's build tags; make test runs it")
	}
	binary, err := os.ReadFile(testkit.Binary(t, "kalamdb-server"))
	if err != nil {
		t.Fatal(err)
	}
	const used, unused = "math/big.(*Int).SetString", "math/big.(*Int).Binomial"
	if !bytes.Contains(binary, []byte(used)) {
		t.Fatalf("the server does not contain the name %s, so this test can't see its methods", used)
	}
	if bytes.Contains(binary, []byte(unused)) {
		t.Errorf("the server has %d MB and contains the unused method %s; find the cause with\n"+
			"\tmake build LDFLAGS=-dumpdep 2>&1 | grep -m5 ReflectMethod", len(binary)/1e6, unused)
	}
}
