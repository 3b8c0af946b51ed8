package modelstmt_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// The mock counts the 2 words of usesModel as tokens.
const usage = "SELECT CONCAT_WS(':', user_id, calls, input_tokens) FROM system.model_usage"

func TestUsage_rows(t *testing.T) {
	t.Parallel()
	f := openWithLimit(t, 100)
	f.provider.Fail(modeltest.Failure{Status: http.StatusServiceUnavailable})
	f.Run(alice, usesModel)
	first := f.Opts.Now().UTC().Format(time.DateOnly)
	f.move(24 * time.Hour)
	f.Run(root, "CREATE GROUP 'g'")
	inGroup := root
	inGroup.Group = "g"
	for _, id := range []engine.Identity{alice, bob, root, inGroup} {
		f.Run(id, usesModel)
	}
	f.restart(100)
	f.Want(alice, "alice:2:2\nalice:1:2", usage)
	f.Want(alice, "", usage+" WHERE user_id = 'bob'")
	f.Fails(engine.Identity{Caller: "billing", Role: ident.RoleService}, fault.PermissionDenied, usage+" WHERE user_id = 'bob'")
	f.Want(root, "bob:1:2", "EXECUTE AS USER 'bob' ("+usage+")")
	for filter, want := range map[string]string{
		"user_id = 'g'": "g:1:2", "user_id = ' (server)'": " (server):1:2", "user_id = NULL": "",
		"user_id > 'bob'": "g:1:2", "day = '@'": "alice:2:2", "day < '@ 10:00:00'": "alice:2:2",
		"day > '@' AND user_id = 'alice'": "alice:1:2", "day BETWEEN '2001-1-1' AND DATE('@')": "alice:2:2",
		"day > '@' AND day < '2001-01-01' AND user_id = 'bob'": "", "day <> '@' AND user_id IN ('bob', 'g')": "bob:1:2\ng:1:2",
	} {
		f.Want(root, want, usage+" WHERE "+strings.ReplaceAll(filter, "@", first))
	}
	f.move(100 * 24 * time.Hour)
	testkit.Eventually(t, "only the first day is removed", func() bool {
		return f.host.Models.SweepEntry().Run(t.Context()) == nil && f.Rows(alice, usage) == "alice:1:2"
	})
}

func TestUsage_isExactDuringASplit(t *testing.T) {
	t.Parallel()
	f := openWithLimit(t, -1)
	f.Run(root, "ALTER MODEL mini SET (daily_tokens = 100000)")
	split := f.Job(root, "CLUSTER SPLIT")
	var callers sync.WaitGroup
	for i := range 20 {
		callers.Go(func() {
			for range 20 {
				f.Run(userNamed("u", i%4), usesModel)
			}
		})
	}
	callers.Wait()
	f.contains(f.Rows(root, "WAIT FOR JOB '"+split+"'"), "completed")
	f.Want(root, "u0:100:200\nu1:100:200\nu2:100:200\nu3:100:200", usage)
	f.contains(f.Rows(root, "SHOW MODELS"), " 100000 800 ")
}

func TestDailyTokens_areNotGivenBack(t *testing.T) {
	t.Parallel()
	f := openWithLimit(t, 3)
	const name = "zebediah_quux"
	f.Run(root, "CREATE USER '"+name+"' WITH API KEY")
	f.Run(userNamed(name), usesModel)
	f.Fails(root, fault.InvalidParameter, "ALTER MODEL mini SET (daily_tokens = 0)")
	f.Run(root, "ALTER MODEL mini SET (daily_tokens = 4)")
	f.provider.OnRequest(func(modeltest.Request) *modeltest.Failure {
		f.Run(root, "DROP USER '"+name+"'")
		return nil
	})
	f.Fails(userNamed(name), fault.UserNotFound, usesModel)
	f.provider.OnRequest(nil)
	f.Complete("ERASE USER '" + name + "'")
	if files := enginetest.FilesContaining(t, f.Dir, name); len(files) > 0 {
		t.Errorf("the erased user is in %v", files)
	}
	f.Run(root, fmt.Sprintf(`DROP MODEL mini; CREATE MODEL mini WITH (api = 'ollama', url = '%s', name = 'n',
		dimensions = 4, daily_tokens = 4); GRANT EXECUTE ON MODEL mini TO user`, f.provider.URL(modelapi.Ollama)))
	f.restart(3)
	f.contains(f.Fails(root, fault.RateLimitExceeded, usesModel), "daily_tokens")
	_, err := f.DB.Query(t.Context(), alice, usesModel)
	if f.Want(root, "", usage); !fault.Is(err, fault.RateLimitExceeded) || f.storedBudgets() != 0 {
		t.Fatalf("a call at the cap: %v, with %d budgets", err, f.storedBudgets())
	}
	f.wantCalls(2)
	f.move(fault.From(err).RetryAfter)
	f.Run(alice, usesModel)
}

