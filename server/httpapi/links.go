package httpapi

import (
	"bytes"
	"net/http"
	"net/url"
	"path"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/core/session"
)

// The query parameters of a download, and the header that returns the file's id.
const (
	paramFileID  = "id"
	paramWidth   = "w"
	headerFileID = "X-File-ID"
)

// link serves GET and HEAD of a link that FILE_URL has returned. The link is the credential, so
// any others are ignored, and the download counts against the client's address. It never redirects
// to a storage, whose URL would outlive the link and lack the sandbox header.
func (a *API) link(x *exchange) error {
	x.w.Header().Set("Referrer-Policy", "no-referrer")
	done, err := a.transfer(x)
	if err != nil {
		return err
	}
	defer done()
	query := x.r.URL.Query()
	file, content, err := x.Files.OpenLink(x.r.Context(),
		strings.TrimPrefix(x.r.URL.Path, files.LinkPath), query.Get(files.LinkToken))
	if err != nil {
		return err
	}
	if query.Has(paramWidth) {
		return a.thumbnail(x, file, content)
	}
	describe(x.w.Header(), &file)
	return a.download(x, file.Updated, content)
}

// openFile opens the file that a request names by its path, or else by its id.
func openFile(x *exchange, id session.Identity, ref files.Ref) (files.File, *files.Reader, error) {
	if ref.Path != "" {
		return x.Files.Open(x.r.Context(), id, ref)
	}
	file, content, err := x.Files.OpenByID(x.r.Context(), id, ref.Namespace,
		x.r.URL.Query().Get(paramFileID))
	if err == nil {
		at := url.URL{Path: wire.PathFiles + string(ref.Namespace) + "/" + file.Path}
		x.w.Header().Set("Content-Location", at.EscapedPath())
	}
	return file, content, err
}

// thumbnail serves an image in the width that the request asks for.
func (a *API) thumbnail(x *exchange, file files.File, content *files.Reader) error {
	width, err := files.ThumbnailWidth(x.r.URL.Query().Get(paramWidth))
	if err != nil {
		return err
	}
	h := x.w.Header()
	file.Sum += "-w" + strconv.Itoa(width)
	if x.r.Header.Get("If-None-Match") == `"`+file.Sum+`"` { // no need to make it
		describe(h, &file)
		h.Del("Content-Type") // they would replace those that the client has cached
		h.Del("Content-Disposition")
		x.w.WriteHeader(http.StatusNotModified)
		return nil
	}
	small, release, err := content.Thumbnail(width)
	if err != nil {
		return err
	}
	defer release()
	file.Type = small.Type
	file.Name = strings.TrimSuffix(file.Name, path.Ext(file.Name)) + "." + path.Base(small.Type)
	describe(h, &file)
	to := &paced{ResponseWriter: x.w, timeout: a.opts.StreamWriteTimeout}
	http.ServeContent(to, x.r, "", file.Updated, bytes.NewReader(small.Content))
	return nil
}
