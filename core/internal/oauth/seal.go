package oauth

import (
	"crypto/cipher"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"

	"golang.org/x/crypto/chacha20poly1305"
)

// sealer encrypts and authenticates the values that a browser carries. The first key seals, and
// all of them open. Anyone can have states sealed without limit, so the nonces are long enough
// never to repeat.
type sealer []cipher.AEAD

// The purposes of sealed values. One can't be opened as another.
const (
	statePurpose  = "state 1"
	ticketPurpose = "ticket 1"
	namePurpose   = "name 1 " // followed by the sealed state
)

const maxSealedBytes = 16 << 10

var encoding = base64.RawURLEncoding.Strict()

func newSealer(keys [][]byte) (s sealer, _ error) {
	for _, key := range keys {
		aead, err := chacha20poly1305.NewX(key)
		if err != nil {
			return nil, err
		}
		s = append(s, aead)
	}
	return s, nil
}

func (s sealer) seal(purpose string, v any) (string, error) {
	plain, err := json.Marshal(v)
	if err != nil {
		return "", err
	}
	nonce := make([]byte, chacha20poly1305.NonceSizeX)
	if _, err := rand.Read(nonce); err != nil {
		return "", err
	}
	return encoding.EncodeToString(s[0].Seal(nonce, nonce, plain, []byte(purpose))), nil
}

// open reports whether text was sealed for the purpose, and reads it into v.
func (s sealer) open(purpose, text string, v any) bool {
	const n = chacha20poly1305.NonceSizeX
	if len(text) > maxSealedBytes {
		return false
	}
	raw, err := encoding.DecodeString(text)
	if err != nil || len(raw) < n {
		return false
	}
	for _, aead := range s {
		if plain, err := aead.Open(nil, raw[:n], raw[n:], []byte(purpose)); err == nil {
			return json.Unmarshal(plain, v) == nil
		}
	}
	return false
}
