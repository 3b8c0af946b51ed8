// Package mcpserver implements the tools of the Model Context Protocol with the official SDK.
//
// Every tool builds SQL and passes it to the engine as the caller, so rights, limits and the audit
// log apply as they do to any request. Only execute and undo have an identity that may write; the
// engine decides whether a statement does. Package httpapi authenticates the requests.
//
// The server keeps no sessions, so any node can answer any request. The SDK's goroutines end
// before [Server.Serve] returns.
package mcpserver

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"runtime/debug"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/replica"
)

// Options configure a Server. All fields are required.
type Options struct {
	Engine   *engine.Engine
	Writes   bool // the tools execute and undo may be used
	MaxRows  int  // of one result
	MaxBytes int  // of the data in one result, as JSON
	Version  string
	Logger   *slog.Logger
}

// Server answers MCP messages. It is safe for concurrent use.
type Server struct {
	opts    Options
	handler http.Handler
}

// New returns a Server.
func New(opts Options) *Server {
	s := &Server{opts: opts}
	server := mcp.NewServer(
		&mcp.Implementation{Name: "kalamdb", Title: "KalamDB", Version: opts.Version},
		&mcp.ServerOptions{
			Instructions: instructions,
			// Without change notifications, no request stays open.
			Capabilities: &mcp.ServerCapabilities{Tools: &mcp.ToolCapabilities{}},
		})
	addTool(server, listTablesTool(), (*toolCall).listTables)
	addTool(server, describeTableTool(), (*toolCall).describeTable)
	addTool(server, queryTool(opts.MaxRows), (*toolCall).query)
	addTool(server, executeTool(opts.Writes), (*toolCall).execute)
	addTool(server, searchTool(opts.MaxRows), (*toolCall).search)
	addTool(server, changesTool(opts.MaxRows), (*toolCall).changes)
	addTool(server, undoTool(opts.Writes), (*toolCall).undo)
	s.handler = mcp.NewStreamableHTTPHandler(func(*http.Request) *mcp.Server { return server },
		&mcp.StreamableHTTPOptions{
			Stateless: true, JSONResponse: true,
			// Package httpapi checks the size and the origin. The SDK's check of the Host header would
			// refuse a reverse proxy on the same machine.
			MaxRequestBodyBytes: -1, DisableLocalhostProtection: true,
		})
	return s
}

// toolCall is the state of one HTTP request, which calls at most one tool.
type toolCall struct {
	*Options
	id   engine.Identity
	base engine.Request
	// onDisconnect arranges for f to run when the HTTP request is cancelled. The SDK hides that
	// from handlers in older revisions of the protocol.
	onDisconnect func(f func()) (stop func() bool)
}

type toolCallKey struct{}

// Serve answers one message as id. Its statements get the other fields of base.
func (s *Server) Serve(
	w http.ResponseWriter, r *http.Request, id engine.Identity, base engine.Request,
) {
	call := &toolCall{Options: &s.opts, id: id, base: base,
		onDisconnect: func(f func()) func() bool { return context.AfterFunc(r.Context(), f) }}
	s.handler.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), toolCallKey{}, call)))
}

// addTool registers a tool with arguments of type A. The SDK's typed handlers are not used because
// they convert numbers to float64, which changes large BIGINT values.
func addTool[A any](
	server *mcp.Server, tool *mcp.Tool, run func(*toolCall, context.Context, *A) (*output, error),
) {
	server.AddTool(tool, func(ctx context.Context, req *mcp.CallToolRequest) (
		res *mcp.CallToolResult, err error,
	) {
		call := ctx.Value(toolCallKey{}).(*toolCall)
		defer func() { // the SDK runs this on a goroutine of its own
			if p := recover(); p != nil {
				res, err = call.failure(tool.Name,
					fault.New(fault.Internal, "internal error; see the server's log for details"))
				call.Logger.Error("panic in an MCP tool", "panic", p, "stack", string(debug.Stack()))
			}
		}()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer call.onDisconnect(cancel)()
		var args A
		if err := decodeArguments(req.Params.Arguments, &args); err != nil {
			return call.failure(tool.Name, err)
		}
		out, err := run(call, ctx, &args)
		if err != nil {
			return call.failure(tool.Name, err)
		}
		return toolResult(out, false)
	})
}

// decodeArguments refuses unknown arguments: a misspelled group would select the wrong rows.
func decodeArguments(text json.RawMessage, args any) error {
	if len(text) == 0 {
		return nil
	}
	if err := wire.DecodeStrict(text, args); err != nil {
		return err
	}
	if unknown := wire.FindUnknown(text, args); len(unknown) > 0 {
		advice := "use only the arguments in the tool's input schema"
		if near := unknown[0].Near; near != "" {
			advice = "did you mean " + near + "?"
		}
		return fault.New(fault.InvalidParameter, "argument %q is unknown; %s", unknown[0].Name, advice)
	}
	return nil
}

// failure returns an error as a tool's result, so that the model can read it and try again.
func (c *toolCall) failure(tool string, err error) (*mcp.CallToolResult, error) {
	err = replica.NotForwarded(err)
	if fault.Is(err, fault.Internal) || fault.Is(err, fault.Corruption) {
		c.Logger.Error("an MCP tool failed", "tool", tool, "request_id", c.base.Called, "error", err)
	}
	return toolResult(map[string]any{"error": wire.ErrorOf(err)}, true)
}

// toolResult returns v as structured content, and as text for clients that read only that.
func toolResult(v any, isError bool) (*mcp.CallToolResult, error) {
	text, err := marshal(v)
	if err != nil {
		return nil, err
	}
	return &mcp.CallToolResult{
		Content:           []mcp.Content{&mcp.TextContent{Text: string(text)}},
		StructuredContent: json.RawMessage(text), IsError: isError,
	}, nil
}
