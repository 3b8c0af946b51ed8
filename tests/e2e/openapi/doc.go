// Package openapi checks docs/reference/openapi.yaml against servers in the same process: it calls
// every operation, and validates the requests and responses. The test that compares the list of
// routes is in server/httpapi, where they are registered.
package openapi
