import 'dart:io';
import 'dart:math';
import 'dart:typed_data';

import 'package:kalamdb/kalamdb.dart';
import 'package:kalamdb/src/secrets.dart' show hex;
import 'package:kalamdb/src/sha256.dart';

import 'harness.dart';
import 'server.dart';

Future<Uint8List> collect(Stream<List<int>> stream) async =>
    (await stream.fold(BytesBuilder(), (all, bytes) => all..add(bytes))).takeBytes();

Future<void> main(List<String> arguments) => runTests(arguments, () async {
  final server = await Server.start();
  await server.root.query('CREATE USER TABLE photos (id BIGINT PRIMARY KEY, photo FILE)');
  final random = Random(1);
  final large = Uint8List.fromList([for (var i = 0; i < 3000000; i++) random.nextInt(256)]);

  test('files are uploaded, listed, linked and deleted', () async {
    final files = (await server.signedIn()).files();
    const path = 'notes/ä #1?%.txt';
    final file = await files.upload(path, FileData.bytes([1, 2], contentType: 'text/plain'));
    expect([file.path, file.size, file.contentType], [path, 2, 'text/plain']);
    expect((await files.upload('empty', FileData.bytes([]))).size, 0);
    expect((await files.list(prefix: 'notes/')).map((file) => file.id), [file.id]);
    expect(await collect(files.download(path)), [1, 2]);
    final http = HttpClient();
    addCleanup(http.close);
    final link = await files.link(file.id, expires: const Duration(minutes: 1));
    expect(await collect(await (await http.getUrl(link)).close()), [1, 2]);
    await files.delete(path);
    await expectCode(collect(files.download(path)), 'FILE_NOT_FOUND');
    await expectCode(files.delete('a/../b'), 'INVALID_PARAMETER');
    await expectCode(files.upload('a', FileData.file(File('missing'))), 'INVALID_PARAMETER');
  });

  test('an upload resumes after lost connections, and a cut download fails', () async {
    final proxy = await Proxy.start(server);
    final files = (await server.signedIn(via: proxy)).files();
    final source = await File('${(await temporaryDirectory()).path}/large').writeAsBytes(large);
    final progress = <int>[];
    final file = await files.upload(
      'large',
      FileData.file(source),
      onProgress: (sent, total) {
        progress.add(sent);
        if (progress.length == 1) proxy.cutAfterBytes = 500000;
        if (total - sent <= 1 << 20 && sent < total) proxy.loseResponseTo = 'PATCH /v1';
      },
    );
    expect([file.sha256, progress.last], [hex(sha256(large)), large.length]);
    expect([proxy.count('POST /v1/uploads'), proxy.count('x-retry: true') >= 2], [1, true]);
    expect(await collect(files.download('large')), large);
    proxy.cutAfterBytes = 1000000;
    await expectCode(collect(files.download('large')), 'UNREACHABLE');
  });

  test('a delete whose response is lost succeeds, and the next one does not', () async {
    final proxy = await Proxy.start(server);
    final files = (await server.signedIn(via: proxy)).files();
    await files.upload('a', FileData.bytes([1]));
    proxy.loseResponseTo = 'DELETE /v1/files';
    await files.delete('a');
    expect(proxy.count('DELETE /v1/files'), 2);
    await expectCode(files.delete('a'), 'FILE_NOT_FOUND');
  });

  test('an upload ends with its login', () async {
    final db = await server.signedIn();
    final upload = db.files().upload(
      'large',
      FileData.bytes(large),
      onProgress: (_, _) => db.auth.signOut().ignore(),
    );
    await expectCode(upload, 'AUTH_REQUIRED');
  });

  test('a file is stored once with the row that refers to it', () async {
    final proxy = await Proxy.start(server);
    final db = await server.signedIn(via: proxy);
    proxy.loseResponseTo = 'multipart';
    await db.query(
      "INSERT INTO photos VALUES (?, FILE('photo'))",
      params: [9007199254740993],
      files: {
        'photo': FileData.bytes([13, 10, 0], name: 'a "ü".bin'),
      },
    );
    final row = (await db.query('SELECT * FROM photos')).rows.single;
    expect(row['id'], 9007199254740993);
    expect(await collect(db.files().downloadById(row['photo'] as String)), [13, 10, 0]);
    expect((await db.files().list()).length, 1);
  });
});
