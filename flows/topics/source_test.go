package topics_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/flows/topics"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

func TestTopic_repeatedSource(t *testing.T) {
	t.Parallel()
	b := newBench(t, topics.Options{})
	for _, source := range []string{
		"ON INSERT",         // as the schema has it
		"ON UPDATE, INSERT", // adds updates only
		"ON INSERT, UPDATE WITH (payload='FULL')", // adds nothing
		"ON DELETE WHERE kind = 'a'",
		"ON DELETE WHERE KIND='a' /* again */",
		"ON DELETE WHERE kind = 'A'",
		"ON DELETE WHERE kind = 'a' WITH (payload = 'key')", // a different message
	} {
		b.run(root, "ALTER TOPIC chat.news ADD SOURCE chat.messages "+source)
	}
	var topic topics.Topic
	seq, err := b.host.Get(catalog.KeptTopics, "chat.news", &topic)
	b.must(err)
	if len(topic.Sources) != 5 {
		t.Errorf("the topic has %d sources, want 5: %+v", len(topic.Sources), topic.Sources)
	}
	// An earlier release stored a repeated source like any other.
	duplicate := topic.Sources[0]
	duplicate.ID += 1000
	topic.Sources = append(topic.Sources, duplicate)
	b.must(b.host.Put(t.Context(), catalog.KeptTopics, topic.Name, &topic, seq))
	b.must(b.own.Load())

	f := b.open(b.own, nil)
	b.insert(1, 1)
	b.run(user("alice"), "UPDATE chat.messages SET text = 'edited'; DELETE FROM chat.messages")
	f.copy()
	b.want("CONSUME FROM chat.news FROM EARLIEST", "INSERT UPDATE DELETE DELETE", "op")
}

func TestFeed_sourceDroppedOnAnotherNode(t *testing.T) {
	t.Parallel()
	b := newBench(t, topics.Options{})
	b.run(root, "CREATE TOPIC news")
	b.run(root, "ALTER TOPIC news ADD SOURCE chat.messages ON INSERT")
	f := b.open(b.node(nil), nil)
	b.insert(1, 1)
	f.copy()
	b.run(root, "ALTER TOPIC news DROP SOURCE chat.messages")
	b.insert(2, 2)
	f.copy()
	b.want("CONSUME FROM news FROM EARLIEST", "1", "key")
}
