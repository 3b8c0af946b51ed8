package uploads

import (
	"cmp"
	"encoding/json"
	"mime"
	"path"
	"strings"

	"github.com/tus/tusd/v2/pkg/handler"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/internal/text/filelabel"
)

// sentOf returns what the metadata of an upload say of its file.
func sentOf(meta handler.MetaData) (sent files.Sent, err error) {
	others := make(map[string]string)
	for k, v := range meta {
		switch k {
		case "namespace", "path":
		case "filename", "name", "filetype", "type":
			if err := filelabel.Check(k, v); err != nil {
				return sent, err
			}
		default:
			others[k] = v
		}
	}
	ns, name := meta["namespace"], cmp.Or(meta["filename"], meta["name"])
	sent.Path = cmp.Or(meta["path"], relativePath(meta), name)
	if ns == "" { // a folder on the user's disk never chooses the namespace
		var ok bool
		if ns, sent.Path, ok = strings.Cut(cmp.Or(meta["path"], name), "/"); !ok {
			return sent, fault.New(fault.InvalidParameter,
				"Upload-Metadata must include namespace, and either path or filename")
		}
	}
	sent.Type = cmp.Or(meta["filetype"], meta["type"], mime.TypeByExtension(path.Ext(sent.Path)),
		"application/octet-stream")
	if len(others) > 0 {
		if sent.Metadata, err = json.Marshal(others); err != nil {
			return sent, fault.Wrap(fault.Internal, err, "encode the upload's metadata")
		}
	}
	sent.Namespace, err = ident.ParseNamespaceID(strings.ToLower(ns))
	return sent, err
}

// relativePath returns the path that Uppy sends for a file of a dropped folder, such as
// "trip/1.jpg" or "/trip/1.jpg". For any other file it sends JavaScript's null as text.
func relativePath(meta handler.MetaData) string {
	p := meta["relativePath"]
	if p == "null" || p == "undefined" {
		return ""
	}
	return strings.TrimPrefix(strings.TrimPrefix(p, "./"), "/")
}
