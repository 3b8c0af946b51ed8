// Package testhook lets tests change what has no setting: the cost of password hashes, and the
// course of kalam verify-live. It starts no goroutines.
package testhook
