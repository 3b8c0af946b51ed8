//go:build kalamdb_lean

package app

import (
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/server/httpapi"
)

// mcp returns nil, because the small build leaves out the MCP library.
func (*server) mcp(*engine.Engine) *httpapi.MCP { return nil }
