import 'dart:async';
import 'dart:io';

import 'client.dart';
import 'errors.dart';
import 'file_data.dart';
import 'login.dart';
import 'request.dart';
import 'upload.dart';
import 'values.dart';

/// The metadata of a stored file.
final class KalamFile {
  KalamFile._(Json json)
    : id = json['id'] as String,
      path = json['path'] as String,
      size = json['size'] as int,
      sha256 = json['sha256'] as String,
      contentType = json['content_type'] as String;

  /// The value for a FILE column. It stays the same when the file is replaced.
  final String id;
  final String path;

  /// The size in bytes.
  final int size;

  /// The hash of the content, in hex.
  final String sha256;
  final String contentType;
}

/// The files of a user or a group in one namespace.
final class KalamFiles {
  KalamFiles(this._client, this._login, this._namespace, this._group);

  final KalamClient _client;
  final Login _login;
  final String _namespace;
  final String? _group;

  /// Stores a file at a path such as `photos/cat.jpg`, and replaces any that is there. It is sent
  /// in pieces, and resumes after a lost connection.
  Future<KalamFile> upload(
    String path,
    FileData data, {
    void Function(int sent, int total)? onProgress,
  }) async {
    _route(path);
    final session = _login.bind();
    final metadata = {'namespace': _namespace, 'path': path, 'filetype': data.contentType};
    await Upload(_login.transport, session, groupHeaders(_group), data).run(metadata, onProgress);
    final (files, _) = await _page(session, {'prefix': path, 'limit': '1'});
    if (files case [final file] when file.path == path) return file;
    throw KalamException('FILE_NOT_FOUND', 'file "$path" was deleted right after its upload');
  }

  /// Streams the content of a file. If the connection is lost midway, it fails with `UNREACHABLE`.
  Stream<List<int>> download(String path) => _download(_login.bind(), () => _route(path));

  /// Like [download], with a file's id, such as the value of a FILE column.
  Stream<List<int>> downloadById(String id) => _download(_login.bind(), () => _search({'id': id}));

  Stream<List<int>> _download(Session session, String Function() route) async* {
    final headers = {...groupHeaders(_group), 'Accept': '*/*'};
    final response = await session.send(Request('GET', route(), headers: headers, streamed: true));
    // A proxy may add to the checksum in the ETag.
    final hasChecksum = response.header('ETag')?.contains(RegExp('[0-9a-f]{64}')) ?? false;
    if (response.header('X-File-ID') == null && !hasChecksum) {
      await response.source.listen(null).cancel();
      throw notFromServer('the response is not a file');
    }
    try {
      await for (final bytes in response.source.timeout(_login.transport.options.requestTimeout)) {
        session.check();
        yield bytes;
      }
    } on TimeoutException catch (error) {
      throw unreachable('the download has stalled', error);
    } on IOException catch (error) {
      throw unreachable('the connection was lost during the download', error);
    }
  }

  /// Returns a signed URL that needs no credentials, for example for `Image.network`. It lasts an
  /// hour by default, and at most seven days. With a [width] of 64, 160, 320, 640 or 1280, it
  /// shows a thumbnail.
  Future<Uri> link(String id, {Duration? expires, int? width}) async {
    const widths = [64, 160, 320, 640, 1280];
    if (width != null && !widths.contains(width)) {
      throw invalidParameter('$width is not a thumbnail width; use one of ${widths.join(', ')}');
    }
    final result = await _client.query(
      expires == null ? 'SELECT FILE_URL(?) AS path' : 'SELECT FILE_URL(?, ?) AS path',
      params: [id, ?expires?.inSeconds],
      namespace: _namespace,
      group: _group ?? '',
    );
    final path = result.rows.single['path'] as String;
    return Uri.parse('${_login.transport.url}$path${width == null ? '' : '&w=$width'}');
  }

  /// Lists the files whose paths start with [prefix].
  Future<List<KalamFile>> list({String prefix = ''}) async {
    final session = _login.bind();
    final all = <KalamFile>[];
    var after = '';
    do {
      final (files, next) = await _page(session, {'prefix': prefix, 'after': after});
      all.addAll(files);
      after = next;
    } while (after.isNotEmpty);
    return all;
  }

  Future<void> delete(String path) async {
    final request = Request(
      'DELETE',
      _route(path),
      headers: groupHeaders(_group),
      doneCode: 'FILE_NOT_FOUND',
    );
    final response = await _login.bind().send(request);
    if (response.status != 204 && response.status != 404) {
      throw notFromServer('HTTP status ${response.status}');
    }
  }

  Future<(List<KalamFile>, String)> _page(Session session, Map<String, String> query) async {
    final request = Request('GET', _search(query), headers: groupHeaders(_group));
    return (await session.send(request)).read(
      (json) =>
          ([...listOf<Json>(json['files']!).map(KalamFile._)], json['after'] as String? ?? ''),
    );
  }

  String _search(Map<String, String> query) =>
      '/v1/files/${Uri.encodeComponent(_namespace)}?${Uri(queryParameters: query).query}';

  String _route(String path) {
    final parts = path.split('/');
    if (parts.any(const {'', '.', '..'}.contains)) {
      throw invalidParameter('"$path" is not a valid file path; use one such as folder/name.txt');
    }
    return '/v1/files/${[_namespace, ...parts].map(Uri.encodeComponent).join('/')}';
  }
}
