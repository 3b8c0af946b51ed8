package flows_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/flows"
	"github.com/kalamdb/kalamdb-go/internal/outbound/nativepush"
	"github.com/kalamdb/kalamdb-go/internal/testkit/pushtest"
)

var phoneKinds = []nativepush.Kind{nativepush.FCM, nativepush.Expo}

// phoneShop is a pushShop with FCM and Expo, and without Web Push.
type phoneShop struct {
	*pushShop
	phones *pushtest.Phones
}

func openPhoneShop(t *testing.T, base engine.Options) *phoneShop {
	t.Helper()
	s := &phoneShop{&pushShop{service: new(pushtest.Service)}, &pushtest.Phones{ExpoToken: "secret"}}
	url, _ := receiver(t, s.phones.ServeHTTP)
	key, err := pushtest.ServiceAccountKey(url)
	if err != nil {
		t.Fatal(err)
	}
	s.shop = &shop{server: &server{t: t}, dir: t.TempDir(), began: time.Now(), base: base,
		opts: flows.Options{PushFCMKey: key, PushFCMURL: url,
			PushExpo: true, PushExpoToken: "secret", PushExpoURL: url}}
	s.open()
	s.schema()
	// Only trim reads the receipts.
	s.run(root, "ALTER FLOW system.remove_old_flow_runs SET (schedule = '0 3 * * *')")
	created := s.run(root, notifyFlow+"WITH (retries = 2, backoff = '10ms')")
	if got := fmt.Sprintf("%+v", created); strings.Contains(got, "push_hosts") {
		t.Errorf("a warning about Web Push: %s", got)
	}
	return s
}

func (s *phoneShop) registerPhone(id engine.Identity, p *pushtest.Phone) *pushtest.Phone {
	s.t.Helper()
	if err := s.Push().Register(s.t.Context(), id, p.Device); err != nil {
		s.t.Fatal(err)
	}
	return p
}

func (s *phoneShop) addPhone(name string, kind nativepush.Kind) *pushtest.Phone {
	s.t.Helper()
	return s.registerPhone(user(name), s.phones.NewPhone(kind))
}

func (s *phoneShop) wantTexts(p *pushtest.Phone, want ...string) {
	s.t.Helper()
	if got := p.Bodies(); !slices.Equal(got, want) {
		s.t.Errorf("the %s phone got %.300q, want %.300q", p.Kind, got, want)
	}
}

func forEachPhoneKind(t *testing.T, test func(*testing.T, nativepush.Kind)) {
	t.Parallel()
	for _, kind := range phoneKinds {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			test(t, kind)
		})
	}
}

func TestPush_oneStepServesAllKinds(t *testing.T) {
	t.Parallel()
	s := openPhoneShop(t, engine.Options{})
	fcm, expo := s.addPhone("alice", nativepush.FCM), s.addPhone("alice", nativepush.Expo)
	s.order("alice", 1, "a")
	s.wantCounts("alice", 1, "2/0/0")

	s.url, s.host = receiver(t, s.service.ServeHTTP)
	s.opts.PushHosts = []string{s.host}
	s.restart()
	browser := s.subscribe("alice")
	const body = `{"title":"Bob","text":"b"}`
	s.order("alice", 2, body)
	s.wantCounts("alice", 2, "3/0/0")
	s.wantTexts(fcm, "a", "b")
	s.wantTexts(expo, "a", "b")
	s.wantBodies(browser, body)
	for _, id := range []engine.Identity{root, user("alice")} {
		s.expect(id, "SELECT kind, host IS NULL FROM system.push_subscriptions ORDER BY kind",
			"expo|true fcm|true web|false")
	}
}