func TestModelTokens_ofAUser(t *testing.T) {
	t.Parallel()
	f := openWithLimit(t, 3)
	f.Opts.Models.TokensPerDay = 2
	f.restart(3)
	late, err := f.host.Models.Open(t.Context(), engine.ModelCaller{Rights: root, Payer: alice}, "mini")
	if err != nil || late.Charge(t.Context(), 1) != nil {
		t.Fatal("the first charge failed", err)
	}
	f.Run(alice, usesModel)
	_, err = late.Embed(t.Context(), []string{"a"}, modelapi.Query)
	f.contains(err, "limits.user.model_tokens")
	f.Fails(alice, fault.RateLimitExceeded, usesModel)
	f.Run(bob, usesModel)
	f.Run(root, usesModel+";"+usesModel)
	f.Opts.Models.TokensPerDay = 0
	f.restart(3)
	f.useUp(alice, 2) // neither refusal has cost a call
}

func TestModelTokens_inputOverAWholeLimit(t *testing.T) {
	t.Parallel()
	f := openWithLimit(t, 2)
	f.Opts.Models.TokensPerDay = 100
	f.restart(2)
	f.Run(root, "ALTER MODEL mini SET (daily_tokens = 1000)")
	const twoTexts = "SELECT EMBED('mini', REPEAT('a', 200)), EMBED('mini', REPEAT('b', $1))"
	f.contains(f.Fails(alice, fault.InvalidParameter, twoTexts, 201), "limits.user.model_tokens")
	f.contains(f.Fails(root, fault.InvalidParameter, twoTexts, 3801), "daily_tokens")
	f.Want(alice, "1", "SELECT COUNT(TRY_EMBED('mini', REPEAT('a', 401))) + 1")
	f.wantCalls(0)
	f.Run(alice, twoTexts, 200) // the refusals have cost no call
	f.Run(root, twoTexts, 3000)
}

func TestModelTokens_stoppedBurstTakesOneUsersLimit(t *testing.T) {
	t.Parallel()
	f := openWithLimit(t, -1)
	f.Opts.Models.TokensPerDay = 1000
	f.restart(-1)
	f.Run(root, "ALTER MODEL mini SET (daily_tokens = 8000)")
	const burst = 200
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	sentOrRefused := make(chan struct{}, 2*burst)
	f.provider.OnRequest(func(r modeltest.Request) *modeltest.Failure {
		if len(r.Texts[0]) > 1000 {
			sentOrRefused <- struct{}{}
			<-ctx.Done()
		}
		return nil
	})
	var callers sync.WaitGroup
	for range burst {
		h, err := f.host.Models.Open(ctx, engine.ModelCaller{Rights: root, Payer: alice}, "mini")
		if err != nil {
			t.Fatal(err)
		}
		callers.Go(func() {
			if _, err := h.Embed(ctx, []string{strings.Repeat("a", 4000)}, modelapi.Query); err == nil {
				t.Error("a stopped request has succeeded")
			}
			sentOrRefused <- struct{}{}
		})
	}
	for len(sentOrRefused) < burst { // without a pause, to see reservations that are taken back
		if n, err := f.host.Models.TokensToday(ctx, "mini"); err != nil || n > 1000 {
			t.Errorf("the cap has %d tokens, more than the user's limit (%v)", n, err)
			break
		}
	}
	stop()
	callers.Wait()
	f.contains(f.Rows(root, "SHOW MODELS"), " 8000 1000 ")
	f.Run(bob, usesModel)
}

func TestUsage_isRestored(t *testing.T) {
	t.Parallel()
	o := engine.Options{CredentialsKey: strings.Repeat("k", 32)}
	o.Now, _ = enginetest.Clock(time.Now())
	f := openGranted(t, o)
	storage := "CREATE STORAGE safe TYPE filesystem WITH (uri = '" + t.TempDir() + "')"
	f.Run(root, storage+"; ALTER MODEL mini SET (daily_tokens = 4)")
	f.Run(alice, usesModel)
	f.Complete("BACKUP DATABASE TO STORAGE safe")
	f.Run(root, usesModel)
	f.Complete("BACKUP DATABASE TO STORAGE safe INCREMENTAL")
	next := enginetest.New(t, t.TempDir(), f.Opts)
	next.Run(root, storage)
	next.Complete("RESTORE DATABASE FROM STORAGE safe PATH 'backups'")
	next.Want(root, " (server):1:2\nalice:1:2", usage)
	next.Fails(bob, fault.RateLimitExceeded, usesModel)

	f.Run(alice, "EXPORT USER DATA")
	testkit.Eventually(t, "the export has the usage", func() bool {
		return len(enginetest.FilesContaining(t, f.Dir, "model_usage.ndjson")) > 0
	})
}

func TestShowModels_keepsReleasedPositionsWithoutCap(t *testing.T) {
	t.Parallel()
	f := openWithLimit(t, 3)
	if got := f.Run(root, "SHOW MODELS"); len(got.Columns) != 12 || len(got.Rows[0]) != 12 {
		t.Errorf("got %v, want the 12 columns of release 0.4", got)
	}
}
