package flows_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/backup"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/flows"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit/pushtest"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// stored returns the numbers of stored subscriptions and claims, including inactive ones.
func (s *pushShop) stored() (n [2]int) {
	s.t.Helper()
	db := s.Flows().(*flows.Service).DB
	v := db.View()
	defer v.Release()
	for i, k := range []*catalog.Kept{catalog.KeptPushSubscriptions, catalog.KeptPushEndpoints} {
		for _, shard := range db.Layout().All() {
			err := k.On(shard).EachOwner(db, v, func(ident.UserID, func(any) error) error {
				n[i]++
				return nil
			})
			if err != nil {
				s.t.Fatal(err)
			}
		}
	}
	return n
}

func (s *pushShop) wantStored(subscriptions, claims int) {
	s.t.Helper()
	if got := s.stored(); got != [2]int{subscriptions, claims} {
		s.t.Errorf("subscriptions and claims: %v, want %d and %d", got, subscriptions, claims)
	}
}

// sweep runs the hourly sweep twice, since a claim is removed after its subscription.
func (s *pushShop) sweep() {
	s.t.Helper()
	for range 2 {
		s.pass(2 * time.Hour)
		s.trim()
	}
}

func (s *pushShop) login(name string) engine.Identity {
	s.t.Helper()
	tokens, err := s.Auth().Login(s.t.Context(), name, "password of "+name)
	if err != nil {
		s.t.Fatal(err)
	}
	id, err := s.Auth().Verify(s.t.Context(), tokens.AccessToken)
	if err != nil {
		s.t.Fatal(err)
	}
	return id
}

func TestPush_sharedDevice(t *testing.T) {
	t.Parallel()
	s := openPushShop(t, engine.Options{})
	d := s.subscribe("alice")
	s.register(user("bob"), d)
	s.order("alice", 1, "for alice")
	s.order("bob", 1, "for bob")
	s.wantCounts("alice", 1, "0/0/0")
	s.wantCounts("bob", 1, "1/0/0")
	s.register(user("alice"), d)
	s.eventually(root, "SELECT user_id FROM system.push_subscriptions", "alice")
	if err := s.Push().Unsubscribe(t.Context(), user("alice"), d.Endpoint); err != nil {
		t.Fatal(err)
	}
	s.order("bob", 2, "for bob again")
	s.wantCounts("bob", 2, "0/0/0")
	s.wantBodies(d, "for bob")
	s.sweep()
	s.wantStored(0, 0)
}

func TestPush_endsWithItsLogin(t *testing.T) {
	t.Parallel()
	s := openPushShop(t, engine.Options{})
	atHome, atWork := s.login("alice"), s.login("alice")
	home, work := s.register(atHome, s.newDevice()), s.register(atWork, s.newDevice())
	if err := s.Auth().Logout(t.Context(), atWork); err != nil {
		t.Fatal(err)
	}
	s.order("alice", 1, "a")
	s.wantCounts("alice", 1, "1/1/0")
	s.wantBodies(work)
	err := s.Push().Subscribe(t.Context(), atWork, work.Subscription)
	if !fault.Is(err, fault.InvalidCredentials) {
		t.Errorf("subscribing after the logout: %v", err)
	}
	s.run(root, "ALTER USER 'alice' SET PASSWORD 'password of alice'")
	s.order("alice", 2, "b")
	s.wantCounts("alice", 2, "0/1/0")
	s.register(s.login("alice"), home)
	s.sweep()
	s.order("alice", 3, "c")
	s.wantCounts("alice", 3, "1/0/0")
	s.wantBodies(home, "a", "c")
	s.wantStored(1, 1)

	accounts := s.Flows().(*flows.Service).Accounts
	u, seq, err := accounts.Account("alice")
	if err != nil {
		t.Fatal(err)
	}
	suspended := *u
	suspended.Suspended = new(time.Now())
	if err := accounts.PutAccount(t.Context(), &suspended, seq); err != nil {
		t.Fatal(err)
	}
	s.eventually(root, "SELECT COUNT(*) FROM system.push_subscriptions", "0")
}

func TestPush_continuesForTheLoginThatAddsASecondFactor(t *testing.T) {
	t.Parallel()
	s := openPushShop(t, engine.Options{})
	atHome, atWork := s.login("alice"), s.login("alice")
	home, work := s.register(atHome, s.newDevice()), s.register(atWork, s.newDevice())
	secret, _, err := s.Signup().BeginTOTP(t.Context(), "", atHome, "password of alice", "", "shop")
	if err == nil {
		now := s.Flows().(*flows.Service).Now()
		_, _, err = s.Signup().ConfirmTOTP(t.Context(), "", atHome, blackbox.TOTPCode(secret, now))
	}
	if err != nil {
		t.Fatal(err)
	}
	s.order("alice", 1, "a")
	s.wantCounts("alice", 1, "1/1/0")
	s.wantBodies(home, "a")
	s.wantBodies(work)
}

func TestPush_keepsTheNewestSubscriptions(t *testing.T) {
	t.Parallel()
	s := openPushShop(t, engine.Options{SyncInterval: time.Second})
	oldest := s.subscribe("alice")
	for range 20 {
		s.subscribe("alice")
	}
	s.order("alice", 1, "a")
	s.wantCounts("alice", 1, "20/0/0")
	s.wantBodies(oldest)
	s.sweep()
	s.wantStored(20, 20)
}

