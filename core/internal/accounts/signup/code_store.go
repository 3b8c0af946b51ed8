package signup

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/futuretime"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// Codes are stored among the counters of the system shard, in a fixed number of buckets of a fixed
// size, so strangers can't fill the disk. A bucket holds only keyed hashes of addresses and codes.
// Nothing here reads an account, so nothing here can reveal one.
//
// A short code survives only a few wrong guesses, but a stranger can ask for another. So a bucket
// also has a budget of wrong guesses at short codes, which refills in a day. While that is too low
// for one more short code, new codes are long enough to survive many guesses. Refusing guesses
// instead would let a stranger lock the owner out for as long as they keep guessing.
//
// Every guess at a live code commits a write to its bucket before its result is returned, also a
// right one. Concurrent guesses on different nodes therefore conflict, and a guess that can't be
// counted reveals nothing.

const (
	codeLifetime   = 10 * time.Minute
	codeBuckets    = 4096
	codesPerBucket = 32

	shortCodeDigits, shortCodeGuesses = 6, 5
	longCodeDigits, longCodeGuesses   = 12, 1000

	// The budget has room for guessBudget wrong guesses, and regains one in guessRefill.
	guessBudget = 2 * shortCodeGuesses
	guessRefill = 24 * time.Hour / guessBudget

	codeHashBytes = 16
)

// codeBucket is a stored document; see docs/format/signup.md.
type codeBucket struct {
	BudgetFull time.Time    `json:"budget_full,omitzero"` // when the budget has refilled
	Codes      []storedCode `json:"codes,omitempty"`
}

type storedCode struct {
	Address  []byte    `json:"address"`
	Hash     []byte    `json:"hash"`
	Digits   int       `json:"digits"`
	Expires  time.Time `json:"expires"`
	Failures int       `json:"failures,omitempty"`
}

// codeSlot is the bucket of an address as it was read, without expired codes.
type codeSlot struct {
	codeBucket
	name    string
	seq     clock.Seq
	secret  string
	address []byte
	index   int // of the address's code in Codes, or -1
}

func keyedHash(secret, format string, args ...any) []byte {
	mac := hmac.New(sha256.New, []byte(secret))
	fmt.Fprintf(mac, format, args...)
	return mac.Sum(nil)[:codeHashBytes]
}

func (c *codeSlot) hashOf(code string) []byte {
	return keyedHash(c.secret, "kalamdb mail code %x %q", c.address, code)
}

func (c *codeSlot) matches(code string) bool {
	return c.index >= 0 && hmac.Equal(c.Codes[c.index].Hash, c.hashOf(code))
}

func (c *codeSlot) removeCode() {
	if c.index >= 0 {
		c.Codes, c.index = slices.Delete(c.Codes, c.index, c.index+1), -1
	}
}

func (c *codeSlot) write() (writeset.Write, error) {
	return catalog.KeptByName("counters").Put(c.name, &c.codeBucket, c.seq)
}

// readSlot returns the slot that has an address's code under any secret, or else the one for the
// current secret.
func (s *Service) readSlot(email string) (current *codeSlot, err error) {
	now, key := s.parts.Now(), emailKey(email)
	if hasLookalike(email) { // see reaches
		key = email
	}
	for _, secret := range s.parts.Secrets {
		address := keyedHash(secret, "kalamdb mail code address %q %t", key, isASCII(key))
		c := &codeSlot{secret: secret, address: address,
			name: fmt.Sprint("codes.", binary.BigEndian.Uint16(address)%codeBuckets)}
		c.seq, err = s.parts.Tables.Get(catalog.KeptByName("counters"), c.name, &c.codeBucket)
		if err != nil {
			return nil, err
		}
		c.Codes = slices.DeleteFunc(c.Codes, func(e storedCode) bool {
			return !now.Before(e.Expires) || futuretime.IsAhead(e.Expires.Add(-codeLifetime), now)
		})
		c.index = slices.IndexFunc(c.Codes, func(e storedCode) bool {
			return hmac.Equal(e.Address, address)
		})
		if c.index >= 0 {
			return c, nil
		}
		if current == nil {
			current = c
		}
	}
	return current, nil
}

// updateSlot stores the changes that edit makes to an address's slot. edit is called again after a
// conflict.
func (s *Service) updateSlot(ctx context.Context, email string, edit func(*codeSlot) error) error {
	return system.Retry(ctx, func() error {
		if err := s.catchUp(ctx); err != nil {
			return err
		}
		c, err := s.readSlot(email)
		if err == nil {
			err = edit(c)
		}
		if err != nil {
			return err
		}
		w, err := c.write()
		if err != nil {
			return err
		}
		return s.parts.Tables.Write(ctx, w)
	})
}

// storeCode replaces the code of an address with a new one.
func (s *Service) storeCode(ctx context.Context, email string) (m codeMail, err error) {
	err = s.updateSlot(ctx, email, func(c *codeSlot) (err error) {
		if c.removeCode(); len(c.Codes) >= codesPerBucket {
			return errMailQueueFull()
		}
		now, digits := s.parts.Now(), shortCodeDigits
		if c.BudgetFull.Sub(now) > (guessBudget-shortCodeGuesses)*guessRefill {
			digits = longCodeDigits
		}
		m = codeMail{to: email, expires: now.Add(codeLifetime).UTC()}
		m.code, err = randomDigits(digits)
		c.Codes = append(c.Codes,
			storedCode{Address: c.address, Hash: c.hashOf(m.code), Digits: digits, Expires: m.expires})
		return err
	})
	return m, err
}

func randomDigits(n int) (string, error) {
	number, err := rand.Int(rand.Reader, new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n)), nil))
	if err != nil {
		return "", fault.Wrap(fault.Internal, err, "generate a code")
	}
	return fmt.Sprintf("%0*d", n, number), nil
}

var errWrongCode = fault.New(fault.InvalidCredentials, "the code is wrong, expired or already "+
	"used, or was guessed at too often; check the newest mail, or request a new code")

// checkCode returns nil if code is the live code of an address, and otherwise counts the guess.
func (s *Service) checkCode(ctx context.Context, email, code string) error {
	var right bool
	err := s.updateSlot(ctx, email, func(c *codeSlot) error {
		if c.index < 0 || len(code) != c.Codes[c.index].Digits {
			return errWrongCode
		}
		if right = c.matches(code); !right {
			c.countWrongGuess(s.parts.Now().UTC())
		}
		return nil
	})
	if err == nil && !right {
		return errWrongCode
	}
	return err
}

func (c *codeSlot) countWrongGuess(now time.Time) {
	stored, limit := &c.Codes[c.index], longCodeGuesses
	if stored.Digits == shortCodeDigits {
		if c.BudgetFull.Before(now) {
			c.BudgetFull = now
		}
		c.BudgetFull, limit = c.BudgetFull.Add(guessRefill), shortCodeGuesses
	}
	if stored.Failures++; stored.Failures >= limit {
		c.removeCode()
	}
}

// useCode returns the write that uses up a code which checkCode has accepted.
func (s *Service) useCode(email, code string) (writeset.Write, error) {
	c, err := s.readSlot(email)
	if err != nil {
		return writeset.Write{}, err
	}
	if !c.matches(code) {
		return writeset.Write{}, errWrongCode
	}
	c.removeCode()
	return c.write()
}

// withoutSpaces removes the spaces that come with a code that was copied or typed in groups.
func withoutSpaces(code string) string { return strings.Join(strings.Fields(code), "") }
