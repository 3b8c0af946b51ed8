package httpapi

import (
	"context"
	"errors"
	"io"
	"mime"
	"net/http"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/text/filelabel"
	"github.com/kalamdb/kalamdb-go/server/caller"
	"github.com/kalamdb/kalamdb-go/server/reply"
	"github.com/kalamdb/kalamdb-go/server/uploads"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
	"github.com/kalamdb/kalamdb-go/store/object"
)

// fileOf returns who asks, and for which file. Its path is "" where a namespace alone is named.
func fileOf(x *exchange) (id session.Identity, ref files.Ref, err error) {
	if id, err = x.identify(); err != nil {
		return id, ref, err
	}
	if id.Group, err = caller.Group(x.r, id.Group, ""); err != nil {
		return id, ref, err
	}
	ns, file, _ := strings.Cut(strings.TrimPrefix(x.r.URL.Path, wire.PathFiles), "/")
	ref.Namespace, err = ident.ParseNamespaceID(strings.ToLower(ns))
	ref.Path = file
	return id, ref, err
}

// file serves GET and HEAD of a file, or of the list of a namespace's.
func (a *API) file(x *exchange) error {
	id, ref, err := fileOf(x)
	if err != nil {
		return err
	}
	if ref.Path == "" && !x.r.URL.Query().Has(paramFileID) {
		return a.listFiles(x, id, ref.Namespace)
	}
	if q := x.r.URL.Query(); q.Has("user") {
		if ref.User, err = ident.ParseUserID(q.Get("user")); err != nil {
			return err
		}
	}
	done, err := a.transfer(x)
	if err != nil {
		return err
	}
	defer done()
	file, content, err := openFile(x, id, ref)
	if err != nil {
		return err
	}
	if x.r.URL.Query().Has(paramWidth) {
		return a.thumbnail(x, file, content)
	}
	h := x.w.Header()
	describe(h, &file)
	if x.r.URL.Query().Get("direct") == "true" {
		at, err := content.Direct(object.Headers{ContentType: h.Get("Content-Type"),
			ContentDisposition: h.Get("Content-Disposition")})
		if err != nil {
			return err
		}
		if at != "" {
			h.Set("Location", at)
			x.w.WriteHeader(http.StatusTemporaryRedirect)
			return nil
		}
	}
	return a.download(x, file.Updated, content)
}

// describe sets the headers of a file. Whatever it is, a browser that opens it runs nothing of it
// as a page of this server: what could hold a program is saved, and what is shown stands alone.
func describe(h http.Header, f *files.File) {
	kind, params, err := mime.ParseMediaType(f.Type)
	if err != nil {
		kind, params = "application/octet-stream", nil
	}
	disposition := "attachment"
	if shown(kind) {
		disposition = "inline"
	}
	if isScript(kind) {
		kind = "text/plain"
	}
	h.Set("Content-Type", mime.FormatMediaType(kind, params))
	h.Set("Content-Disposition", mime.FormatMediaType(disposition,
		map[string]string{"filename": f.Name}))
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'; sandbox")
	h.Set("Cache-Control", "private, no-cache")
	h.Set("ETag", `"`+f.Sum+`"`)
	h.Set(headerFileID, f.ID)
}

// shown reports whether a browser may show content of a type, which has no programs.
func shown(kind string) bool {
	switch kind {
	case "image/png", "image/jpeg", "image/gif", "image/webp", "image/avif", "image/bmp", "text/plain":
		return true
	}
	return strings.HasPrefix(kind, "audio/") || strings.HasPrefix(kind, "video/")
}

// isScript reports whether a page could run content of a type by <script> or have it as its style.
func isScript(kind string) bool {
	return strings.Contains(kind, "javascript") || strings.Contains(kind, "ecmascript") ||
		kind == "text/css" || kind == "application/wasm" || kind == "text/jscript" ||
		kind == "text/livescript"
}

// paced bounds the time for which a client takes nothing of an answer.
type paced struct {
	http.ResponseWriter
	timeout time.Duration
}

