package realmodel_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

func TestMain(m *testing.M) { testkit.Main(m) }

const (
	contextTokens = 1024
	toolCall      = `{"name": "delete_note", "arguments": {"note": "milk"}}`
)

type object = map[string]any

// provider is a program that serves the models chat and embedder.
type provider struct {
	name, api, path     string
	chatAPI             string // if it is not api
	chatHost, embedHost string
	// These are options of a model. The chat model is too small to follow instructions, so the first
	// two force it to make toolCall, and to go on for long. The last refuses a long text to embed.
	callsTool, goesOn, wholeTexts string
}

func TestProviders(t *testing.T) {
	dir := os.Getenv("KALAM_TEST_MODELS")
	if dir == "" {
		t.Skip("it downloads models; run make real-model")
	}
	ollama := testkit.FreeAddress(t)
	home := t.TempDir()
	serve(t, ollama+"/", []string{"HOME=" + home, "OLLAMA_MODELS=" + home, "OLLAMA_HOST=" + ollama, "OLLAMA_NO_CLOUD=1"},
		dir+"/ollama/bin/ollama", "serve")
	// The model's own chat template has no tools.
	chat := convert(t, ollama, dir, "chat", object{"quantize": "q8_0", "template": readFile(t, "testdata/chat.gotmpl"),
		"parameters": object{"num_thread": 1, "num_ctx": contextTokens, "temperature": 0}})
	embedder := convert(t, ollama, dir, "embedder", object{"parameters": object{"num_thread": 1}})
	llama := func(args ...string) string {
		address := testkit.FreeAddress(t)
		host, port, err := net.SplitHostPort(address)
		check(t, err)
		serve(t, address+"/health", []string{"MKL_NUM_THREADS=1"}, dir+"/llama/bin/llama-server",
			append(args, "--host", host, "--port", port, "--threads", "1", "--parallel", "1")...)
		return address
	}
	llamaChat := func(context int) string {
		return llama("-m", chat, "-c", fmt.Sprint(context), "--temp", "0",
			"--chat-template-file", "testdata/chat.jinja")
	}
	llamaEmbedder := llama("-m", embedder, "--embeddings")
	t.Run("prompt cache", func(t *testing.T) {
		testPromptCache(t, provider{api: "openai", chatAPI: "openai-responses", path: "/v1",
			chatHost: llamaChat(8192), embedHost: llamaEmbedder})
	})
	for _, p := range []provider{{
		name: "llama.cpp", api: "openai", path: "/v1",
		chatHost: llamaChat(contextTokens), embedHost: llamaEmbedder,
		callsTool: `{"tool_choice": "required"}`, goesOn: `{"ignore_eos": true}`,
	}, {
		name: "Ollama", api: "ollama", chatHost: ollama, embedHost: ollama, wholeTexts: `{"truncate": false}`,
		callsTool: `{"format": {"const": ` + toolCall + `}}`, goesOn: `{"format": {"type": "string", "minLength": 1500}}`,
	}} {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			testTemplate(t, p)
		})
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	check(t, err)
	return string(data)
}

// serve runs a program until the test ends, and waits until it answers at the address health.
func serve(t *testing.T, health string, env []string, program string, args ...string) {
	var log bytes.Buffer
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), env...), &log, &log
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // so that Ollama ends its children
	cmd.WaitDelay = time.Minute
	check(t, cmd.Start())
	t.Cleanup(func() {
		if err := cmd.Wait(); t.Failed() {
			t.Logf("%s ended (%v) after:\n%s", program, err, log.Bytes()[max(log.Len()-2000, 0):])
		}
	})
	testkit.Eventually(t, program, func() bool {
		res, err := http.Get("http://" + health)
		return err == nil && res.Body.Close() == nil && res.StatusCode == http.StatusOK
	})
}

// convert creates a model in Ollama, and returns the path of its GGUF file, which llama.cpp can
// read too. The command "ollama create" can't do this, because it mixes up files in subfolders.
func convert(t *testing.T, host, dir, name string, request object) string {
	api := "http://" + host + "/api/"
	post := func(path string, body []byte) []byte {
		res, err := http.Post(api+path, "application/json", bytes.NewReader(body))
		check(t, err)
		defer res.Body.Close()
		if body, err = io.ReadAll(res.Body); err != nil || res.StatusCode >= 300 {
			t.Fatalf("%s: %s %s (%v)", path, res.Status, body, err)
		}
		return body
	}
	files, folder := map[string]string{}, os.DirFS(filepath.Join(dir, name))
	check(t, fs.WalkDir(folder, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		data, err := fs.ReadFile(folder, path)
		files[path] = fmt.Sprintf("sha256:%x", sha256.Sum256(data))
		post("blobs/"+files[path], data)
		return err
	}))
	request["model"], request["files"], request["stream"] = name, files, false
	body, err := json.Marshal(request)
	check(t, err)
	post("create", body)
	var shown struct{ Modelfile string }
	check(t, json.Unmarshal(post("show", fmt.Appendf(nil, `{"model": %q}`, name)), &shown))
	return regexp.MustCompile(`(?m)^FROM (.*)`).FindStringSubmatch(shown.Modelfile)[1]
}
