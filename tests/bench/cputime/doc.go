// Package cputime reads the exact processor time of another process.
package cputime
