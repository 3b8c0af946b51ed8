package passwordhash_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/internal/accounts/passwordhash"
)

// The hashes are test vectors of crypt_blowfish, the reference Argon2, and RFC 6070.
const (
	bcryptTail = "$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW"
	argonTail  = "$c29tZXNhbHQ$nf65EOgLrQMR/uIPnA4rEsF5h7TKyQwu9U1bMCHGi/4"
	sha256Tail = "$salt$Eg+2z/z4syxD5yJSVsT4N6hlSMkszDVICAWYfLcL4Xs="
)

func TestVerify(t *testing.T) {
	const long = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789chars after 72 are ignored"
	for _, c := range [][2]string{
		{"$2a$05" + bcryptTail, "U*U"},
		{"$2b$05" + bcryptTail, "U*U"},
		{"$2y$05" + bcryptTail, "U*U"},
		{"$2a$05$abcdefghijklmnopqrstuu5s2v8.iXieOjg/.AySBTTZIIVFJeBui", long},
		{"$argon2id$v=19$m=256,t=2,p=1" + argonTail, "password"},
		{"$argon2id$v=19$m=256,p=1,t=2" + argonTail, "password"},
		{"argon2$argon2id$v=19$m=256,t=2,p=1" + argonTail, "password"},
		{"$argon2i$v=19$m=256,t=2,p=1$c29tZXNhbHQ$iekCn0Y3spW+sCcFanM2xBT63UP2sghkUoHLIUpWRS8", "password"},
		{"pbkdf2_sha256$1" + sha256Tail, "password"},
		{"pbkdf2_sha1$2$salt$6mwBTcctb4zNHtkqzh1B8NjeiVc=", "password"},
	} {
		secret, err := passwordhash.Import(c[0])
		if err != nil || !passwordhash.IsImported(secret) || !passwordhash.Verify(secret, c[1]) {
			t.Errorf("%s does not match its password: %v", c[0], err)
		}
		for _, wrong := range []string{"", "x" + c[1], c[0]} {
			if passwordhash.Verify(secret, wrong) {
				t.Errorf("%s matches %q", c[0], wrong)
			}
		}
	}
}

func TestImport_refusals(t *testing.T) {
	for want, hashes := range map[string][]string{
		"too costly": {
			"$2b$15" + bcryptTail, "pbkdf2_sha256$3000001" + sha256Tail,
			"$argon2id$v=19$m=131073,t=1,p=1" + argonTail, "$argon2id$v=19$m=65536,t=17,p=1" + argonTail,
			"$argon2id$v=19$m=256,t=999999999,p=1" + argonTail, "$argon2id$v=19$m=4096,t=1,p=256" + argonTail,
		},
		"unsupported format": {
			"", "plum-Kettle-47", "!unusable", "$2x$05" + bcryptTail, "$2b$03" + bcryptTail,
			"$2b$05" + bcryptTail[:50], "$2b$05" + bcryptTail + "\n", "pbkdf2_sha256$0" + sha256Tail,
			"pbkdf2_sha1$1" + sha256Tail, "$argon2d$v=19$m=256,t=2,p=1" + argonTail,
			"$argon2id$v=16$m=256,t=2,p=1" + argonTail, "$argon2id$v=19$m=256,t=0,p=1" + argonTail,
			"$argon2id$v=19$m=256,m=256,t=1" + argonTail, "$argon2id$v=19$m=256,t=2,p=1$c29tZXNhbHQ$AAAA",
		},
	} {
		for _, hash := range hashes {
			_, err := passwordhash.Import(hash)
			if !fault.Is(err, fault.InvalidParameter) || !strings.Contains(err.Error(), want) ||
				hash != "" && strings.Contains(err.Error(), hash[len(hash)-8:]) {
				t.Errorf("%q: got %v, want %q without the hash", hash, err, want)
			}
		}
	}
}
