package httpapi

import (
	"errors"
	"io"
	"maps"
	"mime"
	"mime/multipart"
	"net/http"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/owner"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/server/caller"
	"github.com/kalamdb/kalamdb-go/server/reply"
	"github.com/kalamdb/kalamdb-go/server/sqljson"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
)

// typeZip is that of archives.
const typeZip = "application/zip"

// exportRequest is the body of POST wire.PathExports.
type exportRequest struct {
	For string `json:"for"` // a user or group; "" for the caller's own
}

// exportAnswer says where an export will be.
type exportAnswer struct {
	Status wire.Status `json:"status"`
	ID     string      `json:"id"`
	Job    string      `json:"job_id,omitempty"`
}

// export has an export be made. An archive as the body is kept instead, to be imported.
func (a *API) export(x *exchange) error {
	id, err := a.owner(x)
	if err != nil {
		return err
	}
	if x.r.Header.Get("Content-Type") == typeZip {
		done, err := a.transfer(x)
		if err != nil {
			return err
		}
		defer done()
		body := a.incoming(x)
		e, err := x.Owners.Attach(x.r.Context(), id, body)
		if err := errors.Join(err, body.ended()); err != nil {
			return fault.From(err)
		}
		a.sent(x.r, reply.JSON(x.w, http.StatusCreated, exportAnswer{Status: wire.Success, ID: e.ID},
			a.took(x.start)))
		return nil
	}
	var req exportRequest
	if x.r.ContentLength != 0 {
		if err := decode(x, maxLoginBytes, &req); err != nil {
			return err
		}
	}
	sql := "EXPORT USER DATA"
	if req.For != "" {
		sql += " FOR " + quote.String(req.For)
	}
	t, err := query(x.r.Context(), x, id, sql)
	if err != nil {
		return err
	}
	out := exportAnswer{wire.Success, t.Rows[0][0].Str(), t.Rows[0][1].Str()}
	x.w.Header().Set("Location", wire.PathExports+"/"+out.ID)
	a.sent(x.r, reply.JSON(x.w, http.StatusAccepted, out, a.took(x.start)))
	return nil
}

// owner returns who asks, and whose rows they mean.
func (a *API) owner(x *exchange) (session.Identity, error) {
	id, err := x.identify()
	if err == nil {
		id.Group, err = caller.Group(x.r, id.Group, "")
	}
	return id, err
}

// fetchExport serves the archive of an export, also parts of it. While it is being made the answer
// is 202.
func (a *API) fetchExport(x *exchange) error {
	id, err := a.owner(x)
	if err != nil {
		return err
	}
	e, err := x.Owners.FindContext(x.r.Context(), id,
		strings.TrimPrefix(x.r.URL.Path, wire.PathExports+"/"))
	if err != nil {
		return err
	}
	if e.Archive == nil {
		x.w.Header().Set("Retry-After", "1")
		a.sent(x.r, reply.JSON(x.w, http.StatusAccepted,
			exportAnswer{wire.Success, e.ID, string(e.Job)}, a.took(x.start)))
		return nil
	}
	done, err := a.transfer(x)
	if err != nil {
		return err
	}
	defer done()
	r, err := x.Owners.Fetch(x.r.Context(), &e)
	if err != nil {
		return err
	}
	h := x.w.Header()
	h.Set("Content-Type", typeZip)
	h.Set("Content-Disposition", mime.FormatMediaType("attachment",
		map[string]string{"filename": exportName(&e)}))
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("ETag", `"`+e.Archive.Sum+`"`)
	return a.download(x, e.Created, r)
}

// deleteExport removes an export or an uploaded archive.
func (a *API) deleteExport(x *exchange) error {
	id, err := a.owner(x)
	if err != nil {
		return err
	}
	export := strings.TrimPrefix(x.r.URL.Path, wire.PathExports+"/")
	if err := x.Owners.DeleteExport(x.r.Context(), id, export); err != nil {
		return err
	}
	x.w.WriteHeader(http.StatusNoContent)
	return nil
}

func exportName(e *owner.Export) string {
	return e.Owner.Shown() + "-" + e.Created.Format("2006-01-02") + ".zip"
}

// isForm reports whether a request is a form with files.
func isForm(r *http.Request) bool {
	header := r.Header.Get("Content-Type")
	if header == "" || header == "application/json" { // saves parsing it
		return false
	}
	kind, _, err := mime.ParseMediaType(header)
	return err == nil && kind == "multipart/form-data"
}

