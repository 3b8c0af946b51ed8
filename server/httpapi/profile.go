package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"runtime"
	"runtime/pprof"
	"strconv"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

const (
	pathProfile       = "/v1/api/profile"
	maxProfileSeconds = 60
)

// profile answers a dba with a profile of this node in pprof's binary format. The text formats
// are not offered, because their stacks include the arguments of functions.
func (a *API) profile(x *exchange) error {
	id, err := x.Callers.Identify(x.r)
	if err != nil {
		return err
	}
	if id.Role != ident.RoleDBA || id.As != "" && id.As != id.Caller {
		return fault.New(fault.PermissionDenied,
			"a profile requires the role dba, without acting for another user")
	}
	x.chargeTo(id) // it waits for no slot, since an overloaded server needs it most
	query := x.r.URL.Query()
	kind := cmp.Or(query.Get("kind"), "cpu")
	seconds, err := strconv.Atoi(cmp.Or(query.Get("seconds"), "10"))
	if err != nil || seconds < 1 || seconds > maxProfileSeconds {
		return fault.New(fault.InvalidParameter, "seconds must be a whole number from 1 to %d",
			maxProfileSeconds)
	}
	var body bytes.Buffer
	err = a.writeProfile(x.r.Context(), &body, kind, time.Duration(seconds)*time.Second)
	if err != nil {
		return err
	}
	a.opts.Logger.Info("took a profile", "kind", kind, "user", id.Caller)
	node := uint16(ident.SingleNode)
	if x.Cluster != nil {
		node = x.Cluster().Node
	}
	h := x.w.Header()
	h.Set("Content-Type", "application/octet-stream")
	h.Set("Content-Length", strconv.Itoa(body.Len()))
	h.Set("Content-Disposition", fmt.Sprintf(`attachment; filename="%s-node%d.pprof"`, kind, node))
	h.Set("Cache-Control", "no-store")
	_, err = body.WriteTo(&paced{ResponseWriter: x.w, timeout: a.opts.StreamWriteTimeout})
	a.sent(x.r, err)
	return nil
}

// writeProfile takes one profile at a time. Only the kind cpu has a duration.
func (a *API) writeProfile(ctx context.Context, w io.Writer, kind string, d time.Duration) error {
	if !a.profiling.CompareAndSwap(false, true) {
		return fault.New(fault.InUse, "this node is already taking a profile; try again when it ends")
	}
	defer a.profiling.Store(false)
	switch kind {
	case "cpu":
		return a.writeCPUProfile(ctx, w, d)
	case "heap":
		runtime.GC() // the profile is as of the last collection
	case "goroutine":
	default:
		return fault.New(fault.InvalidParameter, "kind must be cpu, heap or goroutine")
	}
	return pprof.Lookup(kind).WriteTo(w, 0)
}

func (a *API) writeCPUProfile(ctx context.Context, w io.Writer, d time.Duration) error {
	if err := pprof.StartCPUProfile(w); err != nil {
		return fault.Wrap(fault.InUse, err, "this process is already recording its processor time; "+
			"if KALAM_CPU_PROFILES is set, stop the server to get that profile")
	}
	defer pprof.StopCPUProfile()
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return fault.Wrap(fault.Cancelled, ctx.Err(), "the profile was cancelled")
	case <-a.stopping:
		return a.serving()
	}
}
