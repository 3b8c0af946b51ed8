import 'dart:convert';
import 'dart:math';

import 'errors.dart';
import 'file_data.dart';
import 'login.dart';
import 'options.dart';
import 'request.dart';
import 'transport.dart';

/// Sends one file in pieces, by tus 1.0: https://tus.io/protocols/resumable-upload.
final class Upload {
  Upload(this._transport, this._session, this._headers, this._data);

  static const _pieceBytes = 1 << 20;

  final Transport _transport;
  final Session _session;
  final Map<String, String> _headers;
  final FileData _data;
  var _path = '/v1/uploads';

  Future<void> run(Map<String, String> metadata, void Function(int, int)? onProgress) async {
    final total = await _data.length();
    final pairs = metadata.entries.map((e) => '${e.key} ${base64.encode(utf8.encode(e.value))}');
    final headers = {'Upload-Length': '$total', 'Upload-Metadata': pairs.join(',')};
    final location = (await _send('POST', headers)).header('Location') ?? '';
    if (!location.startsWith('$_path/')) throw notFromServer('the upload has no valid Location');
    _path = location;
    var (sent, failures) = (0, 0);
    while (sent < total) {
      onProgress?.call(sent, total);
      final piece = await _data.read(sent, min(total, sent + _pieceBytes));
      try {
        sent = await _sendPiece(sent, piece);
        failures = 0;
      } on KalamException catch (error) {
        // A part of a piece whose connection was lost may have arrived, or may still be arriving.
        if (!error.worthRetry && error.code != 'IN_USE' && error.code != 'INTERNAL') rethrow;
        final arrived = _offsetOf(await _send('HEAD', {}));
        failures = arrived > sent ? 0 : failures + 1;
        if (failures == Transport.usualAttempts) rethrow;
        sent = arrived;
        await _transport.delay(_transport.options.backoff(failures + 1));
      }
    }
    onProgress?.call(sent, total);
  }

  /// Repeating a piece does no harm, since the server refuses an offset that it has passed.
  Future<int> _sendPiece(int offset, List<int> piece) async {
    final headers = {'Upload-Offset': '$offset', 'Content-Type': 'application/offset+octet-stream'};
    final next = _offsetOf(await _send('PATCH', headers, piece));
    return next > offset ? next : throw notFromServer('the upload has not advanced');
  }

  Future<Response> _send(String method, Map<String, String> headers, [List<int>? body]) {
    final all = {..._headers, 'Tus-Resumable': '1.0.0', ...headers};
    return _session.send(Request(method, _path, headers: all, body: body));
  }

  int _offsetOf(Response response) =>
      int.tryParse(response.header('Upload-Offset') ?? '') ??
      (throw notFromServer('the response has no Upload-Offset; a proxy may remove it'));
}
