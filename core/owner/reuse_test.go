package owner_test

import (
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// belongings is what alice has besides her rows.
type belongings struct{ export, job, upload string }

const createAlice = "CREATE USER 'alice' WITH PASSWORD 'long enough' ROLE user"

// insertOnce sends the same request each time, as alice and as a service that acts for her.
func (b *bench) insertOnce(t *testing.T) {
	t.Helper()
	forAlice := service
	forAlice.As = "alice"
	for id, key := range map[engine.Identity]string{alice: "1", forAlice: "2"} {
		req := engine.Request{SQL: "INSERT INTO chat.messages VALUES (" + key + ", 1, 'once')", RequestID: "first"}
		if err := b.DB.Execute(t.Context(), id, req, func(*engine.Result) error { return nil }); err != nil {
			t.Fatal(err)
		}
	}
}

func (b *bench) settleAlice(t *testing.T) belongings {
	t.Helper()
	b.Chat()
	b.Run(root, createAlice+`; CREATE TABLE chat.posts (id INT PRIMARY KEY, who TEXT) WITH (AUTHOR = 'who')`)
	b.Run(alice, "CREATE GROUP")
	b.Run(root, "CREATE GROUP 'room'; ALTER GROUP 'room' ADD MEMBER 'bob' ROLE admin; ALTER GROUP 'room' ADD MEMBER 'alice'")
	b.Run(alice, "INSERT INTO chat.room.posts (id) VALUES (1)")
	b.insertOnce(t)
	upload, err := b.DB.Files().Begin(t.Context(), alice, files.Sent{Ref: files.Ref{Namespace: "chat", Path: "draft.txt"}}, 10)
	if err != nil {
		t.Fatal(err)
	}
	export := b.Run(alice, "EXPORT USER DATA").Rows[0]
	b.Run(alice, "WAIT FOR JOB '"+export[1].Str()+"'")
	return belongings{export: export[0].Str(), job: export[1].Str(), upload: upload.ID}
}

func TestReuse_inheritsNothing(t *testing.T) {
	t.Parallel()
	const secret = "a secret that both of them hold!"
	for name, cleanedUp := range map[string]bool{"within the retention": false, "after the cleanup of her rows": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			now, move := enginetest.Clock(time.Now())
			b := open(t, t.TempDir(), engine.Options{UserGroups: true, JWTSecret: secret, Now: now, UserRetention: time.Minute})
			had := b.settleAlice(t)
			b.Run(root, "DROP USER 'alice'")
			move(time.Second)
			if cleanedUp {
				move(time.Minute)
				b.Run(root, "RUN FLOW system.remove_dropped_users")
				testkit.Eventually(t, "the cleanup", func() bool {
					return b.Rows(root, "SELECT status FROM system.jobs WHERE kind = 'cleanup'") == "completed"
				})
			}
			b.Close()
			b.Open()
			token, err := jwt.NewWithClaims(jwt.SigningMethodHS256,
				jwt.MapClaims{"sub": "alice", "iat": now().Unix(), "exp": now().Add(time.Hour).Unix()}).SignedString([]byte(secret))
			if err != nil {
				t.Fatal(err)
			}
			if _, err := b.DB.Auth().Verify(t.Context(), token); !fault.Is(err, fault.InvalidCredentials) {
				t.Errorf("a token creates an account under the dropped id: %v", err)
			}

			b.Run(root, createAlice)
			for _, table := range []string{"system.exports", "system.jobs", "system.groups", "chat.messages", "chat.user_files"} {
				b.Want(alice, "0", "SELECT COUNT(*) FROM "+table)
			}
			if _, err := b.DB.Owners().Find(alice, had.export); err == nil {
				t.Error("she can download the export")
			}
			if _, err := b.DB.Files().Upload(t.Context(), alice, had.upload); err == nil {
				t.Error("she can resume the upload")
			}
			if rows := b.Rows(root, "SELECT who FROM chat.room.posts"); !strings.HasPrefix(rows, "dropped-") {
				t.Errorf("the author is %s", rows)
			}
			b.Want(root, "0", "SELECT COUNT(*) FROM system.groups WHERE created_by = 'alice'")
			b.insertOnce(t)
			b.Want(alice, "2", "SELECT COUNT(*) FROM chat.messages")

			b.Run(root, "DROP USER 'alice'")
			move(time.Second)
			b.Run(root, createAlice)
			b.insertOnce(t)
			b.Want(alice, "2", "SELECT COUNT(*) FROM chat.messages")
		})
	}
}

func TestReuse_restoredUserKeepsEverything(t *testing.T) {
	t.Parallel()
	b := open(t, t.TempDir(), engine.Options{UserGroups: true})
	had := b.settleAlice(t)
	b.Run(root, "DROP USER 'alice'; RESTORE USER 'alice'")
	if _, err := b.DB.Owners().Find(alice, had.export); err != nil {
		t.Errorf("her export: %v", err)
	}
	if _, err := b.DB.Files().Upload(t.Context(), alice, had.upload); err != nil {
		t.Errorf("her upload: %v", err)
	}
	b.insertOnce(t)
	b.Want(alice, had.job, "SELECT job_id FROM system.jobs")
	b.Want(alice, "alice", "SELECT who FROM chat.room.posts")
}
