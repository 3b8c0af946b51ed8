package httpapi

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/records/labels"
)

// fileLabel returns the label of a request that changes a file, or "". It is refused while the
// shard's leader may be of release 0.3, which would drop it.
func fileLabel(x *exchange) (string, error) {
	label := x.r.URL.Query().Get("label")
	if label != "" && (x.Features == nil || !slices.Contains(x.Features(), wire.FeatureLabel)) {
		return "", fault.New(fault.Unsupported, "the cluster may have nodes whose release does not "+
			"support labels; upgrade all nodes and run CLUSTER UPGRADE, or omit the parameter label")
	}
	return label, labels.Check(label)
}

var errLabelledUpload = fault.New(fault.Unsupported, "a resumable upload cannot have a label; "+
	"send the file in one request, with PUT "+wire.PathFiles+"NAMESPACE/PATH?label=...")
