package blackbox

import (
	"context"
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base32"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

// TOTPStep is the time for which an authenticator app shows one code.
const TOTPStep = 30 * time.Second

// TOTPCode returns the code that an authenticator app shows at a time, or "" if the secret is not
// base32. It follows RFC 6238 without the server's library, so that tests check the library too.
func TOTPCode(secret string, at time.Time) string {
	key, err := base32.StdEncoding.WithPadding(base32.NoPadding).DecodeString(secret)
	if err != nil {
		return ""
	}
	mac := hmac.New(sha1.New, key)
	mac.Write(binary.BigEndian.AppendUint64(nil, uint64(at.Unix()/int64(TOTPStep.Seconds()))))
	sum := mac.Sum(nil)
	offset := sum[len(sum)-1] & 0xf
	return fmt.Sprintf("%06d", binary.BigEndian.Uint32(sum[offset:])&0x7fffffff%1_000_000)
}

// Enrolment has the members of the responses that set up a second factor.
type Enrolment struct {
	Secret        string   `json:"secret"`
	RecoveryCodes []string `json:"recovery_codes"`
	AccessToken   string   `json:"access_token"`
}

// EnrolTOTP gives the client's account a second factor, which it confirms with the code of now.
func (c *Client) EnrolTOTP(ctx context.Context, password string, now time.Time) (
	e Enrolment, err error,
) {
	post := func(path, member, value string) error {
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.URL+path,
			strings.NewReader(fmt.Sprintf("{%q: %q}", member, value)))
		if err != nil {
			return err
		}
		req.Header = c.Header()
		req.Header.Set("Content-Type", "application/json")
		res, err := c.client().Do(req)
		if err != nil {
			return err
		}
		body, err := io.ReadAll(res.Body)
		if res.StatusCode != http.StatusOK {
			err = fmt.Errorf("%s: %s %s", path, res.Status, body)
		}
		return errors.Join(err, res.Body.Close(), json.Unmarshal(body, &e))
	}
	if err = post("/v1/api/auth/totp", "password", password); err == nil {
		err = post("/v1/api/auth/totp/confirm", "code", TOTPCode(e.Secret, now))
	}
	return e, err
}