func TestPush_goesWithItsUser(t *testing.T) {
	t.Parallel()
	s := openPushShop(t, engine.Options{})
	folder := t.TempDir()
	s.run(root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+folder+"')")
	erased, dropped := s.subscribe("alice"), s.subscribe("bob")
	s.completes("BACKUP DATABASE TO STORAGE safe")
	s.run(root, "ERASE USER 'alice'")
	s.eventually(root, "SELECT status FROM system.erasures", "completed")
	s.wantStored(1, 1)
	s.run(root, "DROP USER 'bob'")
	s.eventually(root, "SELECT COUNT(*) FROM system.push_subscriptions", "0")
	s.run(root, "CREATE FLOW shop.f ON RUN DO (PUSH TO USER 'alice' BODY 'a'; "+
		"PUSH TO USER 'bob' BODY 'b'); RUN FLOW shop.f")
	s.runWhere("flow = 'shop.f' AND status = 'completed'")
	s.wantBodies(erased)
	s.wantBodies(dropped)
	s.sweep()
	s.wantStored(0, 0)

	s.shop = newServer(t, s.shop, folder)
	s.completes("RESTORE DATABASE FROM STORAGE safe")
	s.wantStored(1, 1)
}

func TestPush_restoreOnANewServer(t *testing.T) {
	t.Parallel()
	for name, key := range map[string]string{"encrypted": "a key that nobody guesses", "plain": ""} {
		t.Run(name, func(t *testing.T) {
			options := engine.Options{Backups: backup.Options{Key: key}, Shards: 2}
			s := openPushShop(t, options)
			storage := "CREATE STORAGE safe TYPE filesystem WITH (uri = '" + t.TempDir() + "')"
			s.run(root, storage)
			s.completes("BACKUP DATABASE TO STORAGE safe")
			d, public := s.subscribe("alice"), s.publicKey()
			s.completes("BACKUP DATABASE TO STORAGE safe INCREMENTAL")

			options.Shards = 3
			s.shop = &shop{server: &server{t: t}, dir: t.TempDir(), began: s.began, base: options,
				opts: s.opts}
			s.open()
			s.run(root, storage)
			early := s.subscribe("carol") // with the new server's own key
			if key == "" {
				s.completes("RESTORE DATABASE FROM STORAGE safe", "the key for Web Push")
				s.order("alice", 1, "a")
				s.wantDeadLetter("different storage.credentials_key")
				d = s.subscribe("alice")
			} else if s.completes("RESTORE DATABASE FROM STORAGE safe"); s.publicKey() != public {
				t.Error("the public key has changed")
			}
			s.order("alice", 2, "b")
			s.order("carol", 2, "c")
			s.await("both devices", func() bool { return len(d.Bodies())*len(early.Bodies()) > 0 })
			s.wantBodies(d, "b")
			s.wantBodies(early, "c")
		})
	}
}

func TestPush_survivesASplitAndANewTokenSecret(t *testing.T) {
	t.Parallel()
	s := openPushShop(t, engine.Options{Shards: 1, SyncInterval: time.Second})
	var devices []*pushtest.Device
	for i := range 8 {
		devices = append(devices, s.subscribe(fmt.Sprint("u", i)))
	}
	s.split()
	s.base.JWTSecret = "another secret, which is long enough"
	s.restart()
	s.sweep()
	s.wantStored(8, 8)
	for i, d := range devices {
		s.order(fmt.Sprint("u", i), 1, "a")
		s.wantCounts(fmt.Sprint("u", i), 1, "1/0/0")
		s.wantBodies(d, "a")
	}
}

func TestPush_endsWithASuspension(t *testing.T) {
	t.Parallel()
	s := openPushShop(t, engine.Options{Signup: engine.SignupOptions{Guests: true}})
	tokens, err := s.Signup().CreateGuest(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	guest, err := s.Auth().Verify(t.Context(), tokens.AccessToken)
	if err != nil {
		t.Fatal(err)
	}
	for _, id := range []engine.Identity{guest, s.login("alice")} {
		service := engine.Identity{Caller: "worker", Role: ident.RoleService, As: id.Caller}
		s.register(id, s.newDevice())
		d := s.register(service, s.newDevice())
		s.run(root, fmt.Sprintf("ALTER USER '%s' ACCOUNT LOCK", id.Caller))
		// Nothing removes the subscriptions before the suspension ends.
		err := s.Push().Subscribe(t.Context(), service, s.newDevice().Subscription)
		if !fault.Is(err, fault.AccountSuspended) {
			t.Errorf("subscribing for the suspended user %s: %v", id.Caller, err)
		}
		s.run(root, fmt.Sprintf("ALTER USER '%s' ACCOUNT UNLOCK", id.Caller))
		count := fmt.Sprintf("SELECT COUNT(*) FROM system.push_subscriptions WHERE user_id = '%s'", id.Caller)
		s.expect(root, count, "0")
		s.register(service, d)
		s.expect(root, count, "1")
	}
}
