package httpapi

import (
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/identity/lanpeer"
	"github.com/kalamdb/kalamdb-go/server/caller"
	"github.com/kalamdb/kalamdb-go/server/internal/console"
	"github.com/kalamdb/kalamdb-go/server/reply"
)

// The limits on the hosted app's files that are being sent. They are separate from those of
// uploads and downloads, so that visitors can't crowd out users.
const (
	maxPublicFiles           = 512
	maxPublicFilesPerAddress = 128
)

var errPublicFiles = fault.New(fault.RateLimitExceeded,
	"too many of the app's files are being downloaded; try again")

// pageRoutes serves the paths that are not in the API: the console and the hosted app, which never
// share a port. It must be called after all other routes are registered.
func (a *API) pageRoutes() {
	reserved := reservedPrefixes(a.mux.patterns)
	public := a.publicFiles()
	a.mux.HandleFunc("/", a.count("other", func(w http.ResponseWriter, r *http.Request) {
		onConsolePort := a.opts.ConsolePort != 0 && localPort(r) == a.opts.ConsolePort
		hasConsole := onConsolePort || a.opts.ConsolePort == 0 && a.opts.Site == nil
		isRemote := lanpeer.IsMarked(r.Context())
		if a.opts.Console && hasConsole && !isRemote && console.Serve(w, r) {
			return
		}
		isBelow := func(prefix string) bool { return strings.HasPrefix(r.URL.Path+"/", prefix) }
		err := fault.New(fault.NotFound, "no endpoint at %.64q", r.URL.Path)
		switch {
		case a.opts.Console && isRemote && isBelow(console.Path+"/"):
			err = fault.New(fault.NotFound,
				"the console is not served to the network; open it at localhost on the server's machine")
		case a.opts.Console && !hasConsole && isBelow(console.Path+"/"):
			err = fault.New(fault.NotFound,
				"the console is not served on this port; set console.port, and open that port")
		case public != nil && !onConsolePort && !slices.ContainsFunc(reserved, isBelow) &&
			(r.Method == http.MethodGet || r.Method == http.MethodHead):
			public(w, r)
			return
		}
		a.fail(w, r, http.StatusNotFound, err, reply.NoTook)
	}))
}

// reservedPrefixes returns the folders in which no file is served, such as "/v1/" and "/metrics/".
// The server shares /.well-known with the app.
func reservedPrefixes(routes []string) []string {
	prefixes := []string{console.Path + "/"}
	for _, route := range routes {
		segments := strings.SplitAfter(route+"/", "/")
		n := 2
		if segments[1] == ".well-known/" {
			n = 3
		}
		prefixes = append(prefixes, strings.Join(segments[:n], ""))
	}
	slices.Sort(prefixes)
	return slices.Compact(prefixes)
}

// localPort returns the port on which a request arrived, which a client can't forge, unlike Host.
func localPort(r *http.Request) int {
	if addr, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr); ok {
		return addr.Port
	}
	return 0
}

// publicFiles returns the handler for the hosted app, or nil if there is none.
func (a *API) publicFiles() http.HandlerFunc {
	if a.opts.Site == nil {
		return nil
	}
	slots := fair.NewSlots(fair.Limits{
		Shared: maxPublicFiles, PerUser: maxPublicFilesPerAddress, Wait: slotWait,
		ErrShared: errPublicFiles, ErrPerUser: errPublicFiles,
	})
	serve := func(x *exchange) error {
		if x.r.ContentLength != 0 { // net/http would wait for it while the slot is held
			return fault.New(fault.MalformedRequest, "a request for a file must not have a body")
		}
		x.claim.Role = ident.RoleUser // for the limit per address
		slot, err := slots.Acquire(x.r.Context(), x.payer())
		if err != nil {
			return err
		}
		defer slot.Release()
		return a.opts.Site.Serve(&paced{x.w, a.opts.StreamWriteTimeout}, x.r)
	}
	return a.handler("public_dir", map[string]endpoint{http.MethodGet: serve, http.MethodHead: serve})
}

// isLocalProgram reports whether r gets what this host's programs get without credentials. A hosted
// page does not, even in a browser on this host. Browsers send Sec-Fetch-Site with every request to
// a loopback host, and scripts can't remove it.
func (a *API) isLocalProgram(r *http.Request) bool {
	return caller.Local(r) && (a.opts.Site == nil || r.Header.Get("Sec-Fetch-Site") == "")
}
