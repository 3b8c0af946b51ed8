package httpapi

import (
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/records/labels"
)

// fileLabel returns the label of a request that changes a file, or "".
func fileLabel(x *exchange) (string, error) {
	label := x.r.URL.Query().Get("label")
	return label, labels.Check(label)
}

var errLabelledUpload = fault.New(fault.Unsupported, "a resumable upload cannot have a label; "+
	"send the file in one request, with PUT "+wire.PathFiles+"NAMESPACE/PATH?label=...")
