package emulators_test

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/store/object"
)

// emulator is a running service with one empty bucket.
type emulator struct {
	kind        object.Kind
	bucket      string // such as gs://bucket
	endpoint    string
	credentials string // never empty, or the client would search the environment
}

func (e emulator) uri(prefix string) string {
	return e.bucket + "/" + prefix + "?endpoint=" + e.endpoint
}

func startAzure(t *testing.T) emulator {
	const account, secret, version = "test", "test-account-key", "2021-12-02"
	key := base64.StdEncoding.EncodeToString([]byte(secret))
	address := testkit.FreeAddress(t)
	host, port, _ := strings.Cut(address, ":")
	// The SDK's API version is often newer than the emulator's.
	cmd := command(t, "KALAM_TEST_AZURITE", "--blobHost", host, "--blobPort", port, "--silent",
		"--inMemoryPersistence", "--disableTelemetry", "--skipApiVersionCheck")
	cmd.Env = append(cmd.Env, "AZURITE_ACCOUNTS="+account+":"+key)
	serve(t, cmd, address)

	// See https://learn.microsoft.com/rest/api/storageservices/authorize-with-shared-key.
	endpoint, date := "http://"+address+"/"+account, time.Now().UTC().Format(http.TimeFormat)
	mac := hmac.New(sha256.New, []byte(secret))
	fmt.Fprintf(mac, "PUT%sx-ms-date:%s\nx-ms-version:%s\n/%s/%[4]s/bucket\nrestype:container",
		strings.Repeat("\n", 12), date, version, account)
	request(t, http.MethodPut, endpoint+"/bucket?restype=container", "", http.Header{
		"X-Ms-Date": {date}, "X-Ms-Version": {version},
		"Authorization": {"SharedKey " + account + ":" + base64.StdEncoding.EncodeToString(mac.Sum(nil))},
	})
	return emulator{object.Azure, "azblob://bucket", endpoint,
		fmt.Sprintf(`{"account_name": %q, "account_key": %q}`, account, key)}
}

func startGoogle(t *testing.T) emulator {
	address := testkit.FreeAddress(t)
	host, port, _ := strings.Cut(address, ":")
	endpoint := "http://" + address
	serve(t, command(t, "KALAM_TEST_FAKE_GCS", "-scheme", "http", "-host", host, "-port", port,
		"-external-url", endpoint, "-public-host", address, "-backend", "memory", "-log-level", "error"), address)
	request(t, http.MethodPost, endpoint+"/storage/v1/b", `{"name": "bucket"}`, http.Header{})
	return emulator{object.GCS, "gs://bucket", endpoint, `{"anonymous": "true"}`}
}

// command prepares the program that an environment variable names. It inherits only PATH.
func command(t *testing.T, variable string, args ...string) *exec.Cmd {
	program := os.Getenv(variable)
	if program == "" {
		t.Skip("needs an emulator; make emulators runs it")
	}
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir, cmd.Env = t.TempDir(), []string{"PATH=" + os.Getenv("PATH")}
	return cmd
}

// serve starts cmd and waits until it listens. The end of the test kills it.
func serve(t *testing.T, cmd *exec.Cmd, address string) {
	var output bytes.Buffer
	cmd.Stdout, cmd.Stderr = &output, &output
	check(t, cmd.Start())
	t.Cleanup(func() {
		if err := cmd.Wait(); t.Failed() {
			t.Logf("%s: %v\n%s", cmd.Path, err, &output)
		}
	})
	testkit.Eventually(t, "the emulator listens", func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})
}

// request returns the body and headers of a successful response.
func request(t *testing.T, method, url, body string, header http.Header) (string, http.Header) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	check(t, err)
	r.Header, r.Close = header, true
	response, err := http.DefaultClient.Do(r)
	check(t, err)
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode/100 != 2 {
		t.Fatalf("%s %s: %s, %v\n%s", method, url, response.Status, err, content)
	}
	return string(content), response.Header
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