func TestPush_phoneBelongsToItsLastLogin(t *testing.T) {
	forEachPhoneKind(t, func(t *testing.T, kind nativepush.Kind) {
		s := openPhoneShop(t, engine.Options{})
		alice, bob := s.login("alice"), s.login("bob")
		p := s.registerPhone(bob, s.registerPhone(alice, s.phones.NewPhone(kind)))
		s.order("alice", 1, "for alice")
		s.wantCounts("alice", 1, "0/0/0")
		if err := s.Push().Unregister(t.Context(), alice, p.Device); err != nil {
			t.Fatal(err)
		}
		s.registerPhone(s.login("bob"), p)
		last := s.login("bob")
		s.registerPhone(last, p)
		for i, id := range []engine.Identity{alice, bob, last} {
			s.order("bob", i, "for bob")
			s.wantCounts("bob", i, "1/0/0")
			if err := s.Auth().Logout(t.Context(), id); err != nil {
				t.Fatal(err)
			}
		}
		s.order("bob", 3, "after the logout")
		s.wantCounts("bob", 3, "0/1/0")
		s.wantTexts(p, "for bob", "for bob", "for bob")
		s.sweep()
		s.wantStored(0, 0)
	})
}

func TestPush_phoneExpiresWithItsLogin(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	s := openPhoneShop(t, engine.Options{AccessTTL: 5 * day, RefreshTTL: 10 * day})
	s.url, s.host = receiver(t, s.service.ServeHTTP)
	s.opts.PushHosts = []string{s.host}
	s.restart()
	tokens, err := s.Auth().Login(t.Context(), "alice", "password of alice")
	if err != nil {
		t.Fatal(err)
	}
	verify := func(token string) engine.Identity {
		id, err := s.Auth().Verify(t.Context(), token)
		if err != nil {
			t.Fatal(err)
		}
		return id
	}
	forgotten := s.login("alice")
	s.pass(4 * day) // the login's time counts, not that of the registration
	idle := s.registerPhone(forgotten, s.phones.NewPhone(nativepush.Expo))
	used := s.registerPhone(verify(tokens.AccessToken), s.phones.NewPhone(nativepush.FCM))
	withoutLogin, browser := s.addPhone("alice", nativepush.FCM), s.register(forgotten, s.newDevice())

	s.pass(5 * day)
	s.order("alice", 1, "a")
	s.wantCounts("alice", 1, "4/0/0")
	if tokens, err = s.Auth().Refresh(t.Context(), tokens.RefreshToken); err != nil {
		t.Fatal(err)
	}
	s.registerPhone(verify(tokens.AccessToken), used)
	s.pass(2 * day)
	s.order("alice", 2, "b")
	s.wantCounts("alice", 2, "3/1/0")
	s.wantTexts(idle, "a")
	s.wantTexts(used, "a", "b")
	s.wantTexts(withoutLogin, "a", "b")
	s.wantBodies(browser, "a", "b")
}

func TestPush_phoneSurvivesAWrongClock(t *testing.T) {
	t.Parallel()
	s := openPhoneShop(t, engine.Options{ClockHold: time.Hour})
	s.registerPhone(s.login("alice"), s.phones.NewPhone(nativepush.Expo))
	const count, step = "SELECT COUNT(*) FROM system.push_subscriptions", 40 * 24 * time.Hour
	restartAfter := func(d time.Duration) { // while the server runs, pass is not a step
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		s.pass(d)
		s.open()
	}
	restartAfter(step)
	s.expect(root, count, "0")
	s.trim()
	s.wantStored(1, 1)
	restartAfter(-step)
	s.expect(root, count, "1")
}

// TestPush_retryChecksTheQueryAgain runs both forms of the manual's flow for a group.
func TestPush_retryChecksTheQueryAgain(t *testing.T) {
	t.Parallel()
	examples := sqlBlocks(t, "background/push.md", "example")
	if len(examples) != 2 {
		t.Fatalf("the manual has %d examples", len(examples))
	}
	for i, example := range examples {
		for change, want := range map[string][]string{
			"ALTER GROUP 'room' DROP MEMBER 'bob'":                nil,
			"EXECUTE IN GROUP 'room' (DELETE FROM chat.messages)": nil,
			"ALTER GROUP 'room' ADD MEMBER 'carol'":               {"hi"},
		} {
			t.Run(fmt.Sprint(i, change), func(t *testing.T) {
				t.Parallel()
				s := openPhoneShop(t, engine.Options{})
				s.run(root, `CREATE NAMESPACE chat; CREATE TABLE chat.messages (
					id BIGINT AUTO_INCREMENT PRIMARY KEY, sender TEXT, text TEXT
				) WITH (OWNERS = 'groups', AUTHOR = 'sender'); CREATE GROUP 'room'`)
				for _, member := range []string{"alice", "bob", "room"} {
					s.run(root, "ALTER GROUP 'room' ADD MEMBER '"+member+"'")
				}
				s.run(root, example)
				busy := s.addPhone("bob", nativepush.Expo)
				busy.Refuse(status(http.StatusServiceUnavailable, "3600"))
				s.run(user("alice"), "EXECUTE IN GROUP 'room' (INSERT INTO chat.messages (text) VALUES ('hi'))")
				s.runWhere("flow LIKE 'chat.%' AND status = 'waiting'")
				s.run(root, change)
				busy.Refuse(nil)
				s.pass(2 * time.Hour)
				s.restart()
				s.eventually(root, "SELECT DISTINCT status FROM system.flow_runs WHERE flow LIKE 'chat.%'",
					"completed")
				s.wantTexts(busy, want...)
			})
		}
	}
}

