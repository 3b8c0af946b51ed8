package realmodel_test

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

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

func searchesByMeaning(a *assistant) {
	testkit.Must(a, a.root, `GRANT EXECUTE ON MODEL embedder TO user;
		CREATE USER TABLE app.pages (id INT PRIMARY KEY, body TEXT, e EMBEDDING(384) EMBED body USING embedder);
		CREATE VECTOR INDEX by_e ON app.pages (e)`)
	defer testkit.Must(a, a.root, "REVOKE EXECUTE ON MODEL embedder FROM user")
	expectAnswer := func(question, word string) {
		a.Helper()
		a.await("SELECT 1 WHERE NOT EXISTS (SELECT 1 FROM app.pages WHERE id >= 0 AND e IS NULL)")
		found := a.sql("SELECT body FROM app.pages WHERE e IS NOT NULL "+
			"ORDER BY COSINE_DISTANCE(e, EMBED('embedder', $1)) LIMIT 1", question)
		if !strings.Contains(found, word) {
			a.Errorf("%q finds %q", question, found)
		}
	}
	a.sql("INSERT INTO app.pages (id, body) VALUES (-1, $1)", questionOf(520)) // it fails its batch
	for id, note := range notes {
		a.sql("INSERT INTO app.pages (id, body) VALUES ($1, $2)", id, note)
	}
	for question, word := range questions {
		expectAnswer(question, word)
	}
	a.sql("UPDATE app.pages SET body = 'The volcano erupted last night' WHERE id = 0")
	expectAnswer("lava and ash", "volcano")
}
