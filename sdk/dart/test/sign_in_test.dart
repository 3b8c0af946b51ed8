import 'dart:async';
import 'dart:convert';

import 'package:kalamdb/kalamdb.dart';

import 'harness.dart';
import 'imitations.dart';
import 'server.dart';

const redirectTo = 'com.example.chat://signed-in';

Future<void> main(List<String> arguments) => runTests(arguments, () async {
  final provider = await Provider.start();
  final server = await Server.start(
    flags: ['--dev'], // which logs the mails
    settings: {
      'AUTH_SIGNUP': 'true',
      'AUTH_GUESTS': 'true',
      'AUTH_EMAIL_CODES': 'true',
      'AUTH_SIGNUP_RATE': '1000',
      'AUTH_REDIRECT_URLS': redirectTo,
      'AUTH_OAUTH': jsonEncode([
        {
          'name': 'id',
          'provider': 'oidc',
          'issuer': provider.url,
          'client_id': 'web',
          'client_secret': 'secret',
          'native_client_ids': ['app'],
        },
      ]),
      // Nothing is pushed, and the provider only stands in for Google's addresses.
      'FLOWS_PUSH_FCM_URL': provider.url,
      'FLOWS_PUSH_FCM_KEY': jsonEncode({
        'type': 'service_account',
        'project_id': 'test',
        'client_email': 'test@example.com',
        'private_key': provider.key.pem,
        'token_uri': '${provider.url}/token',
      }),
    },
  );
  await server.root.query('CREATE USER TABLE notes (id INT PRIMARY KEY)');
  KalamClient client() => newClient(server.url, store: MemoryLoginStore());
  Recorder<List<Object?>> notes(KalamClient db) =>
      Recorder(db.live('SELECT id FROM notes').mapRows((row) => row['id']));

  /// Returns the first group of the pattern in the mail that [send] causes.
  Future<String> mailed(String pattern, Future<void> Function() send) async {
    final start = server.log.length;
    await send();
    RegExpMatch? find() => RegExp(pattern).firstMatch('${server.log}'.substring(start));
    await eventually(() => find() != null, true);
    return find()![1]!;
  }

  Future<SignInResult?> byBrowser(KalamClient db, String? subject, {bool link = false}) =>
      db.auth.signInWithProvider(
        'id',
        redirectTo: redirectTo,
        open: openBrowser,
        loginHint: subject,
        link: link,
        password: link ? password : null,
      );

  Future<SignInResult> byIdToken(KalamClient db, String subject) {
    final nonce = Nonce();
    final idToken = provider.idToken('app', subject, nonce.hash);
    return db.auth.signInWithIdToken('id', idToken: idToken, nonce: nonce);
  }

  test('onChange starts with the current state, and signing out ends the login', () async {
    final (store, copy) = (MemoryLoginStore(), MemoryLoginStore());
    final db = newClient(server.url, store: store);
    final states = Recorder(db.auth.onChange.map((state) => state.user?.id ?? 'nobody'));
    await states.shows('nobody');
    final user = await server.newUser();
    await expectCode(db.auth.signIn(user, 'wrong'), 'INVALID_CREDENTIALS');
    await db.auth.signIn(user, password);
    expect((await db.auth.onChange.first).user?.id, user);
    await db.auth.refresh();
    await copy.write(await store.read());
    final seen = notes(db);
    await seen.shows(<int>[]);
    await db.auth.signOut();
    await seen.endsWith('AUTH_REQUIRED');
    await eventually(() => states.events, ['nobody', user, 'nobody']);
    expect(await store.read(), null);
    await expectCode(newClient(server.url, store: copy).auth.me(), 'INVALID_CREDENTIALS');
  });

  test('a sign-out everywhere reaches the other devices', () async {
    final db = await server.signedIn();
    final other = await server.signedIn(user: db.auth.user!.id);
    final errors = Recorder(other.auth.onChange.map((state) => state.error?.code));
    await notes(other).shows(<int>[]);
    await db.auth.signOut(everywhere: true);
    await errors.shows('INVALID_CREDENTIALS');
    expect(other.auth.user, null);
  });

  test('a user signs up, verifies the address, and changes and resets the password', () async {
    final db = client();
    const verifyToken = r'(verify_[\w-]{40,})';
    await mailed(verifyToken, () => db.auth.signUp('ana', password, email: 'ana@example.com'));
    await db.auth.verifyEmail(await mailed(verifyToken, db.auth.sendVerification));
    await db.auth.me();
    expect([db.auth.user!.emailVerified, db.auth.user!.emailUnproven], [true, false]);
    await db.auth.verifyEmail(
      await mailed(verifyToken, () => db.auth.changeEmail('new@example.com', password: password)),
    );
    final seen = notes(db);
    await seen.shows(<int>[]);
    await expectCode(db.auth.changePassword('wrong', '$password 2'), 'INVALID_CREDENTIALS');
    await db.auth.changePassword(password, '$password 2');
    await db.query('INSERT INTO notes VALUES (1)');
    await seen.shows([1]);
    final other = client().auth;
    final token = await mailed(
      r'(reset_[\w-]{40,})',
      () => other.requestPasswordReset('new@example.com'),
    );
    await other.resetPassword(token, '$password 3');
    await eventually(() => db.auth.user, null);
    expect((await other.signIn('new@example.com', '$password 3')).id, 'ana');
  });

  test('an unproven address needs its password, and can be disowned', () async {
    final auth = client().auth;
    for (final user in ['ben', 'mallory']) {
      final token = await mailed(
        r'(verify_[\w-]{40,})',
        () => client().auth.signUp(user, password, email: '$user@example.com'),
      );
      await auth.verifyEmail(token);
    }
    await auth.disownAccount(
      await mailed(r'(reset_[\w-]{40,})', () => auth.requestPasswordReset('mallory@example.com')),
    );
    expect((await client().auth.signIn('mallory', password)).email, null);
    const email = 'ben@example.com';
    final code = await mailed(r'sign in: (\d{6}) ', () => auth.requestCode(email));
    await expectCode(auth.confirmCode(email, code, askPassword: true), 'PASSWORD_REQUIRED');
    expect((await auth.confirmCode(email, code, password: password)).user.id, 'ben');
  });

  final upgrades = <String, Future<SignInResult?> Function(KalamClient)>{
    'a password': (db) => db.auth.upgradeGuest('guest1@example.com', password),
    'a mailed code': (db) async => db.auth.confirmCode(
      'guest2@example.com',
      await mailed(r'sign in: (\d{6}) ', () => db.auth.requestCode('guest2@example.com')),
    ),
    'a browser': (db) => byBrowser(db, 'guest3'),
    'an ID token': (db) => byIdToken(db, 'guest4'),
  };
  for (final MapEntry(key: way, value: upgrade) in upgrades.entries) {
    test('a guest keeps the id and the live queries after signing in by $way', () async {
      final db = client();
      final guests = await Future.wait([db.auth.signInAsGuest(), db.auth.signInAsGuest()]);
      expect({...guests, await db.auth.signInAsGuest()}.length, 1);
      await expectCode(db.auth.signUp('other', password), 'INVALID_PARAMETER');
      final seen = notes(db);
      await seen.shows(<int>[]);
      final user = (await upgrade(db))!.user;
      expect([user.id, user.isGuest, db.auth.user], [guests.first.id, false, user]);
      await db.query('INSERT INTO notes VALUES (1)');
      await seen.shows([1]);
    });
  }

  test('a user stays signed in if the response to a new password is lost', () async {
    final proxy = await Proxy.start(server);
    final db = newClient(proxy.url, store: MemoryLoginStore());
    final guest = await db.auth.signInAsGuest();
    await db.query('INSERT INTO notes VALUES (1)');
    final seen = notes(db);
    await seen.shows([1]);
    proxy.loseResponseTo = 'auth/upgrade';
    final user = (await db.auth.upgradeGuest('lost@example.com', password)).user;
    expect([user.id, user.isGuest], [guest.id, false]);
    proxy.loseResponseTo = 'auth/password';
    await db.auth.changePassword(password, '$password 2');
    await db.query('INSERT INTO notes VALUES (2)');
    await seen.shows([1, 2]);
    expect(proxy.count('auth/login'), 2);

    // This upgrade is refused, so the guest stays.
    final other = newClient(proxy.url, store: MemoryLoginStore());
    final second = await other.auth.signInAsGuest();
    proxy.loseResponseTo = 'auth/upgrade';
    await expectCode(other.auth.upgradeGuest('lost@example.com', 'short'), 'UNREACHABLE');
    expect(await other.auth.me(), second);
  });

  test('a provider is linked, refuses, is cancelled and is unlinked', () async {
    final db = await server.signedIn();
    await expectCode(byBrowser(client(), 'linked', link: true), 'AUTH_REQUIRED');
    await byBrowser(db, 'linked', link: true);
    expect((await db.auth.providers()).map((p) => (p.name, p.isLinked)), [('id', true)]);
    expect((await byIdToken(client(), 'linked')).user.id, db.auth.user!.id);
    await expectCode(byBrowser(client(), null), 'PERMISSION_DENIED');
    expect(
      await db.auth.signInWithProvider('id', redirectTo: redirectTo, open: (_) async => null),
      null,
    );
    await db.auth.unlink('id', password: password);
    expect((await db.auth.providers()).single.isLinked, false);
  });

  test('a second factor is needed by a password and by a provider', () async {
    final db = await server.signedIn();
    final user = db.auth.user!.id;
    await byBrowser(db, 'careful', link: true);
    final (:secret, uri: _) = await db.auth.beginTotp(password: password);
    var codes = await db.auth.confirmTotp(totpCode(secret));
    expect(db.auth.user!.hasTotp, true);
    codes = await db.auth.newRecoveryCodes(password: password, mfaCode: codes[0]);
    await expectCode(client().auth.signIn(user, password), 'MFA_REQUIRED');
    await client().auth.signIn(user, password, mfaCode: codes[0]);
    final other = client();
    await expectCode(byBrowser(other, 'careful'), 'MFA_REQUIRED');
    expect((await other.auth.finishSignIn(mfaCode: codes[1])).user.id, user);
    await db.auth.disableTotp(password: password, mfaCode: codes[2]);
    expect(db.auth.user!.hasTotp, false);
  });

  test('a suspended guest resumes, and is not replaced', () async {
    final db = client();
    final guest = await db.auth.signInAsGuest();
    await server.root.query('ALTER USER ? ACCOUNT LOCK', params: [guest.id]);
    await expectCode(db.auth.me(), 'ACCOUNT_SUSPENDED');
    expect(db.auth.user, null);
    await expectCode(db.auth.signInAsGuest(), 'ACCOUNT_SUSPENDED');
    await server.root.query('ALTER USER ? ACCOUNT UNLOCK', params: [guest.id]);
    expect((await db.auth.signInAsGuest()).id, guest.id);
  });

  test('deleting the account signs out for good', () async {
    final proxy = await Proxy.start(server);
    final db = newClient(proxy.url, store: MemoryLoginStore());
    await db.auth.signUp('leaving', password);
    await notes(db).shows(<int>[]);
    final noticed = db.auth.onChange.firstWhere((state) => state.user == null);
    proxy.delayResponseTo = (text: 'ERASE USER', until: noticed);
    await db.auth.deleteAccount();
    expect(await db.auth.restore(), null);
    await expectCode(db.auth.signIn('leaving', password), 'INVALID_CREDENTIALS');
  });

  Future<String> newAccessToken() async {
    final store = MemoryLoginStore();
    await server.signedIn(store: store);
    return (jsonDecode((await store.read())!) as Map<String, Object?>)['access_token'] as String;
  }

  test("a token source's new user gets none of the last one's operations", () async {
    String? token = await newAccessToken();
    final db = newClient(server.url, getToken: ({required expired}) async => token);
    final users = Recorder(db.auth.onChange.map((state) => state.user?.id ?? 'nobody'));
    final first = (await db.auth.restore())!.id;
    final seen = notes(db);
    await db.query('INSERT INTO notes VALUES (1)');
    await seen.shows([1]);
    token = await newAccessToken();
    expect((await db.query('SELECT * FROM notes')).rowCount, 0);
    await seen.endsWith('AUTH_REQUIRED');
    await eventually(() => users.events.length == 2 && users.events.last != first, true);
    await db.auth.signOut();
    await expectCode(db.query('SELECT 1'), 'AUTH_REQUIRED');
    await expectCode(db.auth.signIn(first, password), 'UNSUPPORTED');
  });

  test("a token source's slow answer does not bring the last user back", () async {
    final (old, current) = (await newAccessToken(), await newAccessToken());
    final answers = [Completer<String>(), Completer<String>()..complete(current)];
    var calls = 0;
    final db = newClient(
      server.url,
      getToken: ({required expired}) => answers[calls++ == 0 ? 0 : 1].future,
    );
    final slow = expectCode(db.query('INSERT INTO notes VALUES (1)'), 'AUTH_REQUIRED');
    await db.query('SELECT 1');
    answers.first.complete(old);
    await slow;
  });

  test("a response is not delivered to a token source's next user", () async {
    var token = await newAccessToken();
    final (proxy, next) = (await Proxy.start(server), await newAccessToken());
    final db = newClient(proxy.url, getToken: ({required expired}) async => token);
    final changed = Completer<void>();
    proxy.delayResponseTo = (text: 'SELECT', until: changed.future);
    final refused = expectCode(db.query('SELECT 1'), 'AUTH_REQUIRED');
    await eventually(() => proxy.delayResponseTo, null);
    token = next;
    changed.complete();
    await refused;
  });

  test('a live query waits for a token source that fails', () async {
    final token = await newAccessToken();
    var isOffline = true;
    final db = newClient(
      server.url,
      getToken: ({required expired}) async => isOffline ? throw TimeoutException('') : token,
    );
    final query = db.live('SELECT id FROM notes');
    final seen = Recorder(query);
    await expectCode(db.query('SELECT 1'), 'UNREACHABLE');
    await eventually(() => query.waitReason?.code, 'UNREACHABLE');
    isOffline = false;
    await seen.shows(<Object>[]);
  });

  Future<int> devices(KalamClient db) async =>
      (await db.query('SELECT * FROM system.push_subscriptions')).rowCount;

  test('a push registration is repeated with new tokens, until it is removed', () async {
    final proxy = await Proxy.start(server);
    final db = await server.signedIn(via: proxy);
    await db.push.register('token-1');
    await db.auth.refresh();
    await eventually(() => proxy.count('POST /v1/api/push'), 2);
    await db.auth.changePassword(password, '$password 2');
    await eventually(() => devices(db), 1);
    await db.push.unregister();
    await db.auth.refresh();
    expect(await devices(db), 0);
  });

  test("another user's sign-in ends the push registration", () async {
    final proxy = await Proxy.start(server);
    final db = await server.signedIn(via: proxy);
    final first = await server.signedIn(user: db.auth.user!.id);
    await db.push.register('token-2');
    expect(await devices(first), 1);
    await db.auth.signIn(await server.newUser(), password);
    await eventually(() => proxy.count('DELETE /v1/api/push'), 1);
    await eventually(() => Future.wait([devices(first), devices(db)]), [0, 0]);
    await db.push.register('token-2');
    expect(await devices(db), 1);
  });
});
