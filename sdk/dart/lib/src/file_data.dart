import 'dart:convert';
import 'dart:io';
import 'dart:typed_data';

import 'errors.dart';
import 'request.dart';
import 'secrets.dart';
import 'values.dart';

/// The content of a file to upload, or to attach to a statement.
final class FileData {
  /// Content in memory. Don't change it until the request has ended.
  FileData.bytes(List<int> bytes, {this.contentType = _anyType, this.name}) : _source = bytes;

  /// A file on the device. An upload reads it in pieces.
  FileData.file(File file, {this.contentType = _anyType})
    : _source = file,
      name = file.uri.pathSegments.last;

  static const _anyType = 'application/octet-stream';

  final Object _source;
  final String contentType;
  final String? name;
}

extension FileContent on FileData {
  Future<int> length() => _guard(
    () async => switch (_source) {
      final File file => await file.length(),
      final bytes => (bytes as List<int>).length,
    },
  );

  Future<List<int>> read(int start, int end) => _guard(() async {
    if (_source case final List<int> bytes) return bytes.sublist(start, end);
    final bytes = BytesBuilder(copy: false);
    await (_source as File).openRead(start, end).forEach(bytes.add);
    if (bytes.length < end - start) throw const FileSystemException('it has become shorter');
    return bytes.takeBytes();
  });

  Future<T> _guard<T>(Future<T> Function() use) => use().onError<FileSystemException>(
    (error, _) => throw KalamException(
      'INVALID_PARAMETER',
      'cannot read the file "$name": ${error.message}',
      cause: error,
    ),
  );
}

/// Returns a request to run a statement with the files that its `FILE('name')` refer to.
Future<Request> multipartRequest(String path, Json fields, Map<String, FileData> files) async {
  final boundary = newSecret();
  final body = BytesBuilder(copy: false);
  void addPart(String headers, List<int> content) => body
    ..add(utf8.encode('--$boundary\r\nContent-Disposition: form-data; $headers\r\n\r\n'))
    ..add(content)
    ..add(utf8.encode('\r\n'));

  for (final MapEntry(key: name, :value) in fields.entries) {
    addPart('name="$name"', utf8.encode(value is String ? value : jsonEncode(value)));
  }
  for (final MapEntry(key: name, value: file) in files.entries) {
    addPart(
      'name=${_quoted('file:$name')}; filename=${_quoted(file.name ?? name)}\r\n'
      'Content-Type: ${_oneLine(file.contentType)}',
      await file.read(0, await file.length()),
    );
  }
  body.add(utf8.encode('--$boundary--\r\n'));
  final headers = {'Content-Type': 'multipart/form-data; boundary=$boundary'};
  return Request('POST', path, body: body.takeBytes(), headers: headers);
}

String _oneLine(String text) => text.replaceAll(RegExp(r'[\x00-\x1f\x7f]'), ' ');

String _quoted(String text) => '"${_oneLine(text).replaceAll(r'\', r'\\').replaceAll('"', r'\"')}"';