func TestPush_queryMayFindNobody(t *testing.T) {
	t.Parallel()
	s := openPhoneShop(t, engine.Options{})
	namesake := s.addPhone("room", nativepush.Expo)
	s.run(root, `CREATE GROUP 'room';
		CREATE FLOW shop.query ON RUN DO (PUSH TO USER select 'alice' FROM DUAL WHERE FALSE BODY NULL);
		CREATE FLOW shop.scalar ON RUN DO (PUSH TO USER (SELECT 'alice' FROM DUAL WHERE FALSE) BODY 'a');
		CREATE OR REPLACE FLOW shop.notify ON INSERT OF shop.orders DO (PUSH TO USER SELECT EVENT.owner BODY 'a');
		RUN FLOW shop.query; RUN FLOW shop.scalar;
		EXECUTE IN GROUP 'room' (INSERT INTO shop.orders VALUES (1, 0, 'a'))`)
	s.runWhere("flow = 'shop.query' AND status = 'completed'")
	s.runWhere("flow = 'shop.scalar' AND status = 'failed' AND error LIKE '%is NULL or empty%'")
	s.wantDeadLetter("EVENT.owner is a group")
	s.wantTexts(namesake)
}

func TestPush_badTokenFailsNoOtherPhone(t *testing.T) {
	forEachPhoneKind(t, func(t *testing.T, kind nativepush.Kind) {
		s := openPhoneShop(t, engine.Options{})
		good, foreign := s.addPhone("alice", kind), s.phones.NewPhone(kind)
		foreign.Project = "another"
		s.registerPhone(user("alice"), foreign)
		s.registerPhone(user("alice"), new(pushtest.Phones).NewPhone(kind)) // unknown to the service
		s.addPhone("alice", kind).Uninstall()
		s.order("alice", 1, "a")
		s.wantCounts("alice", 1, map[nativepush.Kind]string{"fcm": "1/2/1", "expo": "3/1/0"}[kind])
		s.trim()
		s.expect(root, "SELECT COUNT(*) FROM system.push_subscriptions", "2")
		s.wantTexts(good, "a")
		const stat = "SELECT SUM(value) FROM system.stats WHERE name LIKE "
		s.eventually(root, stat+"'flow_push_removed%'", "2")
		s.eventually(root, stat+"'flow_push_failed%'", "1")
	})
}

func TestPush_waitsForExpoReceipts(t *testing.T) {
	t.Parallel()
	s := openPhoneShop(t, engine.Options{})
	dead, reinstalled := s.addPhone("alice", nativepush.Expo), s.addPhone("alice", nativepush.Expo)
	dead.Uninstall()
	reinstalled.Uninstall()
	s.phones.DelayReceipts(true)
	s.order("alice", 1, "a")
	s.wantCounts("alice", 1, "2/0/0")
	s.trim()
	s.pass(30 * time.Minute)
	s.trim()
	s.wantStored(2, 2)
	s.registerPhone(user("alice"), reinstalled) // the receipt is about the earlier installation
	s.phones.DelayReceipts(false)
	s.trim()
	s.wantStored(1, 2)
}

