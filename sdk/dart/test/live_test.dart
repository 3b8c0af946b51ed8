import 'package:kalamdb/kalamdb.dart';

import 'harness.dart';
import 'server.dart';

LiveQuery<Object?> ids(KalamClient db, [String rest = '']) =>
    db.live('SELECT id FROM notes $rest').mapRows((row) => row['id']);

Future<void> insert(KalamClient db, List<int> ids, {String? group}) =>
    db.query('INSERT INTO notes (id) VALUES ${ids.map((id) => '($id)').join(', ')}', group: group);

Future<void> main(List<String> arguments) => runTests(arguments, () async {
  final server = await Server.start(settings: {'AUTH_USER_GROUPS': 'true'});
  await server.root.query(
    "CREATE USER TABLE notes (id BIGINT PRIMARY KEY, body TEXT DEFAULT '') WITH (OWNERS = 'both')",
  );
  Future<Object?> openQueries(KalamClient db) async =>
      (await db.query('SELECT COUNT(*) AS n FROM system.live_queries')).rows.single['n'];

  test('listeners share one subscription, which ends with the last and starts again', () async {
    final db = await server.signedIn();
    await insert(db, [2]);
    final query = ids(db);
    final first = Recorder(query);
    await first.shows([2]);
    final late = Recorder(query);
    await late.shows([2]);
    expect(await openQueries(db), 1);
    await first.subscription.cancel();
    await insert(db, [10, 1]);
    await late.shows([1, 2, 10]);
    await late.subscription.cancel();
    await eventually(() => openQueries(db), 0);
    expect(query.rows, null);
    await insert(db, [3]);
    expect(await query.first, [1, 2, 3, 10]);
  });

  test('results are unmodifiable, show only whole commits, and keep unchanged rows', () async {
    final db = await server.signedIn();
    await insert(db, [1, 2]);
    final query = db.live('SELECT * FROM notes', batchSize: 1);
    final objects = Recorder(query.mapRows((_) => Object()));
    final bodies = Recorder(query.mapRows((row) => row['body']));
    await bodies.shows(['', '']);
    await db.transaction(const [
      Statement("UPDATE notes SET body = 'a' WHERE id = 2"),
      Statement("INSERT INTO notes VALUES (3, 'b')"),
    ]);
    await bodies.shows(['', 'a', 'b']);
    expect(bodies.events.length, 2);
    expect(identical(objects.events.first.first, objects.events.last.first), true);
    for (final change in [query.rows!.clear, query.rows!.first.clear]) {
      expect(await Future(change).then((_) => false, onError: (Object _) => true), true);
    }
  });

  test('a paused listener gets only the latest result', () async {
    final db = await server.signedIn();
    final query = ids(db);
    final (paused, running) = (Recorder(query), Recorder(query));
    await paused.shows(<int>[]);
    paused.subscription.pause();
    for (var id = 1; id <= 3; id++) {
      await insert(db, [id]);
      await eventually(() => running.events.last.length, id);
    }
    paused.subscription.resume();
    await paused.shows([1, 2, 3]);
    expect(paused.events.length, 2);
  });

  test('appended text survives cut connections', () async {
    final proxy = await Proxy.start(server);
    final db = await server.signedIn(via: proxy);
    await insert(db, [1]);
    final bodies = Recorder(db.live('SELECT * FROM notes').mapRows((row) => row['body']));
    var text = '';
    for (final (i, piece) in ['\ufeffa' * 100, 'é', '😀', '語', 'b', 'c', '😀', 'd'].indexed) {
      await bodies.shows([text]);
      if (i % 4 == 3) proxy.cut();
      await db.query('UPDATE notes SET body = CONCAT(body, ?)', params: [piece]);
      text += piece;
    }
    await bodies.shows([text]);
    expect(proxy.count('GET /v1/ws'), 3);
  });

  test('a window keeps its older rows over new rows and a lost connection', () async {
    final proxy = await Proxy.start(server);
    final db = await server.signedIn(via: proxy);
    await insert(db, [1, 2, 3, 4, 5, 6]);
    final query = ids(db, 'ORDER BY id DESC LIMIT 2');
    final seen = Recorder(query);
    await seen.shows([6, 5]);
    expect(await Future.wait([query.loadOlder(1), query.loadOlder(1)]), [true, true]);
    await insert(db, [7]);
    await seen.shows([7, 6, 5, 4, 3]);
    final before = seen.events.length;
    proxy.cut();
    expect(await query.loadOlder(10), false);
    await seen.shows([7, 6, 5, 4, 3, 2, 1]);
    expect(seen.events.skip(before).every((rows) => rows.length >= 5), true);
  });

  List<int> downFrom(int first, int last) => [for (var id = first; id >= last; id--) id];

  test('a window keeps its older rows when new ones arrive during a pause', () async {
    final db = await server.signedIn();
    await insert(db, downFrom(10, 1));
    final query = ids(db, 'ORDER BY id DESC LIMIT 2');
    final seen = Recorder(query);
    await query.loadOlder(2);
    await seen.shows([10, 9, 8, 7]);
    final before = seen.events.length;
    for (final (first, last) in [(11, 11), (30, 12)]) {
      db.pause();
      await insert(db, downFrom(first, last));
      db.wake();
      await seen.shows(downFrom(first, 7));
    }
    expect(seen.events.skip(before).every((rows) => rows.last == 7), true);
    db.pause();
    await insert(db, downFrom(1200, 31));
    db.wake();
    await seen.shows(downFrom(1200, 201));
  });

  test("at the server's limit, loadOlder loads the rows that fit and returns false", () async {
    final db = await server.signedIn();
    await insert(db, downFrom(1100, 1));
    final query = ids(db, 'ORDER BY id DESC LIMIT 50');
    final seen = Recorder(query);
    expect(await query.loadOlder(913), true);
    expect([await query.loadOlder(50), query.rows], [false, downFrom(1100, 101)]);
    expect(await query.loadOlder(50), false);
    await insert(db, [1101]);
    await seen.shows(downFrom(1101, 102));
  });

  test('a backlog of commits to a large result does not block the event loop', () async {
    final db = await server.signedIn();
    await insert(db, downFrom(10000, 1));
    final query = db.live('SELECT * FROM notes').mapRows((row) => row['body']);
    final seen = Recorder(query);
    await eventually(() => seen.events.length, 1);
    expect(identical(query.rows, seen.events.single), true);
    var round = 0;
    Future<bool> catchesUpSmoothly() async {
      final body = '${++round}';
      db.pause();
      await Future.wait([
        for (var first = 1; first <= 8; first++)
          Future.forEach([
            for (var id = first; id <= 2000; id += 8) id,
          ], (id) => db.query('UPDATE notes SET body = ? WHERE id = ?', params: [body, id])),
      ]);
      db.wake();
      var isSmooth = true;
      while (seen.events.last.take(2000).any((seen) => seen != body)) {
        final turn = Stopwatch()..start();
        await Future<void>.delayed(const Duration(milliseconds: 1));
        isSmooth &= turn.elapsedMilliseconds < 250;
      }
      return isSmooth;
    }

    await eventually(catchesUpSmoothly, true); // a busy machine can spoil a round
  });

  test('rows with an ENUM key are not sorted as text', () async {
    await server.root.query("CREATE USER TABLE sizes (size ENUM('s', 'm', 'l') PRIMARY KEY)");
    final db = await server.signedIn();
    final seen = Recorder(db.live('SELECT size FROM sizes').mapRows((row) => row['size']));
    await seen.shows(<String>[]);
    await db.query("INSERT INTO sizes VALUES ('s')");
    await db.query("INSERT INTO sizes VALUES ('m')");
    await seen.shows(['s', 'm']);
  });

  test('loadOlder works right after a resume, and its refusal does not end the query', () async {
    final db = await server.signedIn();
    await insert(db, [1, 2]);
    final (window, plain) = (ids(db, 'ORDER BY id DESC LIMIT 1'), ids(db));
    final seen = Recorder(plain);
    await Recorder(window).shows([2]);
    db
      ..pause()
      ..wake();
    expect(await window.loadOlder(5), false);
    expect(window.rows, [2, 1]);
    await expectCode(plain.loadOlder(1), 'LIVE_UNSUPPORTED_QUERY');
    await insert(db, [3]);
    await seen.shows([1, 2, 3]);
  });

  test('a query over all groups follows joins and leaves', () async {
    final (admin, db) = (await server.signedIn(), await server.signedIn());
    final user = db.auth.user!.id;
    final group = await admin.groups.create(name: "it's a \\ name");
    await insert(admin, [1, 2], group: group);
    final inbox = db.live('SELECT * FROM app.groups.notes', lastRows: 1);
    final seen = Recorder(inbox.mapRows((row) => (row['_owner'], row['id'])));
    final names = Recorder(db.groups.liveList().mapRows((group) => (group.name, group.role)));
    await seen.shows(<Object>[]);
    await admin.groups.addMember(group, user, role: GroupRole.reader);
    await names.shows([("it's a \\ name", GroupRole.reader)]);
    await seen.shows([(group, 2)]);
    await admin.query('DELETE FROM notes WHERE id = 1', group: group);
    await insert(admin, [3], group: group);
    await seen.shows([(group, 2), (group, 3)]);
    await admin.groups.removeMember(group, user);
    await seen.shows(<Object>[]);
  });

  test('a live call follows its procedure', () async {
    await server.root.query(
      'CREATE PROCEDURE app.above(low BIGINT) DO (SELECT id FROM app.notes WHERE id > low)',
    );
    await server.root.query('GRANT EXECUTE ON PROCEDURE app.above TO user');
    final db = await server.signedIn();
    final seen = Recorder(db.liveCall('above', args: {'low': 1}).mapRows((row) => row['id']));
    await seen.shows(<int>[]);
    await insert(db, [1, 2]);
    await seen.shows([2]);
    expect((await db.call('above', args: {'low': 0})).rowCount, 2);
  });

  test('an error ends the stream, and closing the client ends it without one', () async {
    final db = await server.signedIn();
    await Recorder(db.live('SELECT * FROM missing')).endsWith('TABLE_NOT_FOUND');
    await Recorder(ids(newClient(server.url))).endsWith('AUTH_REQUIRED');
    final seen = Recorder(ids(db));
    await seen.shows(<int>[]);
    await db.close();
    await eventually(() => seen.isDone, true);
    expect(seen.errors, <Object>[]);
    await expectCode(db.query('SELECT 1'), 'CANCELLED');
  });

  test('a live query never continues as another user', () async {
    final (db, other) = (await server.signedIn(), await server.signedIn());
    await insert(db, [1]);
    await insert(other, [2]);
    final query = ids(db);
    final seen = Recorder(query);
    await seen.shows([1]);
    await db.auth.signIn(other.auth.user!.id, password);
    await seen.endsWith('AUTH_REQUIRED');
    expect(seen.events.length, 1);
    expect(await query.first, [2]);
  });

  test('unanswered pings reveal a dead socket', () async {
    final proxy = await Proxy.start(server);
    const options = KalamOptions(pingInterval: Duration(milliseconds: 200));
    final db = await server.signedIn(via: proxy, options: options);
    final (seen, status) = (Recorder(ids(db)), Recorder(db.onStatusChange));
    await seen.shows(<int>[]);
    proxy.freeze();
    await insert(await server.signedIn(user: db.auth.user!.id), [1]);
    await seen.shows([1]);
    expect(status.events.any((status) => status.error?.code == 'UNREACHABLE'), true);
  });

  test('a live query and a write go on after the server is killed', () async {
    final db = await server.signedIn();
    final seen = Recorder(ids(db));
    await seen.shows(<int>[]);
    await server.kill();
    final write = insert(db, [1]);
    await server.run();
    db.wake();
    await write;
    await seen.shows([1]);
  });
});
