package config

import "time"

// Topics is about consumers of topics.
type Topics struct {
	VisibilityTimeout time.Duration
	Deliveries        int
}

var topicSettings = []Setting{
	{Section: "topics", Key: "visibility_timeout", Default: "1m", Min: second / 10,
		Doc: "How long a delivered message stays hidden from the other consumers in the group. If " +
			"it is not acknowledged in that time, it is delivered to another consumer.",
		field: func(c *Config) any { return &c.Topics.VisibilityTimeout }},
	{Section: "topics", Key: "deliveries", Default: "5", Min: 1, Max: 1000,
		Doc: "Maximum number of times that a message is delivered to a consumer group. If it is " +
			"still not acknowledged, it becomes a dead letter.",
		field: func(c *Config) any { return &c.Topics.Deliveries }},
}