// Write implements io.Writer.
func (p *paced) Write(b []byte) (int, error) {
	err := http.NewResponseController(p.ResponseWriter).SetWriteDeadline(time.Now().Add(p.timeout))
	if err != nil {
		return 0, err
	}
	return p.ResponseWriter.Write(b)
}

// incoming bounds the time for which nothing comes of a body.
type incoming struct {
	x       *exchange
	timeout time.Duration
	body    io.Reader
}

func (a *API) incoming(x *exchange) *incoming {
	return &incoming{x, a.opts.StreamWriteTimeout, x.r.Body}
}

// Read implements io.Reader.
func (i *incoming) Read(b []byte) (int, error) {
	if err := i.bound(time.Now().Add(i.timeout)); err != nil {
		return 0, err
	}
	return i.body.Read(b)
}

// bound sets the end of the time. Package front has one of its own for what it reads.
func (i *incoming) bound(t time.Time) error {
	err := http.NewResponseController(i.x.w).SetReadDeadline(t)
	if errors.Is(err, http.ErrNotSupported) {
		return nil
	}
	return err
}

// ended takes the bound away for the next request.
func (i *incoming) ended() error { return i.bound(time.Time{}) }

// upload serves uploads in several requests.
func (a *API) upload(x *exchange) error {
	r := x.r
	if r.Method != http.MethodOptions {
		id, err := x.identify()
		if err != nil {
			return err
		}
		if id.Group, err = caller.Group(r, id.Group, ""); err != nil {
			return err
		}
		if r.URL.Query().Has("label") {
			return errLabelledUpload
		}
		r = uploads.As(r, id)
	}
	done, err := a.transfer(x)
	if err != nil {
		return err
	}
	defer done()
	r.Body = x.r.Body
	x.Uploads.ServeHTTP(x.w, r)
	return nil
}

// storedFile is the answer to PUT.
type storedFile struct {
	Status wire.Status `json:"status"`
	files.File
}

// putFile stores the body as a file.
func (a *API) putFile(x *exchange) error {
	id, ref, err := fileOf(x)
	if err != nil {
		return err
	}
	sent := files.Sent{Ref: ref, Type: typeOf(x.r, ref.Path)}
	if err := filelabel.Check("Content-Type", sent.Type); err != nil {
		return err
	}
	if sent.IfSum, sent.IfNone, err = conditions(x.r); err != nil {
		return err
	}
	if sent.Label, err = fileLabel(x); err != nil {
		return err
	}
	done, err := a.transfer(x)
	if err != nil {
		return err
	}
	defer done()
	body := a.incoming(x)
	stored, err := x.Files.Put(x.r.Context(), id, sent, x.r.ContentLength, body)
	if err != nil {
		return err
	}
	if err := body.ended(); err != nil {
		return err
	}
	status := http.StatusCreated
	if stored.Replaced {
		status = http.StatusOK
	}
	x.w.Header().Set("ETag", `"`+stored.Sum+`"`)
	a.sent(x.r, reply.JSON(x.w, status, storedFile{wire.Success, stored.File}, a.took(x.start)))
	return nil
}

// typeOf returns the type of a content: what its sender says, else what its name does.
func typeOf(r *http.Request, name string) string {
	kind := r.Header.Get("Content-Type")
	if _, _, err := mime.ParseMediaType(kind); err == nil && kind != typeForm {
		return kind
	}
	if kind = mime.TypeByExtension(path.Ext(name)); kind != "" {
		return kind
	}
	return "application/octet-stream"
}

// conditions returns what If-Match and If-None-Match say of a file that is changed.
func conditions(r *http.Request) (sum string, none bool, err error) {
	match, noMatch := r.Header.Get("If-Match"), r.Header.Get("If-None-Match")
	if noMatch != "" && noMatch != "*" {
		return "", false, fault.New(fault.InvalidParameter,
			"If-None-Match must be * when changing a file")
	}
	sum = strings.Trim(match, `"`)
	if match != "" && (len(match) != len(sum)+2 || strings.Contains(sum, `"`)) {
		return "", false, fault.New(fault.InvalidParameter,
			"If-Match must be a single quoted ETag when changing a file")
	}
	return sum, noMatch == "*", nil
}

