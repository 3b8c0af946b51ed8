package exec

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/core/internal/integrations/model"
	"github.com/kalamdb/kalamdb-go/core/internal/request/dispatch"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// No model is called while a statement is planned, because it then holds a view, its turn among
// writers and perhaps locks. An execution that lacks a value of EMBED notes the text and fails
// before it reads a row. Once the statement has released everything, the model is called and the
// statement starts again. The values stay until it ends, so a conflict causes no second call. See
// docs/adr/0093-named-models.md.

const (
	// maxEmbeddings bounds the number of distinct texts that one statement or CALL passes to EMBED.
	maxEmbeddings = 64
	// maxEmbedRounds bounds a statement's restarts. A CALL needs one for each step with EMBED.
	maxEmbedRounds = 8
)

var errLacksEmbedding = fault.New(fault.ModelUnavailable, "the value of EMBED is not computed yet")

// embeddings holds the values of EMBED for one statement and those nested in it.
type embeddings struct {
	// values[0] was computed with the caller's rights, and values[1] with a procedure's definer's.
	values [2]map[result.EmbeddingKey]value.Value
	// missing lists the values that the last execution lacked, or is nil.
	missing *missingEmbeddings
	// users snapshots the accounts before the first model call, to detect a DROP USER during it.
	users dispatch.Users
}

type missingEmbeddings struct {
	caller model.Caller // on whose behalf the model is called; Payer is set just before the call
	keys   []result.EmbeddingKey
	into   map[result.EmbeddingKey]value.Value
}

// mayEmbed reports whether a kind of statement may use EMBED. That requires that a failed execution
// has no effect, so that the statement can start again.
func mayEmbed(k dialect.Kind) bool {
	switch k {
	case dialect.Select, dialect.Insert, dialect.Replace, dialect.Update, dialect.Delete,
		dialect.Call, dialect.Explain:
		return true
	}
	return false
}

// dispatchWithEmbeddings runs the statement. If that fails with errLacksEmbedding, it calls the
// models and runs the statement again, at most maxEmbedRounds times and within the statement's
// timeout. That is safe because the error arises during planning, before anything is proposed.
func (r *run) dispatchWithEmbeddings(ctx context.Context, emit Sink) (err error) {
	for round := 0; ; round++ {
		if r.embeddings != nil {
			if err := r.embeddings.users.Check(r.x.Accounts, r.st.Kind); err != nil {
				return err
			}
		}
		if r.req.Hosted != nil {
			err = r.dispatchHosted(ctx, emit)
		} else {
			err = r.dispatch(ctx, emit)
		}
		if r.embeddings == nil || r.embeddings.missing == nil {
			return err
		}
		missing := r.embeddings.missing
		if r.embeddings.missing = nil; !fault.Is(err, errLacksEmbedding.Code) {
			return err
		}
		if r.req.DryRun {
			return errDryRunEmbed
		}
		if round == maxEmbedRounds {
			return fault.New(fault.Unsupported, "a procedure can use EMBED in at most %d steps, and "+
				"their texts must not depend on the time, chance or generated ids", maxEmbedRounds)
		}
		if r.embeddings.users == nil {
			if r.embeddings.users, err = dispatch.NoteUsers(r.x.Accounts, r.id); err != nil {
				return err
			}
		}
		fair.Pause(ctx) // the wait for a model does not count as the user's CPU time
		missing.caller.Payer = r.id
		if err := missing.compute(ctx, r.x.Models); err != nil {
			return err
		}
	}
}

// compute gets the missing vectors, with one request for each model, and stores them in m.into.
func (m *missingEmbeddings) compute(ctx context.Context, models *model.Service) error {
	for keys := m.keys; len(keys) > 0; {
		name, try, embed := keys[0].Model, keys[0].Try, models.Embed
		if try {
			embed = models.TryEmbed
		}
		var texts []string
		keys = slices.DeleteFunc(keys, func(k result.EmbeddingKey) bool {
			if k.Model == name && k.Try == try {
				texts = append(texts, k.Text)
			}
			return k.Model == name && k.Try == try
		})
		vectors, err := embed(ctx, m.caller, name, texts)
		if err != nil {
			return err
		}
		for i, v := range vectors {
			m.into[result.EmbeddingKey{Model: name, Text: texts[i], Try: try}] = v
		}
	}
	return nil
}

// embedder implements result.Embeddings for a run.
type embedder run

func (r *embedder) values() *map[result.EmbeddingKey]value.Value {
	if r.stepOf != nil && !r.stepOf.procedure.Invoker {
		return &r.embeddings.values[1]
	}
	return &r.embeddings.values[0]
}

func (r *embedder) Require(env *result.Env, keys []result.EmbeddingKey) error {
	if (*run)(r).owners.jobTable != nil {
		return fault.New(fault.Unsupported, "EMBED is not supported in a write to the rows of all "+
			"owners; get the vector with SELECT EMBED(...), and pass it as a parameter")
	}
	values := r.values()
	if *values == nil {
		*values = make(map[result.EmbeddingKey]value.Value)
	}
	var missing []result.EmbeddingKey
	for _, k := range keys {
		if _, ok := (*values)[k]; ok || slices.Contains(missing, k) {
			continue
		}
		if missing = append(missing, k); len(*values)+len(missing) > maxEmbeddings {
			return fault.New(fault.PayloadTooLarge, "a statement can call EMBED for at most %d "+
				"different texts; split it", maxEmbeddings)
		}
	}
	if missing == nil {
		return nil
	}
	r.embeddings.missing = &missingEmbeddings{keys: missing, into: *values,
		caller: model.Caller{Rights: r.id, GroupRole: env.GroupRole}}
	return errLacksEmbedding
}

func (r *embedder) Embedding(key result.EmbeddingKey) value.Value {
	if v, ok := (*r.values())[key]; ok {
		return v
	}
	return value.NullValue
}

// TryCommit commits the vectors of EMBED columns to one shard, which were planned on v. It waits
// for no lock and no other writer: it returns false if a row is in use or has changed.
func (x *Executor) TryCommit(ctx context.Context, v *store.View, writes *writeset.Set) (
	bool, error,
) {
	locks := x.transactions.CommitWait(nil)
	defer locks.End()
	if !locks.Enter(writes) {
		return false, nil
	}
	turn := x.Commits.Turn()
	defer turn.End()
	outcome, _, err := x.Commits.Write(ctx,
		&commit.Statement{View: v, Planned: &result.Result{Writes: writes}, Turn: turn,
			Origin: &row.Origin{Kind: row.ByFill}})
	return err == nil && outcome == commit.Written, err
}
