package httpapi

import (
	"io"

	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/server/sqljson"
)

// smallBody is the largest body that is read and decoded without being charged.
const smallBody = 4 << 10

func payerOf(id session.Identity) memory.Payer {
	return memory.PayerOf(id.Caller, id.Role, id.Acting())
}

// chargedReader charges for bytes as they arrive, so a Content-Length alone reserves nothing. It
// charges each byte twice, because the buffer that receives it grows by doubling.
type chargedReader struct {
	from    io.Reader
	account *memory.Account
}

// Read implements io.Reader.
func (r *chargedReader) Read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	if refused := r.account.Grow(2 * int64(n)); refused != nil {
		return 0, refused
	}
	return n, err
}

// decodeRequest decodes the body of a request for statements. The result stays charged until the
// request ends.
func (x *exchange) decodeRequest(text []byte) (sqljson.Request, error) {
	if len(text) <= smallBody {
		return sqljson.ReadRequest(text)
	}
	if err := x.memory.Grow(sqljson.DecodedSize(text)); err != nil {
		return sqljson.Request{}, err
	}
	body, err := sqljson.ReadRequest(text)
	x.memory.Set(body.Size())
	return body, err
}
