package realmodel_test

import (
	"bufio"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

func TestMain(m *testing.M) { testkit.Main(m) }

var notes = strings.Split(`The dentist appointment is on Tuesday at nine
I am allergic to peanuts and shellfish
Our flight to Lisbon leaves on Friday morning
The puppy needs to be walked twice a day
Rent is due on the first of each month
My sister's birthday is in March
The car's brakes have started to squeak
I practise the violin every evening
The tomatoes in the garden need watering
Back up the laptop before the upgrade
The quarterly report goes to the board next week
I ran ten kilometres in under an hour
Bake the sourdough loaf at 230 degrees
The kitchen tap is leaking again
Renew the passport before it expires
We watched a documentary about whales
The library books are overdue
Heavy snow is forecast for the weekend
I am learning Japanese with flash cards
Buy milk, eggs and butter
The wifi password is on the fridge
Grandpa takes his heart pills after breakfast
The team lost the football final on penalties
Paint the bedroom walls light green
The chess club meets on Thursdays
Our wedding anniversary dinner is booked
File the tax return by the end of July
The baby slept through the night
Cancel the newspaper subscription
The telescope showed the rings of Saturn`, "\n")

// questions maps each question to a word of its answer, which it does not contain.
var questions = map[string]string{
	"when do I get my teeth checked?":   "dentist",
	"which foods make me ill?":          "allergic",
	"trip to Portugal":                  "Lisbon",
	"looking after a dog":               "puppy",
	"what musical instrument do I play": "violin",
	"plumbing problem":                  "leaking",
	"winter weather":                    "snow",
	"astronomy":                         "telescope",
}

// serveModel starts serve.py, and returns its address.
func serveModel(t *testing.T) string {
	python := os.Getenv("KALAM_TEST_MODEL_PYTHON")
	if python == "" {
		t.Skip("it downloads a model; run make real-model")
	}
	cmd := exec.CommandContext(t.Context(), python, "serve.py")
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { t.Log("serve.py ended:", cmd.Wait()) })
	address, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatal("serve.py did not start:", err)
	}
	return strings.TrimSpace(address)
}

func TestSearchByMeaning(t *testing.T) {
	address := serveModel(t)
	s := testkit.Start(t, "KALAMDB_FLOWS_HOSTS="+address)
	run := func(c *blackbox.Client, sql string, params ...any) [][]string {
		t.Helper()
		res, err := c.SQL(t.Context(), sql, params...)
		if err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
		return res.Strings()
	}
	root, ana := s.Root(), s.User(t, "ana")
	run(root, "CREATE MODEL mini WITH (api = 'openai', url = $1, name = 'all-MiniLM-L6-v2', dimensions = 384)",
		"http://"+address+"/v1")
	run(root, "GRANT EXECUTE ON MODEL mini TO user")
	run(root, "CREATE NAMESPACE app")
	run(root, "CREATE USER TABLE app.notes (id INT PRIMARY KEY, body TEXT, e EMBEDDING(384) EMBED body USING mini)")
	run(root, "CREATE VECTOR INDEX by_meaning ON app.notes (e)")
	expectAnswer := func(question, word string) {
		t.Helper()
		testkit.Eventually(t, "all vectors", func() bool {
			return run(ana, "SELECT COUNT(*) FROM app.notes WHERE e IS NULL")[0][0] == "0"
		})
		found := run(ana, "SELECT body FROM app.notes WHERE e IS NOT NULL "+
			"ORDER BY COSINE_DISTANCE(e, EMBED('mini', $1)) LIMIT 1", question)[0][0]
		if !strings.Contains(found, word) {
			t.Errorf("%q finds %q", question, found)
		}
	}
	for id, note := range notes {
		run(ana, "INSERT INTO app.notes (id, body) VALUES ($1, $2)", id, note)
	}
	for question, word := range questions {
		expectAnswer(question, word)
	}
	run(ana, "UPDATE app.notes SET body = 'The volcano erupted last night' WHERE id = 0")
	expectAnswer("lava and ash", "volcano")
}
