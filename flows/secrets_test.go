package flows_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/flows"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

func TestFlow_webhookSecretForms(t *testing.T) {
	t.Parallel()
	headers := make(chan http.Header, 10)
	url, host := receiver(t, func(_ http.ResponseWriter, r *http.Request) { headers <- r.Header })
	s := openShop(t, flows.Options{Hosts: []string{host}, Secret: "c2VydmVyIGtleQ"})
	s.run(root, "CREATE FLOW shop.hook ON RUN DO (HTTP POST '"+url+"/' BODY 'hello')")
	signsWith := func(key string) {
		t.Helper()
		s.run(root, "RUN FLOW shop.hook")
		s.await("a call", func() bool { return len(headers) > 0 })
		h, mac := <-headers, hmac.New(sha256.New, []byte(key))
		fmt.Fprintf(mac, "%s.%s.hello", h.Get("webhook-id"), h.Get("webhook-timestamp"))
		if h.Get("webhook-signature") != "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)) {
			t.Errorf("the call is not signed with %q", key)
		}
	}
	signsWith("server key")
	for _, secret := range []string{"whsec_ZmxvdyBrZXk=", "whsec_ZmxvdyBrZXk", "ZmxvdyBrZXk="} {
		s.run(root, "ALTER FLOW shop.hook SET (secret_webhook = '"+secret+"')")
		signsWith("flow key")
	}
	s.refuses(root, "ALTER FLOW shop.hook SET (secret_webhook = 'not base64')", fault.InvalidParameter)
	s.refuses(root, "ALTER FLOW shop.hook SET (secret_webhook = 'whsec_')", fault.InvalidParameter)

	// An earlier release stored any text, and signed with it.
	service := s.Flows().(*flows.Service)
	var f flows.Flow
	seq, err := service.Get(catalog.KeptFlows, "shop.hook", &f)
	if err == nil {
		f.Secrets["webhook"], err = service.Seal("not base64", "flow:shop.hook/webhook")
	}
	if err == nil {
		err = service.Put(t.Context(), catalog.KeptFlows, "shop.hook", &f, seq)
	}
	if err == nil {
		err = service.Follow()
	}
	if err != nil {
		t.Fatal(err)
	}
	signsWith("not base64")

	db, err := openEngine("", engine.Options{Storage: engine.Memory, RootPassword: "root-password",
		Flows: flows.Open(flows.Options{Secret: "not base64"})})
	if err == nil {
		db.Close()
	}
	if !fault.Is(err, fault.InvalidParameter) {
		t.Errorf("Open with an invalid secret: %v", err)
	}
}
