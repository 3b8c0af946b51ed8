// Package moving tests the moves of docs/start/moving.md with the real programs: rows and accounts
// come from other databases, and leave again as dumps. It has only tests.
package moving
