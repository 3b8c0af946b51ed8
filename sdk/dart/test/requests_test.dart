import 'dart:async';
import 'dart:convert';
import 'dart:io';
import 'dart:typed_data';

import 'package:kalamdb/kalamdb.dart';

import 'harness.dart';
import 'server.dart';

const insertNote = 'INSERT INTO notes (body) VALUES (?)';

Future<List<Object?>> bodies(KalamClient db, {String? group}) async => [
  for (final row in (await db.query('SELECT body FROM notes ORDER BY id', group: group)).rows)
    row['body'],
];

/// Starts something that is not a KalamDB server, and returns a client for it.
Future<KalamClient> gatewayClient(
  void Function(HttpResponse) respond, [
  KalamOptions options = quick,
]) async {
  final gateway = await HttpServer.bind(InternetAddress.loopbackIPv4, 0);
  addCleanup(() => gateway.close(force: true));
  gateway.listen((request) => respond(request.response));
  return newClient(
    'http://127.0.0.1:${gateway.port}',
    getToken: ({required expired}) async => 'token',
    options: options,
  );
}

final edgeValues = <String, List<Object>>{
  'BOOLEAN': [false, true],
  'INT UNSIGNED': [0, 4294967295],
  'BIGINT': [-9223372036854775808, -1, 9007199254740993, 9223372036854775807],
  'BIGINT UNSIGNED': [BigInt.two, BigInt.from(10), BigInt.parse('18446744073709551615')],
  'DOUBLE': [-1.7976931348623157e308, 5e-324, 0.1, 2.0, 1e20],
  'DECIMAL(65, 30)': ['-0.${'0' * 29}1', '9.${'0' * 30}', '${'9' * 35}.${'9' * 30}'],
  'TEXT': ['', "\u0000'\\", '\ufeff', '\uffff', '😀'],
  'BYTES': [
    Uint8List(0),
    Uint8List.fromList([0, 255]),
    Uint8List.fromList([255]),
  ],
  'DATE': const [KalamDate(1, 1, 1), KalamDate(2026, 1, 31), KalamDate(9999, 12, 31)],
  'TIME': const [
    Duration(hours: -838, minutes: -59, seconds: -59, microseconds: -999999),
    Duration(microseconds: -1),
    Duration.zero,
    Duration(hours: 100, milliseconds: 500),
  ],
  'DATETIME': [
    DateTime.utc(1),
    DateTime.utc(1969, 12, 31, 23, 59, 59, 999, 999),
    DateTime.utc(9999, 12, 31, 23, 59, 59, 999, 999),
  ],
  'UUID': ['0198c0de-0000-7000-8000-000000000001'],
};

