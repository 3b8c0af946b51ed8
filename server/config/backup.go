package config

import (
	"time"

	"github.com/kalamdb/kalamdb-go/core/schedule"
)

// Backup is about BACKUP and RESTORE.
type Backup struct {
	Key      string
	Schedule schedule.Times
	Storage  string
	Keep     time.Duration
	Verify   time.Duration

	ShipInterval  time.Duration
	MergeInterval time.Duration
}

var backupSettings = []Setting{
	{Section: "backup", Key: "key", Secret: true, Default: "",
		Doc: "Key used to encrypt backups. If empty, backups are not encrypted. Keep a copy " +
			"somewhere else: you can't restore the backups without it.",
		field: func(c *Config) any { return &c.Backup.Key }},
	{Section: "backup", Key: "schedule", Default: "",
		Doc: "When to back up the whole database to backup.storage: a cron expression, optionally " +
			"followed by a time zone (UTC by default), such as `0 3 * * * Europe/Berlin`. If empty, no " +
			"backups are scheduled. If runs were missed while no server was running, the server takes one " +
			"backup to catch up.",
		field: func(c *Config) any { return &c.Backup.Schedule }},
	{Section: "backup", Key: "storage", Default: "",
		Doc:   "Storage for scheduled backups. Create it with CREATE STORAGE.",
		field: func(c *Config) any { return &c.Backup.Storage }},
	{Section: "backup", Key: "keep", Default: "720h",
		Doc: "How long scheduled backups are kept. 0 keeps them forever. Age never removes the " +
			"last 7 good ones, or as many as backup.schedule makes in this time if that is fewer.",
		field: func(c *Config) any { return &c.Backup.Keep }},
	{Section: "backup", Key: "verify", Default: "24h",
		Doc: "How often the server tests the newest backup in each path by restoring it into hidden " +
			"tables. system.backups shows the result. 0 disables the test.",
		field: func(c *Config) any { return &c.Backup.Verify }},
	{Section: "backup", Key: "ship_interval", Default: "500ms",
		Doc: "How often a continuous backup uploads new changes. If the machine is lost, you " +
			"can lose the changes made in this interval. Nothing is uploaded while nothing " +
			"changes.",
		field: func(c *Config) any { return &c.Backup.ShipInterval }},
	{Section: "backup", Key: "merge_interval", Default: "10m",
		Doc: "How often the uploads of a continuous backup are merged into one object. You can " +
			"still restore to any point in time.",
		field: func(c *Config) any { return &c.Backup.MergeInterval }},
}