func TestPush_oneUserCannotUseUpTheReceipts(t *testing.T) {
	t.Parallel()
	s := openPhoneShop(t, engine.Options{SyncInterval: time.Second})
	for range 20 {
		s.addPhone("alice", nativepush.Expo)
	}
	for i := range 5 {
		s.order("alice", i, "a")
		s.wantCounts("alice", i, "20/0/0")
	}
	for name, counts := range map[string]string{"alice": "20/0/0", "bob": "1/0/0"} {
		s.addPhone(name, nativepush.Expo).Uninstall()
		s.order(name, 5, "b")
		s.wantCounts(name, 5, counts)
	}
	const list = "SELECT user_id, COUNT(*) FROM system.push_subscriptions GROUP BY 1"
	s.trim()
	s.expect(root, list, "alice|20") // her last 20 tickets were dropped
	s.order("alice", 6, "c")
	s.wantCounts("alice", 6, "20/0/0")
	s.trim()
	s.expect(root, list, "alice|19")
}

func TestPush_retriesAPhone(t *testing.T) {
	forEachPhoneKind(t, func(t *testing.T, kind nativepush.Kind) {
		s := openPhoneShop(t, engine.Options{})
		live, busy := s.addPhone("alice", kind), s.addPhone("alice", kind)
		busy.Refuse(status(http.StatusTooManyRequests, "3600"))
		s.order("alice", 1, "a")
		s.runWhere("status = 'waiting'")
		busy.Refuse(nil)
		s.pass(2 * time.Hour)
		s.restart()
		s.wantCounts("alice", 1, "2/0/0")
		s.wantTexts(live, "a")
		s.wantTexts(busy, "a")
	})
}

func TestPush_phoneKindIsOffUntilConfigured(t *testing.T) {
	forEachPhoneKind(t, func(t *testing.T, kind nativepush.Kind) {
		s := openPhoneShop(t, engine.Options{})
		p, setting := s.addPhone("alice", kind), "flows.push_"+string(kind)
		s.opts.PushExpo, s.opts.PushFCMKey = false, ""
		s.restart()
		err := s.Push().Register(t.Context(), user("bob"), p.Device)
		if !fault.Is(err, fault.Unsupported) || !strings.Contains(err.Error(), setting) {
			t.Errorf("registering: %v", err)
		}
		s.order("alice", 1, "a")
		s.wantDeadLetter(setting)
		if err := s.Push().Unregister(t.Context(), user("alice"), p.Device); err != nil {
			t.Error(err)
		}
		s.wantStored(0, 1)
	})
}

func TestPush_phonesShareTheLimitOfAUser(t *testing.T) {
	t.Parallel()
	s := openPhoneShop(t, engine.Options{SyncInterval: time.Second})
	oldest := s.addPhone("alice", nativepush.FCM)
	for i := range 20 {
		s.addPhone("alice", phoneKinds[i%2])
	}
	s.order("alice", 1, "a")
	s.wantCounts("alice", 1, "20/0/0")
	s.wantTexts(oldest)
	if n := s.phones.Logins(); n != 1 {
		t.Errorf("%d access tokens for 10 messages through FCM", n)
	}
}

func TestPush_phoneGoesWithItsUser(t *testing.T) {
	forEachPhoneKind(t, func(t *testing.T, kind nativepush.Kind) {
		s := openPhoneShop(t, engine.Options{})
		s.run(root, "CREATE USER 'carol'")
		for _, name := range []string{"alice", "bob", "carol"} {
			s.addPhone(name, kind)
		}
		s.run(root, "ERASE USER 'alice'")
		s.eventually(root, "SELECT status FROM system.erasures", "completed")
		s.wantStored(2, 2)
		s.run(root, "DROP USER 'bob'; ALTER USER 'carol' ACCOUNT LOCK")
		s.eventually(root, "SELECT COUNT(*) FROM system.push_subscriptions", "0")
		s.sweep()
		s.wantStored(0, 0)
	})
}