Future<void> main(List<String> arguments) => runTests(arguments, () async {
  final server = await Server.start(settings: {'AUTH_USER_GROUPS': 'true'});
  await server.root.query(
    'CREATE USER TABLE notes (id BIGINT AUTO_INCREMENT PRIMARY KEY, body TEXT NOT NULL) '
    "WITH (OWNERS = 'both')",
  );
  await server.root.query(
    'CREATE PROCEDURE app.note(what TEXT) DO (INSERT INTO app.notes (body) VALUES (what))',
  );
  await server.root.query('GRANT EXECUTE ON PROCEDURE app.note TO user, writer');

  for (final (i, MapEntry(key: type, value: values)) in edgeValues.entries.indexed) {
    test('$type keeps its values and their order, in queries and live queries', () async {
      final db = server.root;
      await db.query('CREATE USER TABLE t$i (v $type PRIMARY KEY)');
      final seen = Recorder(db.live('SELECT v FROM t$i').mapRows((row) => row['v']));
      await seen.shows(<Object>[]);
      for (final value in values.reversed) {
        await db.query('INSERT INTO t$i VALUES (?)', params: [value]);
      }
      await seen.shows(values);
      expect((await db.query('SELECT v FROM t$i ORDER BY v')).rows.map((row) => row['v']), values);
      final value = values[values.length ~/ 2];
      final found = await db.query('SELECT v FROM t$i WHERE v = ?', params: [value]);
      expect(found.rows.map((row) => row['v']), [value]);
    });
  }

  test('JSON, embeddings, lists and local times are parameters', () async {
    final db = server.root;
    await db.query('CREATE USER TABLE j (id INT PRIMARY KEY, j JSON, e EMBEDDING(2), t TIMESTAMP)');
    final documents = [
      'text',
      '{}',
      9007199254740993,
      {
        'a': [1, null, 2.5],
      },
    ];
    final time = DateTime(2026, 7, 1, 12, 30, 0, 123, 456);
    for (final (id, document) in documents.indexed) {
      final value = document is Map<String, Object?> ? document : JsonValue(document);
      final embedding = Float32List.fromList([1, 0.5]);
      await db.query('INSERT INTO j VALUES (?, ?, ?, ?)', params: [id, value, embedding, time]);
    }
    final ids = {0, 1, 2, 3};
    final rows = (await db.query(
      'SELECT * FROM j WHERE id IN (?) ORDER BY id',
      params: [ids],
    )).rows;
    expect(rows.map((row) => row['j']), documents);
    expect(
      [rows.first['e'] as List<double>, rows.first['t']],
      [
        [1.0, 0.5],
        time.toUtc(),
      ],
    );
    for (final bad in [
      double.nan,
      Object(),
      <int, int>{1: 2},
    ]) {
      await expectCode(db.query('SELECT ?', params: [bad]), 'INVALID_PARAMETER');
    }
  });

  test('a transaction fails as a whole, and its error names the statement', () async {
    final db = await server.signedIn();
    const statements = [
      Statement(insertNote, ['a']),
      Statement('SELECT * FROM missing'),
    ];
    expect((await expectCode(db.transaction(statements), 'TABLE_NOT_FOUND')).statement, 2);
    expect(await bodies(db), <String>[]);
  });

  test('a write or call whose response is lost is applied once', () async {
    final proxy = await Proxy.start(server);
    final db = await server.signedIn(via: proxy);
    proxy.loseResponseTo = '/v1/api/sql';
    expect((await db.query(insertNote, params: ['a'])).rowCount, 1);
    proxy.loseResponseTo = '/v1/api/call';
    await db.call('note', args: {'what': 'b'});
    expect(await bodies(db), ['a', 'b']);
    expect(proxy.count('x-retry: true'), 2);
    await expectCode(db.call('note(); DROP TABLE notes'), 'INVALID_PARAMETER');
  });

  test('without a login, only calls are sent', () async {
    await server.root.query("CREATE PROCEDURE app.hello() DO (SELECT 'hello' AS greeting)");
    await server.root.query('GRANT EXECUTE ON PROCEDURE app.hello TO visitor');
    final proxy = await Proxy.start(server);
    final db = newClient(proxy.url);
    await expectCode(db.query('SELECT 1'), 'AUTH_REQUIRED');
    expect((await db.call('hello')).rows.single, {'greeting': 'hello'});
    expect(proxy.count('POST'), 1);
  });

  test('writes keep their order during an outage, and waking retries at once', () async {
    final proxy = await Proxy.start(server);
    const slow = KalamOptions(minBackoff: Duration(hours: 1), maxBackoff: Duration(hours: 1));
    final db = await server.signedIn(via: proxy, options: slow);
    proxy
      ..isDown = true
      ..cut();
    db.wake(); // so that the write opens a connection
    final writes = [
      db.query(insertNote, params: ['a']),
    ];
    await eventually(() => proxy.refused, 1);
    await expectCode(db.auth.requestCode('a@example.com'), 'UNREACHABLE');
    proxy.isDown = false;
    writes.addAll(['b', 'c', 'd'].map((body) => db.query(insertNote, params: [body])));
    expect(await bodies(db), <String>[]);
    db.wake();
    await Future.wait(writes);
    expect(await bodies(db), ['a', 'b', 'c', 'd']);
  });

  test('waking replaces a dead socket and a stalled request', () async {
    final proxy = await Proxy.start(server);
    const never = Duration(hours: 1);
    const options = KalamOptions(requestTimeout: never, pingInterval: never);
    final db = await server.signedIn(via: proxy, options: options);
    final seen = Recorder(db.live('SELECT * FROM notes').mapRows((row) => row['body']));
    await seen.shows(<String>[]);
    proxy.freeze();
    final write = db.query(insertNote, params: ['a']);
    await eventually(() => proxy.count(insertNote), 1);
    db.wake();
    await write;
    await seen.shows(['a']);
  });

  test('a paused client has no socket, and catches up when it wakes', () async {
    final db = await server.signedIn();
    final seen = Recorder(db.live('SELECT * FROM notes').mapRows((row) => row['body']));
    await seen.shows(<String>[]);
    db.pause();
    await eventually(() async => (await db.query('SELECT * FROM system.live_queries')).rowCount, 0);
    await db.query(insertNote, params: ['a']);
    expect([db.status.connected, seen.events.length], [false, 1]);
    db.wake();
    await seen.shows(['a']);
  });

  test('a retry is never sent as another user', () async {
    final proxy = await Proxy.start(server);
    final db = await server.signedIn(via: proxy);
    proxy.freeze();
    final write = expectCode(db.query(insertNote, params: ['a']), 'AUTH_REQUIRED');
    await eventually(() => proxy.count(insertNote), 1);
    await db.auth.signIn(await server.newUser(), password);
    proxy.cut();
    await write;
    expect(await bodies(db), <String>[]);
  });

  test('no response is delivered after a change of user', () async {
    final proxy = await Proxy.start(server);
    final requests = <String, Future<Object?> Function(KalamClient)>{
      'SELECT body': bodies,
      'missing': (db) => db.query('SELECT * FROM missing'),
      'INSERT': (db) => db.query(insertNote, params: ['a']),
      'GET /v1/files/app?': (db) => db.files().list(),
      'GET /v1/files/app/empty': (db) => db.files().download('empty').toList(),
    };
    final db = await server.signedIn(via: proxy);
    for (final MapEntry(key: text, value: request) in requests.entries) {
      await db.files().upload('empty', FileData.bytes([]));
      final changed = Completer<void>();
      proxy.delayResponseTo = (text: text, until: changed.future);
      final refused = expectCode(request(db), 'AUTH_REQUIRED');
      await eventually(() => proxy.delayResponseTo, null);
      await db.auth.signIn(await server.newUser(), password);
      changed.complete();
      expect((await refused).message.contains('may have taken effect'), true);
    }
  });

  test('queued writes do not each wait out an outage', () async {
    final proxy = await Proxy.start(server);
    const options = KalamOptions(
      retryFor: Duration(seconds: 1),
      minBackoff: Duration(milliseconds: 2),
    );
    final db = await server.signedIn(via: proxy, options: options);
    proxy
      ..isDown = true
      ..cut();
    await Future.wait([
      for (var i = 0; i < 20; i++) expectCode(db.query(insertNote, params: ['a']), 'UNREACHABLE'),
    ]);
    // A write that has the whole second makes at least 9 attempts.
    expect(proxy.refused < 20 * 5, true, '${proxy.refused} < 100');
    proxy.isDown = false;
    await db.query(insertNote, params: ['b']);
    expect(await bodies(db), ['b']);
  });

  test('a request times out, and fails when the client is closed', () async {
    var requests = 0;
    const options = KalamOptions(requestTimeout: Duration(milliseconds: 50), maxAttempts: 2);
    await expectCode((await gatewayClient((_) {}, options)).query('SELECT 1'), 'UNREACHABLE');
    final db = await gatewayClient((_) => requests++);
    final stalled = expectCode(db.query('SELECT 1'), 'CANCELLED');
    await eventually(() => requests, 1);
    await db.close();
    await stalled;
  });

  test('Retry-After is obeyed, unless it exceeds the longest backoff', () async {
    final waits = ['1', '3600'];
    final db = await gatewayClient((response) {
      response
        ..statusCode = 429
        ..headers.set('Retry-After', waits.removeAt(0));
      unawaited(response.close());
    });
    final watch = Stopwatch()..start();
    await expectCode(db.query('SELECT 1'), 'RATE_LIMIT_EXCEEDED');
    expect([waits.length, watch.elapsedMilliseconds >= 1000], [0, true]);
  });

  test("a gateway's success confirms nothing", () async {
    for (final body in [
      '<html>',
      '{}',
      jsonEncode({'status': 'success'}),
    ]) {
      final db = await gatewayClient((response) => unawaited((response..write(body)).close()));
      await expectCode(db.query(insertNote, params: ['a']), 'INTERNAL');
      await expectCode(db.auth.me(), 'INTERNAL');
      await expectCode(db.files().download('a').toList(), 'INTERNAL');
      await expectCode(db.files().upload('a', FileData.bytes([1])), 'INTERNAL');
    }
  });

  test('warnings are logged once, without their values', () async {
    final logged = <String>[];
    final db = await server.signedIn(options: KalamOptions(log: logged.add));
    await db.query(insertNote, params: ['private']);
    for (var i = 0; i < 2; i++) {
      final result = await db.query('SELECT CAST(body AS SIGNED) FROM notes');
      expect(result.warnings.single.contains('private'), true);
    }
    expect(logged.single.contains('private'), false);
  });

  test('groups have members, invitations and their own rows', () async {
    final (ana, ben) = (await server.signedIn(), await server.signedIn());
    final benId = ben.auth.user!.id;
    final group = await ana.groups.create();
    await ana.groups.rename(group, 'Trip');
    final token = await ana.groups.invite(group, expires: const Duration(hours: 1), uses: 1);
    expect(await ben.groups.joinByInvite(token), group);
    await ana.groups.invite(group);
    await ben.query(insertNote, params: ['shared'], group: group);
    expect(
      [await bodies(ana, group: group), await bodies(ben)],
      [
        ['shared'],
        <String>[],
      ],
    );
    final roles = Recorder(
      ben.groups.liveMembers(group).map((all) => all.singleWhere((m) => m.user == benId).role),
    );
    await ana.groups.setRole(group, benId, GroupRole.reader);
    await roles.shows(GroupRole.reader);
    expect((await ana.groups.members(group)).length, 2);
    await ana.groups.removeMember(group, benId);
    await roles.endsWith('GROUP_NOT_FOUND');
    await ana.query("ALTER GROUP ? SET (join = 'open')", params: [group]);
    await ben.groups.join(group);
    expect((await ben.groups.list()).map((g) => (g.name, g.isOpen)), [('Trip', true)]);
    await ana.groups.drop(group);
    final direct = await ana.groups.openDirect(benId);
    expect((await ana.groups.list()).map((g) => (g.id, g.isDirect, g.peer)), [
      (direct, true, benId),
    ]);
  });

  test('a group id need not be ASCII', () async {
    const group = 'Küche 語';
    final db = await server.signedIn();
    await server.root.query('CREATE GROUP ?', params: [group]);
    await server.root.groups.addMember(group, db.auth.user!.id);
    await db.call('note', args: {'what': 'a'}, group: group);
    await db.files(group: group).upload('a', FileData.bytes([1]));
    expect(
      [await bodies(db, group: group), await bodies(db)],
      [
        ['a'],
        <String>[],
      ],
    );
    expect(
      [(await db.files(group: group).list()).length, (await db.files().list()).length],
      [1, 0],
    );
  });
});
