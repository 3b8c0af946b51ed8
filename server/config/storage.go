package config

import "time"

// Storage is where and how rows are kept.
type Storage struct {
	DataDir      string // absolute after Load
	Engine       string
	Durability   string
	SyncInterval time.Duration
	Shards       int
	Reserve      Size

	CredentialsKey string
	ObjectTimeout  time.Duration
	ColdCacheSize  Size
	ColdFilesSize  Size

	Pebble Backend
	Badger Backend
	Redis  Redis
}

// Redis is where the storage engine redis keeps the data.
type Redis struct {
	URL       string
	Password  string
	Prefix    string
	MaxMemory Size
	Lease     time.Duration
	Unchecked bool
}

// Backend is what can be tuned of one storage engine.
type Backend struct {
	CacheSize Size
}

// CacheSize returns the cache of the chosen engine, 0 when it has none.
func (s Storage) CacheSize() Size {
	switch s.Engine {
	case EnginePebble:
		return s.Pebble.CacheSize
	case EngineBadger:
		return s.Badger.CacheSize
	}
	return 0
}

// The storage engines.
const (
	EnginePebble = "pebble"
	EngineBadger = "badger"
	EngineMemory = "memory"
	EngineRedis  = "redis"
)

// The durability levels.
const (
	DurabilitySync     = "sync"
	DurabilityInterval = "interval"
)

var storageSettings = []Setting{
	{Section: "storage", Key: "data_dir", Default: "data", Path: true,
		Doc: "Data directory. The default is next to the binary. A relative path is resolved " +
			"against the config file's directory, or against the working directory if it comes from the " +
			"environment variable.",
		field: func(c *Config) any { return &c.Storage.DataDir }},
	{Section: "storage", Key: "engine", Default: EnginePebble,
		Values: []string{EnginePebble, EngineBadger, EngineMemory, EngineRedis},
		Doc: "Storage engine. It can't be changed after the data directory is created. redis keeps " +
			"the data both in memory and in a Redis server (see docs/operate/storage.md). " +
			"memory loses all data when the server stops.",
		field: func(c *Config) any { return &c.Storage.Engine }},
	{Section: "storage", Key: "durability", Default: DurabilitySync,
		Values: []string{DurabilitySync, DurabilityInterval},
		Doc: "When a write is acknowledged. sync waits until it is on disk. interval is faster, but " +
			"a crash can lose the writes of the last sync_interval.",
		field: func(c *Config) any { return &c.Storage.Durability }},
	{Section: "storage", Key: "sync_interval", Default: "100ms", Max: minute,
		Doc:   "Time between disk syncs when durability is interval.",
		field: func(c *Config) any { return &c.Storage.SyncInterval }},
	{Section: "storage", Key: "shards", Default: "10", Min: 1, Max: 1024,
		Doc: "Number of shards that users are spread across, before any split. It can't be " +
			"changed after the data directory is created. If it is not set, an existing directory " +
			"keeps its number, a joining node takes its cluster's, and a new cluster gets four " +
			"for each of cluster.nodes, but at least 10.",
		field: func(c *Config) any { return &c.Storage.Shards }},
	{Section: "storage", Key: "reserve", Default: "64MiB",
		Doc: "Size of a reserve file in the data directory. The server deletes the file when the " +
			"disk is full, so that deletes and other operations that free space still work. It is capped " +
			"at a sixteenth of the disk. 0 disables it.",
		field: func(c *Config) any { return &c.Storage.Reserve }},
	{Section: "storage", Key: "credentials_key", Secret: true,
		Doc: "Secret used to encrypt the credentials of storages: at least 16 bytes, preferably 32. " +
			"If empty, the server generates one and saves it in the data directory.",
		field: func(c *Config) any { return &c.Storage.CredentialsKey }},
	{Section: "storage", Key: "object_timeout", Default: "30s", Min: second / 10,
		Doc: "How long a request to a cold-tier storage may go without a response, or without " +
			"transferring any data, before it fails. Above 5s, reads of files get a sixth of it, " +
			"but at least 5s.",
		field: func(c *Config) any { return &c.Storage.ObjectTimeout }},
	{Section: "storage", Key: "cold_cache_size", Default: "0", Min: int64(MiB),
		Doc: "Size of the memory cache for rows read from the cold tier. 0 means 32MiB plus a " +
			"quarter of the memory for caches; see limits.memory.",
		field: func(c *Config) any { return &c.Storage.ColdCacheSize }},
	{Section: "storage", Key: "cold_files_size", Default: "0", Min: int64(MiB),
		Doc: "Memory for open cold-tier files, each of which takes a few KiB. 0 means 32MiB plus a " +
			"sixteenth of the memory for caches.",
		field: func(c *Config) any { return &c.Storage.ColdFilesSize }},
	{Section: "storage.pebble", Key: "cache_size", Default: "0", Min: int64(MiB),
		Doc: "Size of pebble's block cache. Rows read by key take up to an eighth more. 0 means " +
			"64MiB plus five eighths of the memory for caches; see limits.memory.",
		field: func(c *Config) any { return &c.Storage.Pebble.CacheSize }},
	{Section: "storage.badger", Key: "cache_size", Default: "0", Min: int64(MiB),
		Doc:   "Size of badger's block cache. 0 means the same default as for pebble.",
		field: func(c *Config) any { return &c.Storage.Badger.CacheSize }},
	{Section: "storage.redis", Key: "url",
		Doc: "URL of the Redis server for the redis engine: redis://host:6379/0, rediss:// for TLS, " +
			"or unix:///path. To log in as a user, put user@ before the host. Don't include the password.",
		field: func(c *Config) any { return &c.Storage.Redis.URL }},
	{Section: "storage.redis", Key: "password", Secret: true,
		Doc:   "Password for the Redis server.",
		field: func(c *Config) any { return &c.Storage.Redis.Password }},
	{Section: "storage.redis", Key: "prefix", Default: "kalamdb",
		Doc: "Prefix for all keys in Redis. Each KalamDB database that shares a Redis server " +
			"needs its own.",
		field: func(c *Config) any { return &c.Storage.Redis.Prefix }},
	{Section: "storage.redis", Key: "max_memory", Default: "1GiB", Min: int64(MiB),
		Doc: "Maximum size of the data. Above it, writes that add data fail with STORAGE_FULL. The " +
			"server and Redis each need about twice this much memory.",
		field: func(c *Config) any { return &c.Storage.Redis.MaxMemory }},
	{Section: "storage.redis", Key: "lease", Default: "10s", Min: second, Max: 10 * minute,
		Doc: "How long the data stays locked after a server crashes. Until then, no server can " +
			"start on it, including the one that crashed.",
		field: func(c *Config) any { return &c.Storage.Redis.Lease }},
	{Section: "storage.redis", Key: "unchecked", Default: "false",
		Doc: "Whether to skip checking the Redis configuration, for hosted services that don't " +
			"allow reading it. You must then make sure that Redis syncs every write and never evicts keys.",
		field: func(c *Config) any { return &c.Storage.Redis.Unchecked }},
}
