// Package pipeline tests the scripts in .ci, in a temporary repository whose suites and tools are
// fake commands. It has only tests, and starts no server.
package pipeline
