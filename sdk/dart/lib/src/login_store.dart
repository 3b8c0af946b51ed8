import 'dart:convert';
import 'dart:io';

import 'errors.dart';

/// Keeps the login between runs of the app, for example in the keychain. Give each client its own.
abstract interface class LoginStore {
  /// Returns the text that was written last, or null if there is none. It must throw if it can't
  /// tell, for example while the keychain is locked.
  Future<String?> read();

  /// Replaces the text, or removes it if [login] is null. It must throw unless that has succeeded.
  Future<void> write(String? login);
}

/// Keeps the login only until the program ends, which suits tests.
final class MemoryLoginStore implements LoginStore {
  String? _login;

  @override
  Future<String?> read() async => _login;

  @override
  Future<void> write(String? login) async => _login = login;
}

/// Keeps the login unencrypted in a file. Put it in a folder that only the app can read.
final class FileLoginStore implements LoginStore {
  FileLoginStore(this.file);

  final File file;

  @override
  Future<String?> read() async {
    try {
      return utf8.decode(await file.readAsBytes(), allowMalformed: true);
    } on PathNotFoundException {
      return null;
    }
  }

  @override
  Future<void> write(String? login) async {
    final temporary = File('${file.path}.new');
    if (login != null) {
      await file.parent.create(recursive: true);
      await temporary.writeAsString(login, flush: true);
      await temporary.rename(file.path);
      return;
    }
    for (final copy in [file, temporary]) {
      try {
        await copy.delete();
      } on PathNotFoundException {
        continue;
      }
    }
  }
}

/// Calls the app's store one write at a time, and limits how long callers wait for it.
final class GuardedStore {
  GuardedStore(this._store, this._timeout);

  final LoginStore _store;
  final Duration _timeout;
  Future<void> _lastWrite = Future.value();

  /// The store's text, or null if that is unknown because a write has failed.
  ({String? text})? _content;
  var _hasWritten = false;

  /// Returns the parsed login, or null if there is none.
  Future<T?> read<T>(T Function(String) parse) async {
    final text = await _guard('read', _store.read);
    if (!_hasWritten) _content = (text: text);
    try {
      return text == null ? null : parse(text);
    } on Object {
      // The parser's error is left out, since it may quote a token.
      throw KalamException(
        'LOGIN_STORE_FAILED',
        'the stored login is damaged, or from a newer version of the app; call signOut to remove it',
        retryable: false,
      );
    }
  }

  /// Stores what [current] returns once the earlier writes have ended. Even a write that has
  /// timed out is waited for, since it could otherwise overwrite a later one.
  Future<void> write(String? Function() current) {
    final write = _lastWrite.then((_) async {
      final content = (text: current());
      if (content == _content) return;
      _content = null;
      _hasWritten = true;
      await _store.write(content.text);
      _content = content;
    });
    _lastWrite = write.onError((_, _) {}); // the caller gets the error
    return _guard('write', () => write);
  }

  Future<T> _guard<T>(String verb, Future<T> Function() use) async {
    try {
      return await use().timeout(_timeout);
    } on Object catch (error) {
      throw KalamException(
        'LOGIN_STORE_FAILED',
        'the login store could not $verb the login; try again once the device is unlocked and '
            'has free space',
        cause: error,
      );
    }
  }
}
