import 'dart:async';
import 'dart:convert';
import 'dart:io';

import 'package:kalamdb/kalamdb.dart';

import 'harness.dart';
import 'server.dart';

/// A keychain that can be locked, full or slow.
final class Keychain implements LoginStore {
  String? text;
  bool isLocked = false;
  bool isFull = false;

  /// The next write waits for this.
  Completer<void>? delay;
  int writes = 0;

  Map<String, Object?> get json => jsonDecode(text!) as Map<String, Object?>;

  void edit(Map<String, Object?> fields) => text = jsonEncode({...json, ...fields});

  @override
  Future<String?> read() async => isLocked ? throw const OSError('locked') : text;

  @override
  Future<void> write(String? login) async {
    writes++;
    final wait = delay?.future;
    delay = null;
    await wait;
    text = isLocked || isFull ? throw const OSError('full') : login;
  }
}

Future<void> main(List<String> arguments) => runTests(arguments, () async {
  final server = await Server.start(
    settings: {'AUTH_GUESTS': 'true', 'AUTH_ROTATE_REFRESH_TOKENS': 'true'},
  );
  Future<String?> userAfterRestart(LoginStore store) async =>
      (await newClient(server.url, store: store).auth.restore())?.id;

  test('a file keeps the login over a restart, until the user signs out', () async {
    final folder = Directory('${(await temporaryDirectory()).path}/new');
    final store = FileLoginStore(File('${folder.path}/login'));
    expect(await userAfterRestart(store), null);
    final db = await server.signedIn(store: store);
    expect((await newClient(server.url, store: store).auth.me()).id, db.auth.user!.id);
    await db.auth.signOut();
    expect(folder.listSync(), <Object>[]);
  });

  test('a store that cannot be read means unknown, and nothing replaces its login', () async {
    final store = Keychain();
    final guest = await newClient(server.url, store: store).auth.signInAsGuest();
    store.isLocked = true;
    final db = newClient(server.url, store: store);
    final states = Recorder(db.auth.onChange.map((state) => state.user));
    await expectCode(db.auth.restore(), 'LOGIN_STORE_FAILED');
    await expectCode(db.auth.signInAsGuest(), 'LOGIN_STORE_FAILED');
    await expectCode(db.query('SELECT 1'), 'LOGIN_STORE_FAILED');
    await eventually(() => states.codes, ['LOGIN_STORE_FAILED']);
    store.isLocked = false;
    db.wake();
    await eventually(() => states.events, [guest]);
    expect(store.writes, 1);
  });

  test('signing out removes a login that can never be read', () async {
    final file = File('${(await temporaryDirectory()).path}/login');
    for (final text in ['', '{', '{}', '{"version": 1}', '{"version": 2}', '\xff']) {
      await file.writeAsString(text, encoding: latin1);
      final db = newClient(server.url, store: FileLoginStore(file));
      final error = await expectCode(db.auth.restore(), 'LOGIN_STORE_FAILED');
      expect([error.retryable, error.message.contains('signOut')], [false, true]);
      await db.auth.signOut();
      expect([await db.auth.restore(), file.existsSync()], [null, false]);
    }
  });

  test('a sign-out fails if it cannot end a login that may be valid', () async {
    final locked = newClient(server.url, store: Keychain()..isLocked = true);
    await expectCode(locked.auth.signOut(), 'LOGIN_STORE_FAILED');
    final damaged = newClient(server.url, store: Keychain()..text = '{');
    await expectCode(damaged.auth.signOut(everywhere: true), 'LOGIN_STORE_FAILED');
  });

  test('a new guest is rejected unless it is stored', () async {
    await expectCode(newClient(server.url).auth.signInAsGuest(), 'INVALID_PARAMETER');
    final db = newClient(server.url, store: Keychain()..isFull = true);
    await expectCode(db.auth.signInAsGuest(), 'LOGIN_STORE_FAILED');
    expect(db.auth.user, null);
  });

  test('a guest whose login has ended is replaced', () async {
    final store = Keychain();
    final guest = await newClient(server.url, store: store).auth.signInAsGuest();
    store.edit({'refresh_token': 'ended', 'refresh_expires_at': '2020-01-01T00:00:00Z'});
    final next = await newClient(server.url, store: store).auth.signInAsGuest();
    expect([next.id == guest.id, await userAfterRestart(store)], [false, next.id]);
  });

  test('a change of user fails unless it is stored, but a first sign-in does not', () async {
    final store = Keychain()..isFull = true;
    final db = await server.signedIn(store: store);
    final first = db.auth.user!.id;
    store.isFull = false;
    db.wake();
    await eventually(() => userAfterRestart(store), first);
    store.isFull = true;
    await expectCode(db.auth.signIn(await server.newUser(), password), 'LOGIN_STORE_FAILED');
    expect([(await db.auth.me()).id, await userAfterRestart(store)], [first, first]);
  });

  test('a sign-out is stored without a network, and ends the login without a store', () async {
    final (proxy, store) = (await Proxy.start(server), Keychain());
    var db = await server.signedIn(via: proxy, store: store);
    proxy
      ..isDown = true
      ..cut();
    await expectCode(db.auth.signOut(), 'UNREACHABLE');
    expect([db.auth.user, store.text], [null, null]);

    db = await server.signedIn(store: store);
    store.isFull = true;
    await expectCode(db.auth.signOut(), 'LOGIN_STORE_FAILED');
    final restarted = newClient(server.url, store: Keychain()..text = store.text);
    await expectCode(restarted.auth.me(), 'INVALID_CREDENTIALS');
    store.isFull = false;
    db.wake();
    await eventually(() => store.text, null);
  });

  test('a slow write does not undo a later sign-out', () async {
    final slow = Completer<void>();
    final store = Keychain()..delay = slow;
    final db = newClient(server.url, store: store);
    final signIn = expectCode(db.auth.signIn(await server.newUser(), password), 'AUTH_REQUIRED');
    await eventually(() => store.writes, 1);
    final signOut = db.auth.signOut();
    slow.complete();
    await Future.wait([signIn, signOut]);
    expect([db.auth.user, store.text], [null, null]);
  });

  test('requests share one refresh, which waits until its id is stored', () async {
    final (proxy, store) = (await Proxy.start(server), Keychain());
    await server.signedIn(store: store);
    store
      ..edit({'expires_at': '2020-01-01T00:00:00Z'})
      ..isFull = true;
    final db = newClient(proxy.url, store: store);
    await expectCode(db.query('SELECT 1'), 'LOGIN_STORE_FAILED');
    expect(proxy.count('auth/refresh'), 0);
    store.isFull = false;
    await Future.wait([for (var i = 0; i < 5; i++) db.query('SELECT 1')]);
    expect([proxy.count('auth/refresh'), store.json['refresh_id']], [1, null]);
  });

  test('a refresh whose response is lost is repeated with its id after a restart', () async {
    final (proxy, store) = (await Proxy.start(server), Keychain());
    const once = KalamOptions(maxAttempts: 1);
    final db = await server.signedIn(via: proxy, store: store, options: once);
    proxy.loseResponseTo = 'auth/refresh';
    await expectCode(db.auth.refresh(), 'UNREACHABLE');
    final id = store.json['refresh_id'] as String;
    await newClient(proxy.url, store: store).auth.refresh();
    expect(proxy.count(id), 2);
  });

  test('a refresh that is running does not undo a sign-out', () async {
    final (proxy, store) = (await Proxy.start(server), Keychain());
    final db = await server.signedIn(via: proxy, store: store);
    proxy.freeze();
    final refresh = db.auth.refresh();
    await eventually(() => proxy.count('auth/refresh'), 1);
    await db.auth.signOut();
    proxy.cut();
    await refresh;
    expect([db.auth.user, store.text], [null, null]);
  });
});