// maxFiles bounds the files of a request.
const maxFiles = 100

// readForm reads statements with the files that they name by FILE('name'): the parts sql, params
// and others that SQL requests have, and file:name for each file, or name alone where that is no
// part of requests. The caller must call detach, also after an error.
func (a *API) readForm(x *exchange, id session.Identity) (
	body sqljson.Request, attached map[string]string, err error,
) {
	done, err := a.transfer(x)
	if err != nil {
		return body, nil, err
	}
	defer done()
	in := a.incoming(x)
	x.r.Body = io.NopCloser(in) // the server closes the one that it made
	form, err := x.r.MultipartReader()
	if err != nil {
		return body, nil, fault.New(fault.MalformedRequest, "invalid multipart form: %v", err)
	}
	attached = make(map[string]string)
	text := []byte{'{'}
	for {
		part, err := form.NextPart()
		if errors.Is(err, io.EOF) {
			break
		}
		if err == nil {
			text, err = a.readPart(x, id, part, text, attached)
		}
		if err != nil {
			var own *fault.Error
			if !errors.As(err, &own) {
				err = notWhole(err)
			}
			return body, attached, err
		}
	}
	if err := errors.Join(in.ended(), x.begin()); err != nil {
		return body, attached, err
	}
	body, err = x.decodeRequest(append(text, '}'))
	return body, attached, err
}

// detach removes the files of a form that its statements have not stored, which frees their quota.
func (a *API) detach(x *exchange, id session.Identity, req *engine.Request) {
	if len(req.Attached) == 0 {
		return
	}
	err := x.Owners.Detach(x.r.Context(), id, slices.Collect(maps.Values(req.Attached)))
	if err != nil {
		a.logFailure(x.w, x.r, err)
	}
}

// isRefusal reports whether err proves that a statement has started no job. A timeout, for example,
// does not.
func isRefusal(err error) bool {
	return err != nil && slices.Contains([]fault.Code{
		fault.PermissionDenied, fault.InvalidSQL, fault.InvalidParameter, fault.QuotaExceeded,
		fault.UserNotFound, fault.GroupNotFound, fault.NamespaceNotFound, fault.TableNotFound,
		fault.ColumnNotFound, fault.AlreadyExists, fault.DuplicateKey,
	}, fault.CodeOf(err))
}

// mayHaveImported reports whether a request may have started an import, given the number of its
// results and its error.
func mayHaveImported(req *engine.Request, answered int, failure error) bool {
	statements, err := req.Statements()
	if isRefusal(failure) {
		if answered == 0 {
			return false
		}
		statements = statements[:min(answered, len(statements))]
	}
	return fault.Is(err, fault.PayloadTooLarge) || // the server's limits may be higher
		slices.ContainsFunc(statements, func(s dialect.Statement) bool {
			return s.Kind == dialect.ImportUserData
		})
}

// typeOfPart returns the type of a file, "" for one that its sender did not know.
func typeOfPart(part *multipart.Part) string {
	kind := part.Header.Get("Content-Type")
	if is, _, err := mime.ParseMediaType(kind); err != nil || is == "application/octet-stream" {
		return ""
	}
	return kind
}

// readPart keeps a file, or adds a member to the JSON of the request.
func (a *API) readPart(x *exchange, id session.Identity, part *multipart.Part, text []byte,
	attached map[string]string,
) ([]byte, error) {
	name := part.FormName()
	file, ok := strings.CutPrefix(name, "file:")
	if ok || part.FileName() != "" && !sqljson.IsMember(name) {
		if err := id.CheckWrite("attaching a file"); err != nil {
			return nil, err
		}
		if len(attached) == maxFiles {
			return nil, fault.New(fault.PayloadTooLarge, "the request has more than %d files", maxFiles)
		}
		e, err := x.Owners.AttachFile(x.r.Context(), id, part.FileName(), typeOfPart(part), part)
		if err != nil {
			return nil, err
		}
		replaced := attached[file]
		if attached[file] = e.ID; replaced != "" {
			err = x.Owners.Detach(x.r.Context(), id, []string{replaced})
		}
		return text, err
	}
	value, err := io.ReadAll(&chargedReader{io.LimitReader(part, a.opts.MaxBodyBytes+1), &x.memory})
	switch {
	case err != nil:
		return nil, err
	case int64(len(value)+len(text)) > a.opts.MaxBodyBytes:
		return nil, tooLarge(a.opts.MaxBodyBytes)
	}
	return sqljson.AppendMember(text, name, value)
}
