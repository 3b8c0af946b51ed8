package harness

import (
	"net"
	"slices"
	"strconv"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit/issuertest"
)

// chooseProvider sets Env.Provider and Env.Apple. Like the relay they are on loopback. A provider
// changes the defaults of other settings as guests do, so only a workload with guests gets one.
func (e *Env) chooseProvider() error {
	if e.network != nil || !slices.Contains(e.settings, "KALAMDB_AUTH_GUESTS=true") {
		return nil
	}
	port, err := blackbox.FreePort()
	if err != nil {
		return err
	}
	e.Provider = net.JoinHostPort(e.Host(), strconv.Itoa(port))
	if e.Has(Release) { // the previous release has no native sign-in
		e.settings = append(e.settings, issuertest.SignInEnv("oidc", "http://"+e.Provider)...)
		return nil
	}
	if port, err = blackbox.FreePort(); err != nil {
		return err
	}
	e.Apple, err = issuertest.NewApple("http://" + net.JoinHostPort(e.Host(), strconv.Itoa(port)))
	if err != nil {
		return err
	}
	e.Apple.Now = e.Now
	oidc := issuertest.SignInSetting("oidc", "http://"+e.Provider, issuertest.NativeClientID)
	e.settings = append(e.settings, issuertest.ProvidersEnv(oidc, e.Apple.Setting())...)
	return nil
}
