package builtin

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/identity/tokenclaim"
	"github.com/kalamdb/kalamdb-go/internal/records/readset"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// callerFunctions return facts about the current user.
var callerFunctions = []Def{
	ofSession("email_verified", expr.Bool, emailVerified),
	ofSession("is_guest", expr.Bool, isGuest),
	ofSession("mfa_verified", expr.Bool, mfaVerified),
	{Name: "token_claim", Min: 1, Max: 1, Session: true, Build: buildTokenClaim},
}

// userClaims returns the claims of the current user's token. A caller who acts for another user has
// not shown that user's token, so there are none.
func userClaims(env *result.Env) tokenclaim.Set {
	if env.User != "" && env.User != env.Caller && env.Claims != string(tokenclaim.Deferred) {
		return ""
	}
	return tokenclaim.Set(env.Claims)
}

var (
	// allClaims has no arguments, which keeps the Builder from treating TOKEN_CLAIM('name') as a
	// constant of the plan. Plans are shared by all users.
	allClaims = &expr.Func{Name: "token_claims", Total: true,
		Call: func(f *expr.Frame, _ []value.Value) value.Value {
			return value.NewText(string(userClaims(f.Env)))
		}}
	oneClaim = &expr.Func{Name: "token_claim",
		Call: func(f *expr.Frame, args []value.Value) value.Value {
			claims := tokenclaim.Set(args[0].Str())
			if claims == tokenclaim.Deferred { // NULL would pass TOKEN_CLAIM('banned') IS NULL
				return f.Check(value.NullValue, fault.New(fault.PermissionDenied, "TOKEN_CLAIM needs "+
					"the user's token, which an import or a user's flow does not have; send the "+
					"statement directly, or have a service or dba run the import or own the flow"))
			}
			if text, ok := claims.Text(args[1].Str()); ok {
				return value.NewText(text)
			}
			return value.NullValue
		}}
)

// buildTokenClaim builds TOKEN_CLAIM(name). Claims are often ids, so they compare as those do.
func buildTokenClaim(b *expr.Builder, args []*expr.Expr) *expr.Expr {
	return expr.Call(oneClaim, userIDType,
		expr.Call(allClaims, expr.Text), b.Convert(args[0], expr.Text))
}

// currentAccount returns the current user's account, or the zero value if there is none. It reads
// the account as it is now, because a transaction's snapshot or a connection's login may be older
// than a change of it.
func currentAccount(env *result.Env) (account ddl.User, _ error) {
	user, noUser := env.CurrentUser()
	if noUser != nil || env.DB == nil {
		return account, nil // a statement may run without a user
	}
	recordAccountRead(env, user)
	v := env.DB.View()
	defer v.Release()
	_, err := catalog.KeptUsers.Get(env.DB, v, string(user), &account)
	return account, err
}

func isGuest(f *expr.Frame, _ []value.Value) value.Value {
	account, err := currentAccount(f.Env)
	return f.Check(value.NewBool(account.Guest != nil), err)
}

func mfaVerified(f *expr.Frame, _ []value.Value) value.Value {
	return value.NewBool(userClaims(f.Env).AssertsSecondFactor())
}

// emailVerified is false for a token with another address than the account's. Otherwise a user
// could verify one address, and then pass a check of TOKEN_CLAIM('email') with an older token that
// has an unverified one.
func emailVerified(f *expr.Frame, _ []value.Value) value.Value {
	account, err := currentAccount(f.Env)
	claimed, hasClaim := userClaims(f.Env).Text("email")
	return f.Check(value.NewBool(account.EmailVerified && account.Deleted == nil &&
		(!hasClaim || claimed == account.Email)), err)
}

// recordAccountRead makes the commit depend on an account, if the execution's reads are validated.
// The condition dates from Env.View, which is no newer than what currentAccount reads.
func recordAccountRead(env *result.Env, user ident.UserID) {
	if !env.ValidatesReads {
		return
	}
	accounts, key := catalog.KeptUsers.Table(), value.AppendKey(nil, value.NewText(string(user)))
	env.Validated.Add(readset.Target{
		Table: accounts.ID, Schema: accounts.Version, Shard: ident.SystemShard,
		Partition: accounts.Partition(ident.SystemShard),
	}, readset.Span{Lo: key, Hi: append(slices.Clip(key), 0)})
}
