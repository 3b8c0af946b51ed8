// Package binarysize tests that the server which make builds stays small. It has only tests.
package binarysize
