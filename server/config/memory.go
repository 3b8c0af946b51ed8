package config

var memorySettings = []Setting{
	{Section: "limits", Key: "memory", Default: "0",
		Doc: "Memory that all statements, results, request bodies, transactions, live queries and " +
			"uploads can use together. 0 means a quarter of the memory available to the server. " +
			"The memory for caches is as much again, less 256MiB, and shrinks as the budget " +
			"grows beyond a quarter.",
		field: func(c *Config) any { return &c.Limits.Memory }},
}

var userMemorySettings = []Setting{
	{Section: "limits.user", Key: "memory", Default: "0",
		Doc:   "The part of limits.memory that one user can use on a node. 0 means half of it.",
		field: func(c *Config) any { return &c.UserLimits.Memory }},
	{Section: "limits.user", Key: "live_memory", Default: "0",
		Doc: "The part of limits.user.memory that a user's live queries can use. 0 means half " +
			"of it.",
		field: func(c *Config) any { return &c.UserLimits.LiveMemory }},
}
