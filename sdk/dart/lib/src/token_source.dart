import 'dart:async';

import 'errors.dart';
import 'user.dart';

/// Returns the token of whoever is signed in at an outside provider, or null if nobody is.
///
/// It is called before and after each request, and at most once a second while live rows arrive, so
/// it should use a cache. `expired` is true if the server has refused the cached token.
typedef TokenSource = Future<String?> Function({required bool expired});

/// Calls a [TokenSource], and notices when its user changes.
final class OutsideTokens {
  OutsideTokens(this._source, this._timeout, this._onUserChange);

  final TokenSource _source;
  final Duration _timeout;
  final void Function({required bool isFirst}) _onUserChange;
  final _age = Stopwatch();
  var _lastStarted = 0;
  var _lastAnswered = 0;
  String? _signedOutToken;

  /// The latest token.
  String? token;

  bool get isRecent => _age.isRunning && _age.elapsed < const Duration(seconds: 1);

  /// Updates [token]. Fails if a later call has meanwhile returned another user.
  Future<void> ask({bool expired = false}) async {
    final number = ++_lastStarted;
    String? answer;
    try {
      answer = await Future<String?>.sync(
        () async => await _source(expired: expired),
      ).timeout(_timeout);
    } on KalamException {
      rethrow;
    } on Object catch (error) {
      throw unreachable('getToken failed or did not respond in time', error);
    }
    if (answer == '' || answer == _signedOutToken) answer = null;
    final changed = _ownerOf(answer) != _ownerOf(token);
    if (number < _lastAnswered) {
      if (changed) throw loginChanged();
      return;
    }
    final isFirst = _lastAnswered == 0;
    _lastAnswered = number;
    token = answer;
    _age
      ..reset()
      ..start();
    if (changed) _onUserChange(isFirst: isFirst);
  }

  /// Treats the current token, and the answers of running calls, as nobody's.
  void signOut() {
    _signedOutToken = token ?? _signedOutToken;
    _lastAnswered = ++_lastStarted;
    token = null;
  }

  /// Returns a value that is equal for all of one user's JWTs, or for all of their API keys. It
  /// only detects a change of user: the server verifies the token.
  static Object? _ownerOf(String? token) {
    if (token == null) return null;
    if (token.startsWith('kalam_')) return token.split('.').first;
    final claims = claimsOf(token);
    return (claims['iss'], claims['sub']);
  }
}