func TestPush_phonesSurviveASplitButNotARestore(t *testing.T) {
	t.Parallel()
	s := openPhoneShop(t, engine.Options{Shards: 1, SyncInterval: time.Second})
	var phones []*pushtest.Phone
	for i := range 8 {
		phones = append(phones, s.addPhone(fmt.Sprint("u", i), phoneKinds[i%2]))
	}
	s.split()
	for i := range phones {
		s.order(fmt.Sprint("u", i), 1, "a")
		s.wantCounts(fmt.Sprint("u", i), 1, "1/0/0")
	}
	s.restoreOnNewServer()
	for i, p := range phones {
		name := fmt.Sprint("u", i)
		s.order(name, 2, "for the former user")
		s.wantCounts(name, 2, "0/0/0")
		s.registerPhone(user(name), p)
		s.order(name, 3, "b")
		s.wantCounts(name, 3, "1/0/0")
		if got := p.Bodies(); slices.Contains(got, "for the former user") || !slices.Contains(got, "b") {
			t.Errorf("the phone got %q", got)
		}
	}
}

func (s *pushShop) restoreOnNewServer() {
	s.t.Helper()
	storage := "CREATE STORAGE safe TYPE filesystem WITH (uri = '" + s.t.TempDir() + "')"
	s.run(root, storage)
	s.completes("BACKUP DATABASE TO STORAGE safe")
	s.shop = &shop{server: &server{t: s.t}, dir: s.t.TempDir(), began: s.began, opts: s.opts}
	s.open()
	s.run(root, storage)
	s.completes("RESTORE DATABASE FROM STORAGE safe", "push subscriptions that are not restored")
}

func TestPush_restoreLeavesOutABrowserWithALogin(t *testing.T) {
	t.Parallel()
	s := openPushShop(t, engine.Options{})
	s.register(s.login("alice"), s.newDevice())
	s.subscribe("bob")
	s.restoreOnNewServer()
	s.expect(root, "SELECT user_id FROM system.push_subscriptions", "bob")
}

// notifyInLoop starts a run that pushes to alice, bob and carol, in that order.
func (s *phoneShop) notifyInLoop() {
	s.t.Helper()
	s.run(root, `CREATE FLOW shop.room ON RUN DO (
		FOR EACH m IN (SELECT 'alice' AS id UNION SELECT 'bob' UNION SELECT 'carol' ORDER BY id)
		DO (PUSH TO USER EACH.m.id BODY 'a')) WITH (retries = 2, backoff = '10ms')`)
	s.run(root, "RUN FLOW shop.room")
}

func TestPush_loopWaitsForThePhonesService(t *testing.T) {
	forEachPhoneKind(t, func(t *testing.T, kind nativepush.Kind) {
		s := openPhoneShop(t, engine.Options{})
		busy, last := s.addPhone("bob", kind), s.addPhone("carol", kind)
		busy.Refuse(status(http.StatusTooManyRequests, "3600"))
		s.notifyInLoop()
		s.runWhere("flow = 'shop.room' AND status = 'waiting'")
		busy.Refuse(nil)
		s.pass(2 * time.Hour)
		s.restart()
		s.runWhere("flow = 'shop.room' AND status = 'completed'")
		s.wantTexts(busy, "a")
		s.wantTexts(last, "a")
	})
}

func TestPush_generalFailureCanBeRetried(t *testing.T) {
	t.Parallel()
	for kind, codes := range map[nativepush.Kind][]int{"expo": {503, 401}, "fcm": {403}} {
		for _, code := range codes {
			t.Run(fmt.Sprint(kind, code), func(t *testing.T) {
				t.Parallel()
				s := openPhoneShop(t, engine.Options{})
				failing, foreign := s.addPhone("bob", kind), s.phones.NewPhone(kind)
				foreign.Project = "another"
				s.registerPhone(user("alice"), foreign) // its failure is its own
				all := []*pushtest.Phone{s.addPhone("alice", kind), s.addPhone("bob", kind), failing,
					s.addPhone("carol", kind)}
				failing.Refuse(status(code, ""))
				s.notifyInLoop()
				id := s.wantDeadLetter(fmt.Sprintf("a phone was not notified%%status %d", code))
				failing.Refuse(nil)
				s.run(root, "RETRY FLOW RUN '"+id+"'")
				s.runWhere("flow = 'shop.room' AND status = 'completed'")
				for _, p := range all {
					s.wantTexts(p, "a")
				}
			})
		}
	}
}