// deleteFile removes a file.
func (a *API) deleteFile(x *exchange) error {
	id, ref, err := fileOf(x)
	if err != nil {
		return err
	}
	if err := files.CheckPath(ref.Path); err != nil {
		return err
	}
	sum, _, err := conditions(x.r)
	if err != nil {
		return err
	}
	sql, params := "DELETE FROM "+listOf(ref.Namespace)+" WHERE path = $1", []any{ref.Path}
	if sum != "" {
		sql, params = sql+" AND sha256 = $2", append(params, sum)
	}
	label, err := fileLabel(x)
	if err != nil {
		return err
	}
	done, err := execute(x.r.Context(), x, id, engine.Request{SQL: sql, Label: label}, params)
	if err != nil {
		return err
	}
	if done.Affected == 0 {
		if sum != "" {
			return fault.New(fault.PreconditionFailed, "the file has changed; read it again")
		}
		return fault.New(fault.FileNotFound, "file %.100q does not exist", ref.Path)
	}
	x.w.WriteHeader(http.StatusNoContent)
	return nil
}

func listOf(ns ident.NamespaceID) string {
	return quote.Ident(string(ns)) + "." + string(ddl.FilesTable)
}

func query(ctx context.Context, x *exchange, id session.Identity, sql string, params ...any) (
	engine.Table, error,
) {
	return execute(ctx, x, id, engine.Request{SQL: sql}, params)
}

func execute(
	ctx context.Context, x *exchange, id session.Identity, req engine.Request, params []any,
) (t engine.Table, err error) {
	if req.Params, err = value.InferAll(params); err != nil {
		return t, err
	}
	err = x.Engine.Execute(ctx, id, req, func(r *engine.Result) error {
		whole, err := r.Whole(ctx)
		t = engine.Table(whole)
		return err
	})
	return t, err
}

// listed is an entry of the list of files.
type listed struct {
	Path    string    `json:"path"`
	Type    string    `json:"content_type"`
	Size    int64     `json:"size"`
	Sum     string    `json:"sha256"`
	Updated time.Time `json:"updated_at"`
	ID      string    `json:"id"`
}

// filesAnswer is the list of files. After goes on behind the last one, "" at the end.
type filesAnswer struct {
	Status wire.Status `json:"status"`
	Files  []listed    `json:"files"`
	After  string      `json:"after,omitempty"`
}

const mostListed = 1000

// listFiles answers the files whose paths begin with the query's prefix, in order.
func (a *API) listFiles(x *exchange, id session.Identity, ns ident.NamespaceID) error {
	q := x.r.URL.Query()
	most := mostListed
	if text := q.Get("limit"); text != "" {
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 || n > mostListed {
			return fault.New(fault.InvalidParameter, "limit must be between 1 and %d", mostListed)
		}
		most = n
	}
	prefix, after := q.Get("prefix"), q.Get("after")
	t, err := query(x.r.Context(), x, id, "SELECT path, content_type, size, sha256, updated_at, id "+
		"FROM "+listOf(ns)+" WHERE path >= $1 AND path < $2 AND path > $3 ORDER BY path LIMIT $4",
		prefix, prefix+"\U0010FFFF", after, most+1)
	// The table of files is created at its first use, but not for a read-only caller.
	if err != nil && (!id.ReadOnly || !fault.Is(err, fault.TableNotFound)) {
		return err
	}
	out := filesAnswer{Status: wire.Success, Files: []listed{}}
	for i, r := range t.Rows {
		if i == most {
			out.After = out.Files[i-1].Path
			break
		}
		out.Files = append(out.Files, listed{r[0].Str(), r[1].Str(), r[2].Int(), r[3].Str(),
			time.UnixMicro(r[4].Int()).UTC(), r[5].Str()})
	}
	a.sent(x.r, reply.JSON(x.w, http.StatusOK, out, a.took(x.start)))
	return nil
}
