import 'dart:async';

import 'errors.dart';
import 'login.dart';
import 'request.dart';
import 'warnings.dart';

/// Subscribes this device to the user's push messages, through Firebase Cloud Messaging.
final class KalamPush {
  KalamPush(this._login, this._log) {
    _login.onTokens = _renew;
  }

  final Login _login;
  final WarningLog _log;

  /// The registered token, and the login of its user.
  ({String token, Session session})? _device;

  /// Requests go one at a time, so that an old registration can't undo a later [unregister].
  Future<void> _lastStep = Future.value();

  /// Registers the token from `FirebaseMessaging.getToken`. Call it after each sign-in, at each
  /// start, and when the token changes. A registration expires with the login, so the client repeats
  /// it after each refresh.
  Future<void> register(String fcmToken) {
    final session = _login.bind();
    return _enqueue(() async {
      await session.ready();
      session.check();
      _device = (token: fcmToken, session: session);
      await _send('POST', fcmToken, session);
    });
  }

  /// Stops the messages, as signing out also does. With `getToken`, call this before you sign out
  /// at the provider. Pass the token unless [register] has been called since the app started.
  Future<void> unregister([String? fcmToken]) {
    final session = _login.bind();
    return _enqueue(() async {
      final token = fcmToken ?? _device?.token;
      if (token == null) throw invalidParameter('no token is registered; pass the FCM token');
      _device = null;
      await _send('DELETE', token, session);
    });
  }

  void _renew() {
    if (_device == null) return;
    _enqueue(() async {
      final device = _device;
      if (device == null) return;
      final session = _login.bind();
      await _send('POST', device.token, session);
      if (device.session.isCurrent) return;
      // The previous user's messages must stop. Only its owner can remove a token, so the new user
      // has first taken it over.
      await _send('DELETE', device.token, session);
      _device = null;
    }).onError<KalamException>((error, _) {
      _log.warn('the push registration could not be renewed (${error.code})');
    }).ignore();
  }

  Future<void> _enqueue(Future<void> Function() step) {
    final done = _lastStep.then((_) => step());
    _lastStep = done.onError((_, _) {}); // the caller gets the error
    return done;
  }

  Future<void> _send(String method, String token, Session session) async {
    final request = Request(method, '/v1/api/push', json: {'kind': 'fcm', 'token': token});
    (await session.send(request)).confirm();
  }
}
