package config

import (
	"slices"
	"time"
)

const (
	second = int64(time.Second)
	minute = int64(time.Minute)
)

// Settings returns a copy of the table of settings, in the order of the
// reference.
func Settings() []Setting { return append([]Setting(nil), table...) }

// A setting stands in the file of its section, beside the field that it fills.
var table = slices.Concat(
	serverSettings,
	tlsSettings,
	storageSettings,
	tiersSettings,
	liveSettings,
	limitsSettings,
	memorySettings,
	filesSettings,
	userMemorySettings,
	backupSettings,
	flowSettings,
	topicSettings,
	authSettings,
	signupSettings, // continues [auth], so it must follow that section
	loggingSettings,
	consoleSettings,
	mcpSettings,
	mysqlSettings,
	clusterSettings,
)
